import { deepStrictEqual, ok, partialDeepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { deployment } from "../support/module_text.ts";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import type { NodeError } from "../../core/base/errors.ts";
import type { NodeId } from "../../core/base/ids.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { CREATE_QUOTAS } from "../../core/service/quota_table.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";
import type { Message } from "../../core/raft/message.ts";
import type { Transaction, TransactionOptions } from "../../core/service/sql.ts";

const TIMEOUT_MS = 5_000;
const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: TIMEOUT_MS } as const;
const NAMES = "SELECT name FROM t ORDER BY id";
/** Long enough for any response that does not wait, and shorter than an election timeout. */
const SOON_MS = 150;
/** Node 1 is the leader, and node 2 forwards its transactions. */
const CLIENT_NODES = [1, 2];
const UNCONFIRMED = { message: /rolled back, but the row counts .* could not be confirmed/ };

const insert = (name: string) => `INSERT INTO t (name) VALUES ('${name}')`;
const isDefinite = (error: NodeError) => !error.mayHaveCommitted && error.code !== "internal";

/** Three nodes and a table with one committed row. */
class Cluster extends NodeCluster {
  static async with(body: (cluster: Cluster) => Promise<void>): Promise<void> {
    const cluster = await new Cluster(1, { appendBytesMax: 1 }).addVoters(3);
    await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT UNIQUE)");
    await cluster.execute(insert("old"));
    await body(cluster);
    await cluster.close();
  }

  begin(id: NodeId, options: Partial<TransactionOptions> = {}, database = "main"): Promise<Transaction> {
    const all = { access: "write", timeoutMs: TIMEOUT_MS, isPipelined: true, ...options } as const;
    return this.finish(this.node(id).beginTransaction(database, all));
  }

  #drop(isDropped: (message: Message) => boolean): void {
    for (const id of [2, 3]) this.network.link(1, id).drop = isDropped;
  }

  /** Keeps node 1's entries from committing. Read rounds still confirm its leadership. */
  stallCommits(): void {
    this.#drop(({ kind }) => kind === "append");
  }

  /** Drops all of node 1's Raft messages. It still serves forwarded calls. */
  silenceLeader(): void {
    this.#drop(() => true);
  }

  heal(): void {
    this.#drop(() => false);
  }

  /** Lets the other nodes elect a leader and commit the row `new`, which replaces node 1's tip. */
  async replaceLeader(): Promise<void> {
    this.silenceLeader();
    await this.until(() => this.leaderId !== 1);
    await this.execute(insert("new"));
    this.heal();
  }

  /** Appends a transaction that cannot commit yet. Unlike a single write, it is not retried if it is lost. */
  async addToTip(sql: string): Promise<void> {
    this.stallCommits();
    const transaction = await this.begin(1);
    await this.finish(run(transaction, sql));
    transaction.commit(TIMEOUT_MS).catch(() => {});
    await this.advance(50);
  }

  /** Queues an update behind a transaction that then commits `sql`. Returns once the update has its count. */
  async updateAfter(id: NodeId, sql: string): Promise<Transaction> {
    const holder = await this.begin(1);
    await this.finish(run(holder, sql));
    const transaction = await this.begin(id, { access: "deferred" });
    const update = run(transaction, "UPDATE t SET name = name");
    await this.advance(10);
    holder.commit(TIMEOUT_MS).catch(() => {});
    await this.finish(update);
    return transaction;
  }

  /** Runs a transaction whose query waits for a confirmation. */
  async writeThenQuery(): Promise<void> {
    const transaction = await this.begin(1);
    await this.finish(run(transaction, "UPDATE t SET name = name"));
    await this.finish(run(transaction, NAMES));
    await this.finish(transaction.rollback(TIMEOUT_MS));
  }

  /** Lets node 1's entries commit, but none of its read rounds succeed. */
  stallRounds(): void {
    this.#drop(({ kind }) => kind !== "append");
  }

  async isWaiting(response: Promise<unknown>): Promise<boolean> {
    let isSettled = false;
    response.then(() => (isSettled = true), () => (isSettled = true));
    await this.advance(SOON_MS);
    return !isSettled;
  }

  /** Runs a statement that must return a provisional result. */
  async early(transaction: Transaction, sql: string): Promise<unknown> {
    const response = run(transaction, sql);
    const startMs = this.network.clock.nowMs();
    const fields = await this.finish(response);
    ok(this.network.clock.nowMs() - startMs < SOON_MS && transaction.isProvisional, `${sql} waited`);
    return fields;
  }

  async assertNames(...names: string[]): Promise<void> {
    for (const { id } of this.members) deepStrictEqual((await this.rows(id, NAMES)).flat(), names);
  }
}

