import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { deployment } from "../../../tests/support/module_text.ts";
import { metric, NodeCluster, type NodeTuning } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Subscription } from "../../../tests/support/subscription.ts";
import { TRUSTED_CALLER } from "../../base/caller.ts";
import { LIMITS } from "../../base/limits.ts";
import { divideMemory, MEMORY_BYTES_MIN } from "../../base/resources/memory_budget.ts";
import { fromBytes, toBytes } from "../../codec/frames.ts";
import type { PoolQuery } from "../../executor/pool/job.ts";
import type { LiveOutcomes } from "../../executor/jobs/live_job.ts";
import type { LiveRequest } from "../../service/live.ts";
import { LiveEntry } from "./live_entry.ts";

/** A cluster with the tables `a` and `b`. Subscriptions go to its last node. */
class LiveCluster extends NodeCluster {
  static async open(size = 1, tuning: NodeTuning = {}): Promise<LiveCluster> {
    const cluster = await new LiveCluster(1, tuning).addVoters(size);
    for (const name of ["a", "b"]) await cluster.execute(`CREATE TABLE ${name} (id INTEGER PRIMARY KEY, v)`);
    return cluster;
  }

  metric(name: string): number {
    return metric(this.node(this.members.length), `live_${name}`);
  }

  subscribe(sql: string, options: Partial<LiveRequest> = {}): Subscription {
    return new Subscription(this.node(this.members.length), sql, options);
  }

  async started(sql: string, options: Partial<LiveRequest> = {}): Promise<Subscription> {
    const subscription = this.subscribe(sql, options);
    await this.until(() => subscription.hasStarted);
    return subscription;
  }

  /** Runs the writes, and gives the subscriptions time to catch up. */
  async change(...statements: string[]): Promise<void> {
    for (const sql of statements) await this.execute(sql);
    await this.advance(150);
  }

  /** Inserts the rows 0 to 999 into `a`, and subscribes to the first `count` of them. */
  async subscribeToRows(count: number): Promise<Subscription[]> {
    await this.change(`WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 1 FROM n LIMIT 1000)
      INSERT INTO a SELECT i, 'old' FROM n`);
    const all = Array.from(
      { length: count },
      (_, id) => this.subscribe("SELECT v FROM a WHERE id = ?", { parameters: [id] }),
    );
    await this.until(() => all.every(({ hasStarted }) => hasStarted));
    return all;
  }

  async deploy(procedures: string, reads: string[]): Promise<void> {
    const statements = [{ sql: "CALL modules.deploy(?)", parameters: [deployment("m", procedures, reads)] }];
    await this.finish(this.write(1, "", { statements }));
  }
}

Deno.test("a live query reruns only when a page that it read changes, even with a warm cache", async () => {
  const cluster = await LiveCluster.open(2);
  for (let i = 0; i < 2; i++) await cluster.rows(2, "SELECT count(*) FROM a");
  const live = await cluster.started("SELECT v FROM a");
  await cluster.change("INSERT INTO a VALUES (1, 'one')");
  deepStrictEqual(live.rows, [["one"]]);
  // These writes grow the database, and so change page 1.
  await cluster.change(
    "INSERT INTO b VALUES (1, zeroblob(20000))",
    "INSERT INTO b VALUES (2, zeroblob(20000))",
  );
  await cluster.checkpoint(2);
  await cluster.change("DELETE FROM b");
  strictEqual(cluster.metric("runs_total"), 2);
  await cluster.change("UPDATE a SET id = 2");
  deepStrictEqual([cluster.metric("runs_total"), live.updates.length], [3, 2]);
  await cluster.close();
});

