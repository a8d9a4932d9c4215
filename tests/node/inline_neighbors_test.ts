/** Tests that the main thread runs every ordinary statement, and that one database's statements cost no other its place. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { setImmediate } from "node:timers";
import { AWAY_MS, SATURATION } from "../../core/executor/inline/writer_places.ts";
import { InlineCluster, OPTIONS, type Step } from "../support/inline_cluster.ts";
import { inExecutor } from "../support/inline_engine.ts";

const SCHEMA = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, v DEFAULT (lower(hex(randomblob(4)))))",
  "CREATE VIRTUAL TABLE f USING fts5 (v)",
  "CREATE VIRTUAL TABLE r USING rtree (id, low, high)",
  "CREATE TABLE indexed (v)",
  "CREATE TRIGGER indexes AFTER INSERT ON indexed BEGIN INSERT INTO f VALUES (new.v); END",
  "CREATE VIEW columns AS SELECT name FROM pragma_table_info('t')",
  inExecutor("INSERT INTO t VALUES (1, 'one')"),
  "ANALYZE t",
];
const LIKE = "SELECT ? LIKE ?";
const EXPENSIVE = ["a".repeat(3_000), `%${"a".repeat(700)}b`];

/** Returns whether the statement ran inline as a query, if it is one, and in a transaction. */
async function placesOf(cluster: InlineCluster, sql: string): Promise<boolean[]> {
  const { inlineCount, inlineReadCount } = cluster;
  const isQuery = /^(SELECT|WITH|VALUES|PRAGMA|EXPLAIN)/.test(sql);
  if (isQuery) await cluster.rows(1, sql);
  const [, result] = await cluster.transact([["INSERT INTO t DEFAULT VALUES"], [sql], ["COMMIT"]]);
  ok(sql.startsWith("CALL") || !("code" in (result as object)), JSON.stringify(result));
  return [...isQuery ? [cluster.inlineReadCount > inlineReadCount] : [], cluster.inlineCount > inlineCount];
}

Deno.test("ordinary statements run inline the first time", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  for (
    const sql of [
      "SELECT count(*), max(length(trim(v))) FROM t WHERE v LIKE '%n%' OR v GLOB '[a-f]*'",
      "SELECT rowid, bm25(f), snippet(f, 0, '[', ']', '', 4) FROM f WHERE f MATCH 'on*'",
      "SELECT id FROM r WHERE low < 3",
      "WITH RECURSIVE n (i) AS (VALUES (1) UNION SELECT i + 1 FROM n LIMIT 9) SELECT sum(i) OVER (ORDER BY i) FROM n",
      "VALUES (uuid7(), text_casefold('Ä'), instr('ab', 'b'))",
      "/* a comment */ insert into indexed select value from json_each('[\"one\"]')",
      "UPDATE t SET v = json_set('{}', '$.v', v) RETURNING v",
      "REPLACE INTO r VALUES (1, 2, 3)",
      "DELETE FROM indexed",
    ]
  ) ok((await placesOf(cluster, sql)).every(Boolean), sql);
});

Deno.test("statements that depend on the session, or that cannot be aborted, use executors", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  for (
    const sql of [
      "CREATE TABLE later (a)",
      "CREATE TEMP TABLE scratch (a)",
      "PRAGMA table_info (t)",
      "EXPLAIN QUERY PLAN SELECT 1",
      "SELECT count(*) FROM PRAGMA_table_list",
      "SELECT count(*) FROM columns",
      "SELECT count(*) FROM dbstat",
      "UPDATE sqlite_stat1 SET stat = '5'",
      "CALL missing.procedure()",
      "SELECT vector_extract(vector32('[1]'))",
      "SELECT vector_distance_l2('[1]', '[2]')",
      "SELECT walraft_mysql_sleep(0)",
      "SELECT 'a' REGEXP 'a'",
      "SELECT at_time_zone('2026-01-01', 'Europe/Oslo')",
    ]
  ) ok(!(await placesOf(cluster, sql)).some(Boolean), sql);
});