async function run(transaction: Transaction, sql: string, timeoutMs = TIMEOUT_MS): Promise<unknown> {
  const options = { ...OPTIONS, timeoutMs, needsWriter: !sql.startsWith("SELECT") };
  const { bytes } = await transaction.run({ sql, parameters: [] }, options);
  return JSON.parse(`{${new TextDecoder().decode(bytes)}}`);
}

const RESPONSES_THAT_WAIT: Record<string, (transaction: Transaction) => Promise<unknown>> = {
  "rows": (open) => run(open, NAMES),
  "an empty result set": (open) => run(open, "SELECT 1 FROM t WHERE name = 'none'"),
  "RETURNING": (open) => run(open, "UPDATE t SET name = name RETURNING name"),
  "a procedure's result": (open) => run(open, "CALL m.touch('null')"),
  "a description": (open) =>
    Promise.resolve(open.run({ sql: insert("x"), parameters: [] }, { ...OPTIONS, isDescribed: true })),
  "an error": (open) => rejects(run(open, insert("old")), { code: "constraint_failed" }),
  "a zero count": (open) => run(open, "INSERT OR IGNORE INTO t (name) VALUES ('old')"),
  "a schema change": (open) => run(open, "CREATE TABLE IF NOT EXISTS t (a)"),
  "ROLLBACK TO": (open) => run(open, "ROLLBACK TO s"),
  "ROLLBACK": (open) => open.rollback(TIMEOUT_MS),
  "a commit that changes no page": (open) => open.commit(TIMEOUT_MS),
};

for (const id of CLIENT_NODES) {
  const at = id === 1 ? "at the leader" : "at a follower";

  for (const doubt of ["the tip commits", "leadership is confirmed"]) {
    Deno.test(`a pipelined transaction ${at} returns only nonzero counts before ${doubt} (promise 2)`, () =>
      Cluster.with(async (cluster) => {
        const parameters = [deployment("m", `touch: () => ask("UPDATE t SET name = name")`)];
        await cluster.finish(
          cluster.write(1, "", { statements: [{ sql: "CALL modules.deploy(?)", parameters }] }),
        );
        for (const [what, ask] of Object.entries(RESPONSES_THAT_WAIT)) {
          if (doubt === "the tip commits") await cluster.addToTip("INSERT INTO t DEFAULT VALUES");
          else cluster.silenceLeader();
          const transaction = await cluster.begin(id);
          await cluster.early(transaction, "SAVEPOINT s");
          await cluster.early(transaction, "UPDATE t SET name = name");
          const response = ask(transaction);
          ok(await cluster.isWaiting(response), `${what} did not wait`);
          cluster.heal();
          await cluster.finish(response);
          ok(!transaction.isProvisional, what);
          await cluster.finish(transaction.rollback());
          await cluster.advance(100);
        }
      }));
  }

  Deno.test(`pipelined transactions ${at} build on each other and commit in order (promise 5)`, () =>
    Cluster.with(async (cluster) => {
      cluster.stallCommits();
      const commits = [];
      for (const [i, access] of (["write", "deferred", "write"] as const).entries()) {
        const transaction = await cluster.begin(id, { access });
        deepStrictEqual(await cluster.early(transaction, insert(`${i}`)), {
          changes: 1,
          last_insert_rowid: i + 2,
        });
        commits.push(transaction.commit(TIMEOUT_MS));
      }
      ok(await cluster.isWaiting(Promise.any(commits)));
      deepStrictEqual(await cluster.rows(1, NAMES), [["old"]]);
      cluster.heal();
      const indexes = (await cluster.finish(Promise.all(commits))).map(({ index }) => index);
      deepStrictEqual(indexes, [0, 1, 2].map((i) => indexes[0]! + i));
      await cluster.assertNames("old", "0", "1", "2");
    }));

  Deno.test(`no transaction ${at} ends successfully on a tip that is replaced (promises 2, 5)`, () =>
    Cluster.with(async (cluster) => {
      await cluster.addToTip(insert("lost"));
      const touch = "UPDATE t SET name = name WHERE name = 'lost'";
      const ends: Promise<unknown>[] = [];
      const rolledBack = await cluster.begin(id);
      await cluster.early(rolledBack, touch);
      ends.push(rejects(rolledBack.rollback(TIMEOUT_MS), UNCONFIRMED));
      for (const sql of [touch, "UPDATE t SET name = 'renamed' WHERE name = 'lost'"]) {
        const transaction = await cluster.begin(id);
        await cluster.early(transaction, sql);
        ends.push(rejects(transaction.commit(TIMEOUT_MS), ({ code }: NodeError) => code !== "internal"));
      }
      const idle = await cluster.begin(id);
      await cluster.early(idle, insert("idle"));
      await cluster.replaceLeader();
      await cluster.finish(Promise.all(ends));
      await rejects(cluster.finish(idle.rollback(TIMEOUT_MS)), UNCONFIRMED);
      await cluster.assertNames("old", "new");
    }));

  Deno.test(`a query ${at} needs no read round if the tip was proposed while its transaction waited`, () =>
    Cluster.with(async (cluster) => {
      cluster.stallRounds();
      const transaction = await cluster.updateAfter(id, insert("tip"));
      const query = run(transaction, NAMES);
      ok(!await cluster.isWaiting(query));
      partialDeepStrictEqual(await query, { rows: [["old"], ["tip"]] });
      await cluster.finish(transaction.rollback(TIMEOUT_MS));
      cluster.heal();
    }));

  for (const [tip, sql] of [["is lost", insert("lost")], ["is older", "UPDATE t SET name = name"]] as const) {
    Deno.test(`a queued transaction ${at} returns no rows if its leader is deposed and the tip ${tip} (promise 2)`, () =>
      Cluster.with(async (cluster) => {
        cluster.silenceLeader();
        const transaction = await cluster.updateAfter(id, sql);
        const query = run(transaction, NAMES);
        ok(await cluster.isWaiting(query));
        await cluster.replaceLeader();
        await rejects(cluster.finish(query), isDefinite);
        await cluster.assertNames("old", "new");
      }));
  }

  Deno.test(`an early read round ${at} confirms nothing if its leader is deposed (promise 2)`, () =>
    Cluster.with(async (cluster) => {
      await cluster.writeThenQuery();
      cluster.silenceLeader();
      const transaction = await cluster.begin(id);
      await cluster.early(transaction, "UPDATE t SET name = name");
      const query = run(transaction, NAMES);
      ok(await cluster.isWaiting(query));
      await cluster.replaceLeader();
      await rejects(cluster.finish(query), isDefinite);
    }));

  Deno.test(`ROLLBACK ${at} succeeds after a leader change if the results were confirmed before it`, () =>
    Cluster.with(async (cluster) => {
      const transaction = await cluster.begin(id);
      await cluster.finish(run(transaction, insert("a")));
      await cluster.advance(SOON_MS);
      await cluster.replaceLeader();
      await cluster.finish(transaction.rollback(TIMEOUT_MS));
    }));
}