/** Returns the number of times that any field of any entry is read, while three writes are handled. */
async function entryReadsWith(count: number): Promise<number> {
  const cluster = await LiveCluster.open();
  const entries = new Set<LiveEntry>();
  const { nextQuery } = LiveEntry.prototype;
  LiveEntry.prototype.nextQuery = function () {
    entries.add(this);
    return nextQuery.call(this);
  };
  const all = await cluster.subscribeToRows(count).finally(() => LiveEntry.prototype.nextQuery = nextQuery);
  await cluster.change("INSERT INTO b VALUES (1, 1)");
  let reads = 0;
  for (const entry of entries) {
    for (let [name, value] of Object.entries(entry)) {
      Object.defineProperty(entry, name, { get: () => (reads++, value), set: (next) => value = next });
    }
  }
  await cluster.change("UPDATE a SET v = 'new' WHERE id = 3");
  // This row adds a leaf, and so changes the root page that every query read.
  await cluster.change("INSERT INTO a VALUES (5000, zeroblob(4000))");
  await cluster.change("DELETE FROM b");
  deepStrictEqual([entries.size, all[3]!.rows], [count, [["new"]]]);
  const result = reads;
  await cluster.close();
  return result;
}

Deno.test("the work for a write does not depend on the number of subscriptions", async () => {
  strictEqual(await entryReadsWith(500), await entryReadsWith(10));
});

Deno.test("a result with many subscribers is sent over several turns", async () => {
  const cluster = await LiveCluster.open();
  const all = Array.from({ length: 500 }, () => cluster.subscribe("SELECT v FROM a"));
  await cluster.change();
  const updatedCount = () => all.filter(({ updates }) => updates.length === 2).length;
  let firstCount = 0;
  // A microtask runs as soon as the node stops sending.
  all[0]!.updates.push = () => (queueMicrotask(() => firstCount = updatedCount()), 0);
  await cluster.change("INSERT INTO a VALUES (1, 1)");
  ok(firstCount > 0 && firstCount < 200, String(firstCount));
  strictEqual(updatedCount(), 499);
  await cluster.close();
});

Deno.test("the index gives up its memory before a subscription is rejected", async () => {
  const cluster = await LiveCluster.open(1, { memory: divideMemory(MEMORY_BYTES_MIN, 2) });
  const all = await cluster.subscribeToRows(300);
  const { budget } = cluster.node(1).member.group.live;
  const parameters = ["x".repeat((budget.bytesMax - budget.bytes + 10_000) / 2)];
  strictEqual((await cluster.started("SELECT length(?)", { parameters })).error, undefined);
  await cluster.execute("UPDATE a SET v = 'new'");
  await cluster.until(() => all.every(({ rows }) => rows![0]![0] === "new"));
  ok(budget.bytes <= budget.bytesMax);
  await cluster.close();
});

Deno.test("a write that is published while a query runs causes another run", async () => {
  const cluster = await LiveCluster.open(2);
  const other = await cluster.started("SELECT v FROM b");
  cluster.member(2).readerGate.hold();
  const live = cluster.subscribe("SELECT v FROM a");
  await cluster.change();
  await cluster.change("INSERT INTO a VALUES (1, 'one')");
  await cluster.change("INSERT INTO b VALUES (1, 'two')");
  // This subscriber joins the run in progress, whose result is too old for it.
  const late = cluster.subscribe("SELECT v FROM a");
  await cluster.change();
  cluster.member(2).readerGate.release();
  await cluster.change();
  deepStrictEqual([live.updates.length, live.rows, other.rows], [2, [["one"]], [["two"]]]);
  deepStrictEqual([late.updates.length, late.rows], [1, [["one"]]]);
  await cluster.close();
});

Deno.test("a resumed subscription accepts a run in progress, unless its own result is newer", async () => {
  const cluster = await LiveCluster.open(2);
  const sql = "SELECT count(*) FROM a";
  const first = (await cluster.started(sql)).updates[0]!;
  cluster.member(2).readerGate.hold();
  await cluster.change("INSERT INTO a VALUES (1, 1)");
  const { index } = await cluster.execute("INSERT INTO a VALUES (2, 2)");
  const behind = cluster.subscribe(sql, { level: "index", index, hash: first.hash, minIndex: first.index });
  const ahead = cluster.subscribe(sql, { level: "index", index, hash: "other", minIndex: index });
  await cluster.change();
  cluster.member(2).readerGate.release();
  await cluster.change();
  deepStrictEqual([behind.updates.length, behind.rows], [2, [[2]]]);
  deepStrictEqual([ahead.updates.length, ahead.rows], [1, [[2]]]);
  await cluster.close();
});

