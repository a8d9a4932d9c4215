/** Tests that a write transaction behaves the same on the main thread, in an executor, and across a handover. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { InlineTransactions } from "../../core/executor/inline/inline_transactions.ts";
import { Client } from "../support/concurrent_clients.ts";
import { HANDOVER, InlineCluster, OPTIONS, type Step } from "../support/inline_cluster.ts";
import { inExecutor } from "../support/inline_engine.ts";
import { SeededRandom } from "../support/seeded_random.ts";

const SCHEMA = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE)",
  "CREATE TABLE child (id INTEGER PRIMARY KEY AUTOINCREMENT, parent REFERENCES t DEFERRABLE INITIALLY DEFERRED, v)",
  "CREATE TABLE audit (child REFERENCES child ON DELETE CASCADE, what)",
  `CREATE TRIGGER audited AFTER INSERT ON child WHEN new.parent NOTNULL BEGIN
    INSERT INTO audit VALUES (new.id, json_object('parent', new.parent));
    SELECT CASE new.parent WHEN 10 THEN RAISE(FAIL, 'f') WHEN 11 THEN RAISE(ABORT, 'a') WHEN 12 THEN RAISE(IGNORE) END;
  END`,
];
const INSERT = "INSERT INTO t (v) VALUES (?) RETURNING id, v";
const ALL = "SELECT id, v FROM t";

function randomSteps(random: SeededRandom): Step[] {
  const key = () => random.integer(1, 12);
  const savepoints: string[] = [];
  const savepoint = (): Step => [`SAVEPOINT "${savepoints[savepoints.length] = `s${random.word()}_x`}"`];
  const short: (() => Step)[] = [
    () => [INSERT, key()],
    () => ["INSERT OR FAIL INTO t (v) VALUES (?), (?)", random.word(), key()],
    () => ["UPDATE OR ROLLBACK t SET v = ? WHERE id = ?", key(), key()],
    () => ["REPLACE INTO t VALUES (?, ?)", key(), key()],
    () => ["DELETE FROM t WHERE id = ?", key()],
    () => ["INSERT INTO child (parent, v) VALUES (?, ?)", key(), random.bytes(random.pick([1, 5_000]))],
    () => ["DELETE FROM child WHERE parent <> ?", key()],
    () => [ALL],
    () => [INSERT],
    savepoint,
    () => savepoints.length === 0 ? savepoint() : [`ROLLBACK TO SAVEPOINT "${savepoints.at(-1)}"`],
    () => savepoints.length === 0 ? savepoint() : [`RELEASE "${savepoints.pop()}"`],
  ];
  const others: Step[] = [
    ["SELECT last_insert_rowid(), changes()"],
    ["INSERT INTO child (parent, v) VALUES (?, ?)", null, "x".repeat(70_000)],
    ["CREATE TEMP TABLE t (id INTEGER PRIMARY KEY, v)"],
    ["PRAGMA defer_foreign_keys = ON"],
    ["RELEASE missing"],
  ];
  const step = () => random.chance(0.06) ? random.pick(others) : random.pick(short)();
  const steps = Array.from({ length: random.integer(1, 10) }, step);
  // A commit that violates a deferred foreign key leaves the transaction open.
  const end: Step[] = [["COMMIT"], ["DELETE FROM child WHERE parent <> ?", 0], ["COMMIT"]];
  return random.chance(0.8) ? [...steps, ...end] : steps;
}

Deno.test("inline, handed-over and executor-only transactions have the same results and pages", async () => {
  await using cluster = await InlineCluster.open(SCHEMA, {}, ["executor", "inline", "moved"]);
  const seedCount = 150;
  for (let seed = 1; seed <= seedCount; seed++) {
    const random = new SeededRandom(seed);
    const steps = randomSteps(random);
    const client = { foreignKeys: random.chance(0.8), lastInsertRowid: seed, changes: seed % 7 };
    const expected = await cluster.transact([HANDOVER, ...steps], "executor", client);
    const pages = await cluster.pages("executor");
    const moved = steps.toSpliced(random.integer(1, steps.length), 0, HANDOVER);
    for (const [database, own] of Object.entries({ inline: steps, moved })) {
      await cluster.transact([[ALL]], database);
      deepStrictEqual(await cluster.transact(own, database, client), expected);
      ok(pages.equals(await cluster.pages(database)), `seed ${seed}: the pages of ${database} differ`);
    }
  }
  const { inlineCount, handoverCount } = cluster;
  ok(inlineCount > seedCount / 4 && handoverCount > seedCount / 2, `${inlineCount}, ${handoverCount}`);
});

Deno.test("a handover keeps the times, random values and random rowids that a transaction returned", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  for (const value of [
    "julianday('now')",
    "random()",
    "hex(randomblob(9)) || uuid()",
    "uuid7()",
    "'after the last rowid'",
  ]) {
    const step: Step = [`INSERT INTO t (v) VALUES (${value}) RETURNING id, v`];
    await cluster.execute("DELETE FROM t");
    if (value.includes("rowid")) await cluster.execute("INSERT INTO t VALUES (9223372036854775807, NULL)");
    const [open, before] = [await cluster.begin(), cluster.handoverCount];
    await cluster.run(open, ["SAVEPOINT s"]);
    const { rows } = await cluster.run(open, step);
    await cluster.advance(100);
    await cluster.run(open, HANDOVER);
    await cluster.run(open, ["COMMIT"]);
    deepStrictEqual(await cluster.rows(1, `${ALL} WHERE v NOTNULL`), rows);
    strictEqual(cluster.handoverCount, before + 1, value);
  }
});

Deno.test("a transaction stores the random values that it read after its cache spilled", async () => {
  await using cluster = await InlineCluster.open(SCHEMA, { inline: { isEager: true, cacheKib: 64 } });
  const open = await cluster.begin();
  await cluster.run(open, ["SAVEPOINT s"]);
  // The WAL's first page draws a salt between two of these values.
  await cluster.run(open, [`INSERT INTO audit (what) VALUES ${Array(20).fill("(randomblob(8000))")}`]);
  const sql = "SELECT hex(substr(what, -100)) FROM audit";
  const { rows } = await cluster.run(open, [sql]);
  await cluster.run(open, HANDOVER);
  await cluster.run(open, ["COMMIT"]);
  deepStrictEqual([await cluster.rows(1, sql), cluster.handoverCount], [rows, 1]);
});

Deno.test("a handover keeps a blob whose buffer was reused, and survives a cancellation", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  const blob = new Uint8Array([1]);
  const open = await cluster.begin();
  await cluster.run(open, [INSERT, blob]);
  ok(
    !(open.run({ sql: "SAVEPOINT s", parameters: [] }, OPTIONS) instanceof Promise),
    "a step is synchronous",
  );
  blob[0] = 2;
  const sql =
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1e6) SELECT max(i) FROM n";
  const controller = new AbortController();
  const stopped = open.run({ sql, parameters: [] }, { ...OPTIONS, signal: controller.signal });
  controller.abort();
  await rejects(cluster.finish(stopped), { code: "cancelled" });
  await cluster.run(open, ["COMMIT"]);
  deepStrictEqual([await cluster.rows(1, "SELECT hex(v) FROM t"), cluster.handoverCount], [[["01"]], 1]);
});

for (const [loss, isSurvived] of [["killed once", true], ["killed each time", false], ["crashed", false]]) {
  Deno.test(`a transaction is atomic if its executor is lost during the handover (${loss})`, async () => {
    await using cluster = await InlineCluster.open(SCHEMA);
    const open = await cluster.begin();
    await cluster.run(open, [INSERT, "inline"]);
    let runCount = 0;
    cluster.isDeadly = () => {
      if (loss === "crashed") return true;
      if (loss === "killed once" && runCount++ > 0) return false;
      throw new Error("Killed through no fault of the statement");
    };
    const moved = cluster.run(open, [inExecutor("INSERT INTO t (v) VALUES ('moved')")]);
    if (isSurvived) await moved.then(() => cluster.run(open, ["COMMIT"]));
    else await rejects(moved, { code: "engine_failed" });
    strictEqual(open.isOpen, false);
    ok(cluster.handoverCount > (loss === "crashed" ? 0 : 1));
    cluster.isDeadly = () => false;
    // The next transaction must not inherit the journal.
    await cluster.transact([[INSERT, "next"], HANDOVER, ["COMMIT"]]);
    const rows = await cluster.rows(1, "SELECT v FROM t ORDER BY id");
    deepStrictEqual(rows.flat(), isSurvived ? ["inline", "moved", "next"] : ["next"]);
  });
}

Deno.test("a transaction with too many statements, parameters or pages commits in an executor", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  await cluster.execute(inExecutor("INSERT INTO child (v) VALUES (zeroblob(15000))"));
  const add = "INSERT INTO child (v) VALUES (?)";
  const copy = "INSERT INTO child (v) SELECT v FROM child WHERE id = 1";
  const cases: [Step, number][] = [[[add, 1], 130], [[add, "x".repeat(15_000)], 10], [[copy], 80]];
  for (const [step, count] of cases) {
    await cluster.transact([...Array(count).fill(step), ["COMMIT"]]);
  }
  deepStrictEqual([cluster.inlineCount, cluster.handoverCount], [0, 3]);
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM child"), [[221]]);
});

Deno.test("transactions that exceed the main thread's memory together are handed over", async () => {
  const databases = ["a", "b", "c", "d", "e", "f"];
  await using cluster = await InlineCluster.open(SCHEMA, { sessionBytesMax: 900 * 1024 }, databases);
  const transactions = [];
  for (const database of databases) {
    await cluster.advance(100);
    transactions.push(await cluster.begin(database));
    await cluster.run(transactions.at(-1)!, [INSERT, database]);
  }
  for (const open of transactions) await cluster.run(open, ["COMMIT"]);
  for (const database of databases) {
    deepStrictEqual(await cluster.rows(1, ALL, { database }), [[1, database]]);
  }
  ok(cluster.handoverCount > 0 && cluster.inlineCount > 0);
});

Deno.test("a session stays away for longer after a brief stay on the main thread", async () => {
  await using cluster = await InlineCluster.open(SCHEMA, { inline: {} });
  const commit = () => cluster.transact([["INSERT INTO child (v) VALUES (1)"], ["COMMIT"]]);
  /** Runs transactions inline, forces a move, and returns the seconds until the session is back. */
  const secondsAway = async (count: number): Promise<number> => {
    while (count-- > 0) await commit();
    await cluster.transact([[INSERT, 0], HANDOVER]);
    let seconds = 0;
    for (const before = cluster.inlineCount; await commit() && cluster.inlineCount === before; seconds++) {
      await cluster.advance(1_000, 100);
    }
    return seconds;
  };
  deepStrictEqual(
    [await secondsAway(1), await secondsAway(1), await secondsAway(1), await secondsAway(40)],
    [1, 4, 16, 1],
  );
});