Deno.test("the first query after BEGIN IMMEDIATE needs its own read round, even after a wait (promise 2)", () =>
  Cluster.with(async (cluster) => {
    const holder = await cluster.begin(1);
    await cluster.finish(run(holder, insert("tip")));
    const queued = cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: TIMEOUT_MS });
    await cluster.finish(holder.commit(TIMEOUT_MS));
    const transaction = await cluster.finish(queued);
    cluster.silenceLeader();
    const query = run(transaction, NAMES);
    ok(await cluster.isWaiting(query));
    await cluster.replaceLeader();
    await rejects(cluster.finish(query), isDefinite);
  }));

Deno.test("a read round starts after the first write only if the previous transaction needed one", () =>
  Cluster.with(async (cluster) => {
    await cluster.writeThenQuery();
    for (const isProvisional of [false, true]) {
      const transaction = await cluster.begin(1);
      await cluster.finish(run(transaction, "UPDATE t SET name = name"));
      await cluster.advance(4, 1);
      strictEqual(transaction.isProvisional, isProvisional);
      await cluster.finish(transaction.rollback(TIMEOUT_MS));
    }
  }));

Deno.test("a deposed leader's provisional result stays unconfirmed after it is reelected (promise 5)", () =>
  Cluster.with(async (cluster) => {
    const transaction = await cluster.begin(1);
    cluster.silenceLeader();
    await cluster.early(transaction, "DELETE FROM t WHERE id > 0");
    await cluster.replaceLeader();
    await cluster.assertNames("old", "new");
    await cluster.finish(cluster.node(cluster.leaderId).transferLeadership(1, TIMEOUT_MS));
    await cluster.until(() => cluster.leaderId === 1);
    await rejects(cluster.finish(transaction.rollback(100)), UNCONFIRMED);
  }));