Deno.test("live results equal ordinary results after random writes", async () => {
  const cluster = await LiveCluster.open();
  await cluster.change(
    "CREATE INDEX a_v ON a (v)",
    "CREATE TABLE w (k PRIMARY KEY, v) WITHOUT ROWID",
    "CREATE VIRTUAL TABLE f USING fts5(t)",
  );
  const queries = [
    ...[3, 90, 170].map((id) => `SELECT length(v), substr(v, -4) FROM a WHERE id = ${id}`),
    ...[1, 2, 3].map((word) => `SELECT rowid FROM f WHERE f MATCH 'w${word}' ORDER BY 1`),
    "SELECT id FROM a ORDER BY v DESC, id LIMIT 3",
    "SELECT * FROM b",
    "SELECT count(*) FROM a JOIN w ON k = id",
    "SELECT count(*) FROM sqlite_schema",
    "PRAGMA user_version",
    "SELECT * FROM pragma_user_version",
    "SELECT 1",
  ];
  const subscriptions = queries.map((sql) => cluster.subscribe(sql));
  const random = new SeededRandom(7);
  const below = (max: number): number => Math.floor(random.next() * max);
  const writes = [
    (n: number) => `WITH RECURSIVE s(i) AS (VALUES (${below(160)}) UNION ALL SELECT i + 1 FROM s LIMIT 40)
       REPLACE INTO a SELECT i, printf('%.*c%d', ${below(3_000)}, 'x', ${n}) FROM s`,
    () => `DELETE FROM a WHERE id % 7 = ${below(7)}`,
    (n: number) => `REPLACE INTO w VALUES (${below(200)}, ${n})`,
    (n: number) => `REPLACE INTO b (id, v) VALUES (${below(3)}, ${n})`,
    () => `INSERT INTO f VALUES ('w${below(4)}')`,
    (n: number) => `PRAGMA user_version = ${n}`,
    (n: number) => [`ALTER TABLE b ADD c${n} DEFAULT ${n}`, `CREATE TABLE t${n} (v)`, "VACUUM"][below(3)]!,
  ];
  for (let step = 1; step <= 40; step++) {
    const write = writes[below(writes.length)]!(step);
    await cluster.change(write);
    if (step % 20 === 0) await cluster.checkpoint(1);
    const expected = await Promise.all(queries.map((sql) => cluster.rows(1, sql)));
    deepStrictEqual(subscriptions.map(({ rows, error }) => error ?? rows), expected, write);
  }
  ok(cluster.metric("runs_total") < 40 * queries.length / 2);
  await cluster.close();
});