Deno.test("transactions bring a session back sooner than batches do", async () => {
  await using cluster = await InlineCluster.open(SCHEMA, { inline: {} });
  const sql = "INSERT INTO child (v) VALUES (1)";
  const inlined = async (
    count: number,
    work = (): Promise<unknown> => cluster.transact([[sql], ["COMMIT"]]),
  ) => {
    const before = cluster.inlineCount;
    while (count-- > 0) await work();
    return cluster.inlineCount - before;
  };
  strictEqual(await inlined(30), 30);
  await cluster.transact([[sql], HANDOVER]);
  strictEqual(await inlined(3), 0);
  await cluster.advance(1_000, 100);
  deepStrictEqual([await inlined(1, () => cluster.execute(sql)), await inlined(1)], [0, 1]);
});

Deno.test("transactions stay on the main thread across WAL checkpoints", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  const steps: Step[] = [["INSERT INTO child (v) VALUES (?)", new Uint8Array(15_000)], ["COMMIT"]];
  const before = cluster.inlineCount;
  for (let count = 0; count < 80; count++) await cluster.transact(steps);
  strictEqual(cluster.inlineCount - before, 80);
});

Deno.test("a write whose array outgrows the main thread's limit finishes in an executor", async () => {
  const numbers =
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 600) SELECT i FROM n";
  const sql =
    "INSERT INTO t (v) SELECT json_group_array(?) ->> '$[#-1]' || count(*) FROM n WHERE rowid <= ? RETURNING id";
  for (const mode of ["OFF", "ON"]) {
    await using cluster = await InlineCluster.open(SCHEMA);
    await cluster.execute(`CREATE TABLE n AS ${numbers}`, "main");
    await cluster.execute(`PRAGMA concurrent_transactions = ${mode}`, "main");
    const small: Step = [sql, "x", 2];
    const large = "x".repeat(16_000);
    await cluster.transact([small, [sql, large, 600], ["COMMIT"]]);
    deepStrictEqual(await cluster.rows(1, "SELECT v FROM t ORDER BY id"), [["x2"], [`${large}600`]], mode);
  }
});