Deno.test("a confirmation that starts after a reelection fails (promise 5)", () =>
  Cluster.with(async (cluster) => {
    const transaction = await cluster.begin(1);
    await cluster.early(transaction, "DELETE FROM t WHERE id > 0");
    // Without a timeout, this ends the transaction but starts no confirmation.
    await cluster.finish(transaction.rollback());
    await cluster.replaceLeader();
    await cluster.assertNames("old", "new");
    await cluster.finish(cluster.node(cluster.leaderId).transferLeadership(1, TIMEOUT_MS));
    await cluster.until(() => cluster.leaderId === 1);
    ok(transaction.isProvisional, "a short transaction needs no read round");
    await rejects(cluster.finish(transaction.rollback(TIMEOUT_MS)), UNCONFIRMED);
  }));

Deno.test("a tip that never commits ends a pipelined transaction, and each call keeps its own timeout", () =>
  Cluster.with(async (cluster) => {
    await cluster.addToTip(insert("late"));
    const impatient = await cluster.begin(1);
    await cluster.early(impatient, insert("a"));
    const read = run(impatient, NAMES, 50);
    ok(!await cluster.isWaiting(read));
    await rejects(read, { code: "timeout" });
    const idle = await cluster.begin(1);
    await cluster.finish(run(idle, insert("b"), 200));
    await cluster.advance(400);
    strictEqual(idle.isOpen, false);
    await rejects(idle.commit(TIMEOUT_MS), isDefinite);
    cluster.heal();
    await cluster.execute(insert("next"));
    await cluster.assertNames("old", "late", "next");
  }));

Deno.test("a multi-entry transaction that is only partly replicated confirms nothing (promise 5)", () =>
  Cluster.with(async (cluster) => {
    const large = await cluster.begin(1);
    await cluster.finish(
      run(large, `CREATE TABLE big AS SELECT randomblob(${LIMITS.entryBytesMax}) AS bytes`),
    );
    const before = metric(cluster.node(1), "commit_index");
    // Only the first entry reaches the followers.
    for (const id of [2, 3]) {
      cluster.network.link(1, id).drop = (message) =>
        message.kind === "append" && message.entries.some(({ index }) => index > before + 1);
    }
    const commit = rejects(large.commit(TIMEOUT_MS), { code: "not_leader" });
    const next = await cluster.begin(1);
    await cluster.early(next, "DELETE FROM big WHERE true");
    const rollback = next.rollback(TIMEOUT_MS);
    ok(await cluster.isWaiting(rollback));
    ok(metric(cluster.node(1), "commit_index") > before, "a part is committed");
    await cluster.replaceLeader();
    await rejects(cluster.finish(rollback), UNCONFIRMED);
    await cluster.finish(commit);
    deepStrictEqual(await cluster.rows(1, "SELECT name FROM sqlite_schema WHERE type = 'table'"), [["t"]]);
  }));

Deno.test("a transaction that has read waits only for its own database before it writes", () =>
  Cluster.with(async (cluster) => {
    await cluster.execute("CREATE TABLE u (a)", "other");
    const [first, second] = [
      await cluster.begin(1, { access: "deferred" }),
      await cluster.begin(1, { access: "deferred" }),
    ];
    for (const transaction of [first, second]) await cluster.finish(run(transaction, NAMES));
    cluster.stallCommits();
    const other = cluster.write(1, "INSERT INTO u VALUES (1)", { database: "other" });
    await cluster.advance(50);
    await cluster.early(first, insert("first"));
    const commit = first.commit(TIMEOUT_MS);
    const write = run(second, insert("second"));
    ok(await cluster.isWaiting(write));
    cluster.heal();
    await rejects(cluster.finish(write), { code: "transaction_conflict" });
    await cluster.finish(Promise.all([other, commit, second.rollback()]));
    await cluster.assertNames("old", "first");
  }));

Deno.test("a keyed write under a pipelined transaction runs once when both are lost (promise 5)", () =>
  Cluster.with(async (cluster) => {
    const retry = (id: NodeId) => cluster.write(id, insert("keyed"), { idempotencyKey: "key" });
    cluster.stallCommits();
    const first = retry(1);
    await cluster.advance(50);
    const transaction = await cluster.begin(1);
    await cluster.early(transaction, "DELETE FROM t WHERE name = 'keyed'");
    const commit = rejects(transaction.commit(TIMEOUT_MS), { code: "not_leader" });
    const tooEarly = retry(1);
    ok(await cluster.isWaiting(tooEarly), "the stored response is uncommitted");
    await cluster.replaceLeader();
    await cluster.finish(Promise.all([commit, Promise.allSettled([first, tooEarly])]));
    await cluster.finish(retry(2));
    strictEqual((await cluster.finish(retry(3))).replayed, true);
    await cluster.assertNames("old", "new", "keyed");
  }));