Deno.test("a slow live query is paced, delays no fast one, and is stopped when it loses its subscribers", async () => {
  const cluster = await LiveCluster.open();
  const { pool } = cluster.node(1).member;
  const read = pool.read.bind(pool);
  const slowSql = "SELECT count(*), 'slow' FROM a";
  const slowJobs: (PoolQuery & { kind: "live" })[] = [];
  const fastMs = [150];
  // The slow query is interrupted in a shared job. Alone, it reports one second of CPU time, and its
  // rerun never ends. The fast query's first run reports a time that includes compilation.
  pool.read = async (view, query) => {
    if (query.kind !== "live") return await read(view, query);
    const isSlow = query.live.queries[0]?.sql === slowSql;
    if (!isSlow && query.live.lane !== "unknown") return await read(view, query);
    if (isSlow && slowJobs.push(query) === 3) await new Promise(() => {});
    const fields = await read(view, query);
    const [outcome] = (fromBytes(fields.bytes) as LiveOutcomes).outcomes;
    const isInterrupted = isSlow && query.live.lane !== "long";
    const cpuMs = isSlow ? 1_000 : fastMs.pop() ?? 0;
    const outcomes = [isInterrupted ? { cpuMs: 100, alone: true } : { ...outcome, cpuMs }];
    return { ...fields, bytes: toBytes({ outcomes }) };
  };
  const slow = await cluster.started(slowSql);
  const fast = await cluster.started("SELECT count(*) FROM a");
  for (let count = 1; count <= 18; count++) {
    await cluster.change("INSERT INTO a (v) VALUES (1)");
    deepStrictEqual(fast.rows, [[count]]);
    if (count === 10) deepStrictEqual(slowJobs.map(({ live }) => live.lane), ["unknown", "long"]);
  }
  deepStrictEqual([slow.rows, slowJobs.length], [[[0, "slow"]], 3]);
  slow.stop();
  await cluster.until(() => slowJobs[2]!.signal!.aborted, 50);
  await cluster.close();
});

Deno.test("identical subscriptions share their runs, and a reconnect causes none", async () => {
  const cluster = await LiveCluster.open();
  const all = Array.from({ length: 50 }, () => cluster.subscribe("SELECT v FROM a"));
  await cluster.change();
  await cluster.change("INSERT INTO a VALUES (1, 'one')");
  for (const { rows } of all) deepStrictEqual(rows, [["one"]]);
  deepStrictEqual(["subscriptions", "queries", "runs_total"].map((name) => cluster.metric(name)), [50, 1, 2]);
  const { hash } = all[0]!.updates.at(-1)!;
  for (const { stop } of all) stop();
  const { index } = await cluster.execute("INSERT INTO b VALUES (1, 1)");
  const again = await cluster.started("SELECT v FROM a", { level: "index", index, hash });
  deepStrictEqual([again.updates, cluster.metric("runs_total")], [[{ index, hash, result: undefined }], 2]);
  again.stop();
  await cluster.change("DELETE FROM a");
  strictEqual(cluster.metric("runs_total"), 2);
  const outdated = await cluster.started("SELECT v FROM a", { hash });
  deepStrictEqual([outdated.rows, all[0]!.rows], [[], [["one"]]]);
  outdated.stop();
  await cluster.until(() => cluster.metric("queries") === 0, 50);
  deepStrictEqual([cluster.metric("subscriptions"), cluster.metric("queries_bytes")], [0, 0]);
  ok(cluster.node(1).member.group.watches.isEmpty);
  await cluster.close();
});

Deno.test("a query that fails, writes or changes without a write ends only its own subscription", async () => {
  const cluster = await LiveCluster.open();
  cluster.isDeadly = ({ sql }) => sql === "SELECT 'crash'";
  const rejected = {
    "SELECT random()": "statement_refused",
    "SELECT datetime('now')": "statement_refused",
    "SELECT CURRENT_TIMESTAMP": "statement_refused",
    "SELECT * FROM missing": "sql_error",
    "DELETE FROM a": "read_only",
    "SELECT 'crash'": "engine_failed",
  };
  const failing = Object.keys(rejected).map((sql) => cluster.subscribe(sql));
  const later = cluster.subscribe("SELECT json(v) FROM a");
  const good = cluster.subscribe("SELECT v, datetime(0, 'unixepoch') FROM a");
  await cluster.until(() => [...failing, later, good].every(({ hasStarted }) => hasStarted));
  deepStrictEqual(failing.map(({ error }) => error?.code), Object.values(rejected));
  match(failing[1]!.error!.message, /uses the current time.*pass the value as a parameter/);
  await cluster.change("INSERT INTO a VALUES (1, '{')");
  deepStrictEqual([later.error?.code, good.rows], ["sql_error", [["{", "1970-01-01 00:00:00"]]]);
  strictEqual((await cluster.started("SELECT 1", { level: "as_of" })).error?.details.field, "as_of");
  strictEqual((await cluster.started("SELECT 1", { database: "none" })).error?.code, "database_not_found");
  strictEqual(cluster.metric("subscriptions"), 1);
  await cluster.close();
});