Deno.test("a write under MySQL's rules uses an executor only if it has triggers", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  for (const [table, count] of [["t", 1], ["indexed", 0]] as const) {
    const statement = {
      sql: `INSERT INTO ${table} (v) VALUES (1)`,
      parameters: [],
      options: { hasMysqlRules: true },
    };
    const before = cluster.inlineCount;
    await cluster.finish(cluster.write(1, "", { statements: [statement] }));
    strictEqual(cluster.inlineCount - before, count, table);
  }
});

Deno.test("a long batch and a dry run use executors", async () => {
  const cases = [[8, false, true], [9, false, false], [1, true, false]] as const;
  for (const [length, isDry, isInline] of cases) {
    await using cluster = await InlineCluster.open(SCHEMA);
    const statements = Array.from({ length }, () => ({
      sql: "INSERT INTO t DEFAULT VALUES",
      parameters: [],
    }));
    const before = cluster.inlineCount;
    await cluster.finish(cluster.write(1, "", { kind: "batch", statements, isDry }));
    strictEqual(cluster.inlineCount > before, isInline, `${length} statements`);
  }
});

Deno.test("a UTF-16 database uses executors, without a warning", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  const path = Deno.makeTempFileSync();
  {
    using native = new DatabaseSync(path);
    native.exec("PRAGMA encoding = 'UTF-16le'; CREATE TABLE t (v)");
  }
  const bytes = Deno.readFileSync(path);
  Deno.removeSync(path);
  await cluster.finish(cluster.node(1).restore("wide", ReadableStream.from([bytes]), 10_000));
  const { inlineCount, inlineReadCount, events: { length } } = cluster;
  await cluster.execute("INSERT INTO t VALUES ('ä')", "wide");
  await cluster.transact([["INSERT INTO t VALUES ('ö')"], ["COMMIT"]], "wide");
  deepStrictEqual(await cluster.rows(1, "SELECT hex(v) FROM t", { database: "wide" }), [["E400"], ["F600"]]);
  deepStrictEqual([cluster.inlineCount, cluster.inlineReadCount], [inlineCount, inlineReadCount]);
  deepStrictEqual(cluster.events.slice(length).filter(({ name }) => name.startsWith("short_")), []);
});

for (const count of [1, 50]) {
  Deno.test(`a neighbor needs no executor while the SQL of ${count} databases gets expensive parameters`, async () => {
    const databases = Array.from({ length: count }, (_, i) => `tenant${i}`);
    let [runCount, isTimed] = [0, false];
    // Each run then takes as long as an abort, and uses up its turn.
    const abortWorkMs = (): number => {
      if (isTimed) {
        runCount++;
        cluster.network.clock.stall(10);
      }
      return 10;
    };
    const tuning = { inline: { abortWorkMs }, endOfTurn: setImmediate };
    await using cluster: InlineCluster = await InlineCluster.open(SCHEMA.slice(0, 1), tuning, [
      "main",
      ...databases,
    ]);
    const query = (database: string, parameters: string[], sql = LIKE) =>
      cluster.node(1).query({
        ...OPTIONS,
        timeoutMs: 100_000,
        level: "linearizable",
        database,
        sql,
        parameters,
      });
    for (const database of ["main", ...databases]) await cluster.finish(query(database, ["a", "a"]));
    // No executor responds, so a query that is sent to one never finishes.
    cluster.member(1).readerGate.hold();
    const expensive = [];
    for (let round = 0; round < 8; round++) {
      isTimed = true;
      for (const database of databases) {
        expensive.push(query(database, EXPENSIVE, `${LIKE} -- ${round >> 1}`));
      }
      await cluster.finish(query("main", ["a", "a"]));
      isTimed = false;
      await cluster.advance(1_000, 50);
    }
    cluster.member(1).readerGate.release();
    await cluster.finish(Promise.allSettled(expensive));
    const abortCount = runCount - 8;
    ok(abortCount >= count && abortCount <= count + 3, `${abortCount} aborts`);
    // At the node's limit, such a database's writer does not return either.
    await cluster.execute(inExecutor("INSERT INTO t DEFAULT VALUES"), "tenant0");
    await cluster.advance(AWAY_MS.write, 250);
    const { inlineCount } = cluster;
    await cluster.execute("INSERT INTO t DEFAULT VALUES", "tenant0");
    strictEqual(cluster.inlineCount - inlineCount, count === 1 ? 1 : 0);
  });
}