Deno.test("a handover keeps the effects of a query that flushes a full-text index", async () => {
  const schema = [
    "CREATE VIRTUAL TABLE f USING fts5 (body)",
    "CREATE VIRTUAL TABLE words USING fts5vocab (f, row)",
  ];
  await using cluster = await InlineCluster.open(schema, {}, ["executor", "moved"]);
  const steps: Step[] = [
    ["INSERT INTO f VALUES ('one two')"],
    ["SELECT term FROM words"],
    ["INSERT INTO f VALUES ('three')"],
    ["INSERT INTO f SELECT count(*) || ' ' || total_changes() FROM f_data"],
    ["WITH stored AS (SELECT id, block FROM f_data) SELECT * FROM stored"],
  ];
  const client = { totalChanges: 0, foreignKeys: true };
  const expected = await cluster.transact([HANDOVER, ...steps, ["COMMIT"]], "executor", client);
  deepStrictEqual(await cluster.transact([...steps, HANDOVER, ["COMMIT"]], "moved", client), expected);
  ok((await cluster.pages("executor")).equals(await cluster.pages("moved")));
});

Deno.test("a handover keeps the effects of a failed commit that flushed a full-text index", async () => {
  await using cluster = await InlineCluster.open([...SCHEMA, "CREATE VIRTUAL TABLE f USING fts5 (body)"]);
  // An executor creates the key table.
  await cluster.finish(cluster.write(1, "DELETE FROM child", { idempotencyKey: "first" }));
  await cluster.advance(100);
  const client = { totalChanges: 0, foreignKeys: true };
  const options = { access: "write", timeoutMs: 10_000, idempotencyKey: "second", client } as const;
  const open = await cluster.finish(cluster.node(1).beginTransaction("main", options));
  await cluster.run(open, ["INSERT INTO child (parent) VALUES (99)"]);
  await cluster.run(open, ["INSERT INTO f VALUES ('one')"]);
  await rejects(cluster.run(open, ["COMMIT"]), { code: "constraint_failed" });
  // The update would flush the index now, and count that in total_changes().
  const steps: Step[] = [["UPDATE f SET body = 'two'"], ["DELETE FROM child"], HANDOVER, ["COMMIT"]];
  for (const step of steps) await cluster.run(open, step);
  deepStrictEqual([await cluster.rows(1, "SELECT body FROM f"), cluster.handoverCount], [[["two"]], 1]);
});