Deno.test("a live procedure call depends on its tables, its module and its caller", async () => {
  const cluster = await LiveCluster.open();
  const list = (
    prefix: string,
  ) => `list: (_, { user }) => ask("SELECT v FROM a WHERE id = ?", user.id).map(({ v }) => "${prefix}" + v),
     luck: () => ask("SELECT random()"), add: () => ask("INSERT INTO a VALUES (9, 9)")`;
  await cluster.deploy(list("old "), ["list", "luck"]);
  const [one, two] = ["1", "2"].map((subject) =>
    cluster.subscribe("CALL m.list()", { caller: { ...TRUSTED_CALLER, user: { subject, claims: "{}" } } })
  ) as [Subscription, Subscription];
  const results = () => [one, two].map(({ rows }) => rows?.[0]?.[0]).join();
  await cluster.until(() => results() === "[],[]");
  await cluster.execute("INSERT INTO a VALUES (1, 'x')");
  await cluster.until(() => results() === '["old x"],[]');
  await cluster.deploy(list("new "), ["list", "luck"]);
  await cluster.until(() => results() === '["new x"],[]');
  strictEqual((await cluster.started("CALL m.luck()")).error?.code, "statement_refused");
  strictEqual((await cluster.started("CALL m.add()")).error?.code, "read_only");
  await cluster.execute(`CALL cache.set('{"key":"lasting","value":1}')`);
  strictEqual((await cluster.started(`CALL cache.get('{"key":"lasting"}')`)).rows?.[0]?.[0], "1");
  await cluster.execute(`CALL cache.set('{"key":"k","value":1,"ttl_ms":60000}')`);
  match((await cluster.started(`CALL cache.get('{"key":"k"}')`)).error!.message, /uses the current time/);
  await cluster.close();
});

Deno.test("a live call that crashes executors is quarantined only for its user", async () => {
  const cluster = await LiveCluster.open();
  await cluster.deploy("list: () => 1", ["list"]);
  cluster.isDeadly = ({ caller }) => typeof caller?.user === "object";
  const caller = { ...TRUSTED_CALLER, user: { subject: "ann", claims: "{}" } };
  const { quarantine } = cluster.node(1).member;
  while (quarantine.rejected().length === 0) await cluster.started("CALL m.list()", { caller });
  cluster.isDeadly = () => false;
  strictEqual((await cluster.started("CALL m.list()")).error, undefined);
  strictEqual((await cluster.started("CALL m.list()", { caller })).error?.code, "engine_failed");
  await cluster.close();
});

Deno.test("a subscription follows its database's name through rollback, restore and re-creation", async () => {
  const cluster = await LiveCluster.open(2, { retainMs: 60_000 });
  const leader = cluster.node(1);
  const { index } = await cluster.execute("INSERT INTO a VALUES (1, 'first')");
  const live = await cluster.started("SELECT v FROM a");
  const expect = (value: string) =>
    cluster.until(() => live.error !== undefined || live.rows?.[0]?.[0] === value);
  await cluster.execute("UPDATE a SET v = 'second'");
  await expect("second");
  const { chunks } = await cluster.finish(leader.backup("main", 10_000));
  await cluster.finish(leader.rollback("main", { target: { index }, keepAs: "kept", timeoutMs: 10_000 }));
  await expect("first");
  await cluster.finish(leader.restore("main", chunks, 10_000));
  await expect("second");
  const before = live.error;
  await cluster.finish(leader.dropDatabase("main", 10_000));
  await cluster.until(() => live.error !== undefined);
  await cluster.execute("CREATE TABLE a AS SELECT 'third' AS v");
  deepStrictEqual([before, live.error?.code], [undefined, "database_not_found"]);
  deepStrictEqual((await cluster.started("SELECT v FROM a")).rows, [["third"]]);
  await cluster.close();
});