Deno.test("a page of rows is inline again soon after a large one", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  const numbers = "WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 1000)";
  await cluster.execute(`${numbers} INSERT INTO t (v) SELECT hex(zeroblob(150)) FROM n`);
  const page = (size: number) => cluster.rows(1, "SELECT * FROM t LIMIT ?", { parameters: [size] });
  for (let round = 0; round < 5; round++) {
    strictEqual((await page(1_000)).length, 1_000);
    await cluster.advance(100);
    const before = cluster.inlineReadCount;
    for (let count = 0; count < 5; count++) await page(100);
    strictEqual(cluster.inlineReadCount - before, 5);
  }
});

Deno.test("a query is inline again soon after a busy machine made one of its stops slow", async () => {
  await using cluster = await InlineCluster.open(SCHEMA);
  const sql =
    "WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT ?) SELECT count(*) FROM n";
  const count = (size: number) => cluster.rows(1, sql, { parameters: [size] });
  await count(1);
  const { clock } = cluster.network;
  const { nowMs } = clock;
  clock.nowMs = () => (clock.stall(0.04), nowMs.call(clock));
  deepStrictEqual(await count(20_000), [[20_000]]);
  clock.nowMs = nowMs;
  await cluster.advance(200);
  const before = cluster.inlineReadCount;
  await count(1);
  strictEqual(cluster.inlineReadCount, before + 1);
});

for (const readerCount of [2, 3]) {
  Deno.test(`with ${readerCount} readers, a saturated main thread ${readerCount > 2 ? "moves" : "keeps"} costly writers`, async () => {
    let [cpuMs, measuredMs, load] = [0, 0, 0.8];
    const threadCpuMs = (): number => {
      const nowMs = cluster.network.clock.nowMs();
      cpuMs += load * (nowMs - measuredMs);
      measuredMs = nowMs;
      return cpuMs;
    };
    const cluster: InlineCluster = new InlineCluster(1, { readerCount, inline: { threadCpuMs } });
    await using _ = await cluster.start(SCHEMA, ["cheap", "costly"]);
    const scan =
      "WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 1000) SELECT max(i) FROM n";
    const steps: Record<string, Step> = {
      cheap: ["UPDATE t SET v = v || 1 WHERE id = 1"],
      costly: [`UPDATE t SET v = v || (${scan}) WHERE id = 1`],
    };
    const inlineCounts = async (): Promise<number[]> => {
      await cluster.advance(2 * SATURATION.periodMs, 50);
      const counts = [];
      for (const [database, step] of Object.entries(steps)) {
        const before = cluster.inlineCount;
        for (let count = 0; count < 20; count++) await cluster.transact([step, ["COMMIT"]], database);
        counts.push(cluster.inlineCount - before);
      }
      return counts;
    };
    deepStrictEqual(await inlineCounts(), [20, 20]);
    load = 0.95;
    deepStrictEqual(await inlineCounts(), [20, readerCount > 2 ? 0 : 20]);
    load = 0.5;
    deepStrictEqual(await inlineCounts(), [20, readerCount > 2 ? 0 : 20]);
    await cluster.advance(SATURATION.holdMs, 50);
    deepStrictEqual(await inlineCounts(), [20, 20]);
  });
}