Deno.test("a quota error at COMMIT waits for the tip that caused it", () =>
  Cluster.with(async (cluster) => {
    await cluster.finish(cluster.node(1).createDatabase(SETTINGS_DATABASE, false, TIMEOUT_MS));
    await cluster.execute(CREATE_QUOTAS, SETTINGS_DATABASE);
    await cluster.execute("INSERT INTO quotas VALUES ('main', 100000, NULL, NULL)", SETTINGS_DATABASE);
    const grow = "INSERT INTO t (name) VALUES (randomblob(30000))";
    await cluster.addToTip(grow);
    const transaction = await cluster.begin(1);
    await cluster.early(transaction, grow);
    const commit = transaction.commit(TIMEOUT_MS);
    ok(await cluster.isWaiting(commit));
    cluster.heal();
    await rejects(cluster.finish(commit), { code: "database_full" });
  }));

Deno.test("a mount that waits behind a pipelined transaction never shows its uncommitted pages (promise 2)", () =>
  Cluster.with(async (cluster) => {
    cluster.stallCommits();
    const transaction = await cluster.begin(1);
    await cluster.early(transaction, insert("a"));
    const options = { holder: "a program", holdMs: 60_000, timeoutMs: TIMEOUT_MS };
    const mount = cluster.node(1).openPageWriter("main", options);
    const commit = transaction.commit(TIMEOUT_MS);
    ok(await cluster.isWaiting(mount));
    cluster.heal();
    const writer = await cluster.finish(mount);
    ok(writer.index >= (await cluster.finish(commit)).index);
    writer.close();
  }));

Deno.test("pipelined commits report their true outcome when the leader's disk fills (promise 5)", () =>
  Cluster.with(async (cluster) => {
    const { disk } = cluster.member(1);
    disk.capacityBytes = disk.usedBytes;
    const outcomes: Promise<string | NodeError>[] = [];
    for (let i = 0; i < 6; i++) {
      const transaction = await cluster.begin(1).catch(() => undefined);
      if (transaction === undefined) continue;
      const write = run(transaction, `INSERT INTO t (id, name) VALUES (${10 + i}, randomblob(400000))`);
      outcomes.push(
        write.then(() => transaction.commit(TIMEOUT_MS)).then(() => `${10 + i}`, (error) => error),
      );
    }
    const settled = await cluster.finish(Promise.all(outcomes));
    disk.capacityBytes = Infinity;
    await cluster.advance(2_000);
    const failures = settled.filter((outcome) => typeof outcome !== "string");
    ok(failures.length > 0 && failures.every(isDefinite), String(failures));
    const ids = await cluster.rows(2, "SELECT id FROM t WHERE id >= 10 ORDER BY id");
    deepStrictEqual(ids.map(String), settled.filter((outcome) => typeof outcome === "string"));
  }));

Deno.test("a failed ROLLBACK still drops the database that its transaction created", () =>
  Cluster.with(async (cluster) => {
    cluster.stallCommits();
    const transaction = await cluster.begin(1, {}, "fresh");
    await cluster.early(transaction, "SAVEPOINT s");
    const rollback = rejects(transaction.rollback(50), UNCONFIRMED);
    await cluster.advance(SOON_MS);
    cluster.heal();
    await cluster.finish(rollback);
    await rejects(cluster.rows(1, "SELECT 1", { database: "fresh" }), { code: "database_not_found" });
  }));

// An older follower never sends the option, and an older leader ignores it.
Deno.test("every response waits if the leader does not receive isPipelined", () =>
  Cluster.with(async (cluster) => {
    const { handlers } = cluster.node(1).member;
    const { transaction: handle } = handlers;
    const calls: string[] = [];
    handlers.transaction = async (call, ...rest) => {
      const older = call.step === "begin"
        ? { ...call, options: { ...call.options, isPipelined: false } }
        : call;
      const response = await handle(older, ...rest);
      calls.push(...Object.keys(call), ...Object.keys(response));
      return response;
    };
    await cluster.addToTip(insert("a"));
    const transaction = await cluster.begin(2);
    const write = run(transaction, insert("b"));
    ok(await cluster.isWaiting(write));
    cluster.heal();
    await cluster.finish(write);
    await cluster.finish(transaction.rollback(TIMEOUT_MS));
    ok(!calls.includes("confirms") && !calls.includes("isProvisional"), "the messages have no new fields");
  }));