Deno.test("a subscription survives a snapshot, and ends if its node is cut off or becomes a spare", async () => {
  const cluster = await LiveCluster.open(3, { logBytesMax: 1024 * 1024 });
  const live = await cluster.started("SELECT count(*) FROM a");
  cluster.network.partition([3], [1, 2]);
  for (let i = 0; i < 20; i++) {
    await cluster.execute("INSERT INTO a (v) VALUES (zeroblob(200000))");
    await cluster.advance(200, 50);
  }
  cluster.network.partition([3], [1, 2], false);
  await cluster.until(() => live.error !== undefined || live.rows?.[0]?.[0] === 20);
  deepStrictEqual([live.error, metric(cluster.node(3), "snapshots_installed_total")], [undefined, 1]);
  cluster.network.partition([3], [1, 2]);
  await cluster.until(() => live.error !== undefined, 50);
  deepStrictEqual([live.error?.code, live.error?.retry], ["too_stale", "safe"]);
  strictEqual((await cluster.started("SELECT 1", { level: "stale" })).error?.code, "too_stale");
  cluster.network.partition([3], [1, 2], false);
  await cluster.until(() => cluster.node(3).isReady(), 50);
  const next = await cluster.started("SELECT 1");
  await cluster.finish(cluster.node(1).changeMember(3, { role: "spare" }, 10_000));
  await cluster.until(() => next.error !== undefined, 50);
  deepStrictEqual(
    [next.error?.code, (await cluster.started("SELECT 1")).error?.code],
    ["not_leader", "not_leader"],
  );
  await cluster.close();
});

Deno.test("subscriptions are limited per client, per database and by the memory budget", async () => {
  const cluster = await LiveCluster.open(1, { memory: divideMemory(MEMORY_BYTES_MIN, 2) });
  const limitOf = async (sql: string, options: Partial<LiveRequest> = {}) =>
    (await cluster.started(sql, options)).error?.details.limit?.name;
  const large = (n: number) => ({ parameters: [String(n).repeat(300_000)] });
  const own = (n: number) => ({ clientId: "z", parameters: [String(n).padEnd(20_000)] });
  const held: Subscription[] = [];
  do held.push(await cluster.started("SELECT length(?)", own(held.length))); while (!held.at(-1)!.error);
  strictEqual(held.at(-1)!.error!.details.limit?.name, "live_queries_bytes_per_client");
  strictEqual(await limitOf("SELECT length(?)", { ...own(-1), clientId: "y" }), undefined);
  for (const { stop } of held) stop();
  strictEqual(await limitOf("SELECT length(?)", own(-2)), undefined);
  const first = await cluster.started("SELECT length(?)", large(1));
  strictEqual(await limitOf("SELECT length(?)", large(2)), "live_queries_bytes");
  first.stop();
  strictEqual(await limitOf("SELECT length(?)", large(2)), undefined);
  for (let i = 0; i < LIMITS.liveSubscriptionsPerClientMax; i++) {
    cluster.subscribe("SELECT 1", { clientId: "x" });
  }
  strictEqual(await limitOf("SELECT 1", { clientId: "x" }), "live_subscriptions_per_client");
  strictEqual(await limitOf("SELECT 1", { clientId: "y" }), undefined);
  while (cluster.metric("subscriptions") < LIMITS.liveSubscriptionsPerDatabaseMax) {
    for (let i = 0; i < 1_000; i++) cluster.subscribe("SELECT 1");
  }
  strictEqual(await limitOf("SELECT 1"), "live_subscriptions_per_database");
  await cluster.execute("CREATE TABLE t (v)", "other");
  strictEqual(await limitOf("SELECT 1", { database: "other" }), undefined);
  await cluster.close();
});