Deno.test("a handover keeps the rowid that a transaction predicted from sqlite_sequence", async () => {
  const insert = "INSERT INTO child (v) VALUES (1)";
  await using cluster = await InlineCluster.open([...SCHEMA, "PRAGMA concurrent_transactions = ON", insert]);
  // This transaction reserves the rowid 2.
  await new Client(cluster, 1).run(`BEGIN; ${insert}`);
  const predict: Step = ["SELECT seq + 1 FROM sqlite_sequence"];
  await cluster.transact([[INSERT, "first"], predict, [insert], HANDOVER, ["COMMIT"]]);
  deepStrictEqual([await cluster.rows(1, "SELECT id FROM child"), cluster.handoverCount], [[[1], [2]], 1]);
});

Deno.test("a replay whose result has other bytes of the same length ends the transaction", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  const open = await cluster.begin();
  const { prototype } = InlineTransactions;
  const { takeJournal } = prototype;
  await cluster.run(open, [INSERT, "seen"]);
  prototype.takeJournal = function (database) {
    const journal = takeJournal.call(this, database);
    return journal && JSON.parse(JSON.stringify(journal).replace("seen", "else"));
  };
  await rejects(cluster.run(open, HANDOVER), /a replayed statement returned/).finally(() =>
    prototype.takeJournal = takeJournal
  );
  deepStrictEqual(await cluster.rows(1, ALL), []);
});
