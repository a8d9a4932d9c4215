/** Tests which queries run inline on the main thread, and that their results are the same as in an executor. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { metric, NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import type { QueryRequest } from "../../core/service/sql.ts";

const BY_ID = "SELECT v FROM t WHERE id = ?";

async function withRows(
  body: (cluster: NodeCluster, read: ReadById) => Promise<void>,
  tuning: NodeTuning = {},
): Promise<void> {
  const cluster = await NodeCluster.start(1, tuning);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)"));
  await cluster.finish(
    cluster.write(
      1,
      "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) INSERT INTO t SELECT i, 'v' || i FROM n",
    ),
  );
  const read: ReadById = async (sql, parameters, options = {}) =>
    await cluster.rows(1, sql, { parameters, ...options });
  await body(cluster, read);
  await cluster.close();
}

type ReadById = (
  sql: string,
  parameters: readonly (number | string)[],
  options?: Partial<QueryRequest>,
) => Promise<unknown[][]>;

const shortReads = (cluster: NodeCluster): number => metric(cluster.node(1), "short_reads_total");

/** Repeats a query until it runs inline. */
async function warm(
  cluster: NodeCluster,
  read: ReadById,
  sql: string,
  parameters: readonly (number | string)[],
): Promise<void> {
  await cluster.untilInline(1, "reads", () => read(sql, parameters));
}

Deno.test("a short query runs inline, and sees every write", async () => {
  await withRows(async (cluster, read) => {
    await warm(cluster, read, BY_ID, [7]);
    for (let round = 1; round <= 20; round++) {
      await cluster.finish(cluster.write(1, `UPDATE t SET v = 'round ${round}' WHERE id = 7`));
      deepStrictEqual(await read(BY_ID, [7]), [[`round ${round}`]]);
      deepStrictEqual(await read(BY_ID, [8]), [["v8"]]);
    }
    strictEqual(shortReads(cluster), 41);
  });
});

Deno.test("a query that does too much work falls back to an executor for longer after each stop", async () => {
  await withRows(async (cluster, read) => {
    const range = "SELECT SUM(id) FROM t WHERE id <= ?";
    await warm(cluster, read, range, [10]);
    const before = shortReads(cluster);
    for (let stop = 0; stop < 2; stop++) {
      await cluster.advance(200);
      deepStrictEqual(await read(range, [20_000]), [[200_010_000]]);
    }
    await cluster.advance(200);
    deepStrictEqual(await read(range, [10]), [[55]]);
    strictEqual(shortReads(cluster), before);
    await cluster.advance(200);
    deepStrictEqual(await read(range, [1_000]), [[500_500]]);
    strictEqual(shortReads(cluster), before + 1);
  });
});

Deno.test("large values, many rows and large parameters go to an executor", async () => {
  await withRows(async (cluster, read) => {
    await cluster.finish(cluster.write(1, "UPDATE t SET v = zeroblob(100000) WHERE id = 9"));
    await warm(cluster, read, BY_ID, [1]);
    const atFirst = shortReads(cluster);
    strictEqual((await read(BY_ID, [9])).length, 1);
    strictEqual(shortReads(cluster), atFirst);

    const equal = "SELECT ? = v FROM t WHERE id = 1";
    await warm(cluster, read, equal, ["x"]);
    const before = shortReads(cluster);
    deepStrictEqual(await read(equal, ["x".repeat(70_000)]), [[0]]);
    strictEqual(shortReads(cluster), before);

    const rows = "SELECT id FROM t WHERE id <= ?";
    await warm(cluster, read, rows, [2]);
    strictEqual((await read(rows, [1_500])).length, 1_500);
  });
});

Deno.test("a query runs inline again after its table is replaced by a view with a computed column", async () => {
  await withRows(async (cluster, read) => {
    await warm(cluster, read, BY_ID, [3]);
    await cluster.execute("ALTER TABLE t RENAME TO u");
    await cluster.execute("CREATE VIEW t AS SELECT id, v || '!' AS v FROM u");
    await warm(cluster, read, BY_ID, [3]);
    deepStrictEqual(await read(BY_ID, [3]), [["v3!"]]);
  });
});

Deno.test("the main thread loads a schema with hundreds of tables, and reloads it after a change", async () => {
  await withRows(async (cluster, read) => {
    const create = (from: number) => {
      const statements = Array.from({ length: 200 }, (_, i) => ({
        sql: `CREATE TABLE t${from + i} (id INTEGER PRIMARY KEY, a TEXT NOT NULL, b INTEGER)`,
        parameters: [],
      }));
      return cluster.finish(cluster.write(1, "", { kind: "batch", statements }));
    };
    await create(1);
    await warm(cluster, read, BY_ID, [1]);
    await create(201);
    await warm(cluster, read, BY_ID, [1]);
    const statements = [{ sql: "UPDATE t SET v = 1 WHERE id = ?", parameters: [1] }];
    await cluster.untilInline(1, "writes", () => cluster.finish(cluster.write(1, "", { statements })));
  });
});

Deno.test("a query still runs inline after a parameter mismatch", async () => {
  await withRows(async (cluster, read) => {
    await read(BY_ID, [1]);
    await rejects(read(BY_ID, []), { code: "parameter_mismatch" });
    await warm(cluster, read, BY_ID, [1]);
    await rejects(read(BY_ID, []), { code: "parameter_mismatch" });
    const before = shortReads(cluster);
    await read(BY_ID, [1]);
    strictEqual(shortReads(cluster), before + 1);
  });
});

Deno.test("an executor reports the errors of queries", async () => {
  await withRows(async (cluster, read) => {
    for (let run = 0; run < 3; run++) {
      await rejects(read("DELETE FROM t WHERE id = ?", [2]), { code: "read_only" });
      await rejects(read("SELECT missing FROM t WHERE id = ?", [2]), { code: "sql_error" });
    }
    strictEqual(shortReads(cluster), 0);
  });
});

Deno.test("inline queries do not see uncommitted data (promise 2)", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)"));
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (1, 'old')"));
  const read = () => cluster.rows(1, BY_ID, { parameters: [1], level: "stale" });
  await cluster.untilInline(1, "reads", read);
  cluster.network.partition([1], [2, 3]);
  const tip = metric(cluster.node(1), "log_tip_index");
  const write = cluster.write(1, "UPDATE t SET v = 'never'");
  await cluster.until(() => metric(cluster.node(1), "log_tip_index") > tip);
  const before = shortReads(cluster);
  for (let run = 0; run < 3; run++) deepStrictEqual(await read(), [["old"]]);
  strictEqual(shortReads(cluster), before + 3);
  cluster.network.partition([1], [2, 3], false);
  await cluster.finish(write.catch(() => undefined));
  await cluster.close();
});

Deno.test("a corrupt page read inline fails only one query (promises 6 and 7)", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)"));
  for (let row = 0; row < 40; row++) {
    await cluster.finish(cluster.write(1, "INSERT INTO t (v) VALUES (hex(randomblob(1500)))"));
  }
  await cluster.advance(500);
  await cluster.checkpoint(1);
  const texts = [BY_ID, "SELECT id, v FROM t WHERE id = ?"] as const;
  const read = (sql: string, id: number) => cluster.rows(1, sql, { parameters: [id], level: "stale" });
  for (const sql of texts) await cluster.untilInline(1, "reads", () => read(sql, 1));
  const corruptPage = 20;
  cluster.member(1).disk.flipBit("db/main.db", corruptPage * 4096 + 77, 3);
  const failed: number[] = [];
  for (let id = 1; id <= 40; id++) {
    await read(BY_ID, id).catch(({ code }) => failed.push(code === "data_damaged" ? id : -1));
  }
  ok(failed.length === 1 && failed[0] !== -1, String(failed));
  await cluster.until(() => cluster.events.some(({ name }) => name === "damage_repaired"));
  await cluster.untilInline(1, "reads", () => read(texts[1], 1));
  const before = shortReads(cluster);
  for (let id = 1; id <= 40; id++) strictEqual((await read(texts[1], id)).length, 1);
  strictEqual(shortReads(cluster), before + 40);
  await cluster.close();
});

Deno.test("point-in-time queries run in executors while current queries still run inline", async () => {
  await withRows(async (cluster, read) => {
    await warm(cluster, read, BY_ID, [5]);
    const index = metric(cluster.node(1), "commit_index");
    await cluster.finish(cluster.write(1, "UPDATE t SET v = 'new' WHERE id = 5"));
    const before = shortReads(cluster);
    deepStrictEqual(await read(BY_ID, [5], { level: "as_of", asOf: { index } }), [["v5"]]);
    strictEqual(shortReads(cluster), before);
    deepStrictEqual(await read(BY_ID, [5]), [["new"]]);
    strictEqual(shortReads(cluster), before + 1);
  }, { retainMs: 600_000 });
});

Deno.test("inline queries stay correct across checkpoints and after the database is recreated", async () => {
  await withRows(async (cluster, read) => {
    await warm(cluster, read, BY_ID, [5]);
    await cluster.checkpoint(1);
    deepStrictEqual(await read(BY_ID, [5]), [["v5"]]);
    await cluster.finish(cluster.write(1, "UPDATE t SET v = 'later' WHERE id = 5"));
    deepStrictEqual(await read(BY_ID, [5]), [["later"]]);
    await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
    await rejects(read(BY_ID, [5]), { code: "database_not_found" });
    await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)"));
    deepStrictEqual(await read(BY_ID, [5]), []);
  });
});

/** Returns the rows if node 1 responds synchronously, or undefined if it returns a promise. */
function rowsNow(cluster: NodeCluster, options: Partial<QueryRequest>): unknown[][] | undefined {
  const response = cluster.node(1).query({
    database: "main",
    sql: BY_ID,
    parameters: [1],
    level: "linearizable",
    timeoutMs: 10_000,
    format: "json",
    rowShape: "arrays",
    ...options,
  });
  if (response instanceof Promise) {
    response.catch(() => {});
    return undefined;
  }
  return JSON.parse(`{${new TextDecoder().decode(response.fields.bytes)}}`).rows;
}

Deno.test("an inline query with nothing to wait for returns synchronously", async () => {
  await withRows(async (cluster, read) => {
    await warm(cluster, read, BY_ID, [1]);
    const { index } = await cluster.finish(cluster.write(1, "UPDATE t SET v = 'new' WHERE id = 1"));
    const shown = [["new"]];
    // A sole voter needs no quorum round trip.
    deepStrictEqual(rowsNow(cluster, {}), shown);
    deepStrictEqual(rowsNow(cluster, { level: "index", index }), shown);
    deepStrictEqual(rowsNow(cluster, { level: "stale" }), shown);
    deepStrictEqual(rowsNow(cluster, { level: "stale", maxAgeMs: 2_000 }), shown);
    for (
      const wait of [
        { level: "index", index: index + 1 },
        { level: "as_of", asOf: { index } },
        { database: "other" },
        { sql: "SELECT v FROM t" },
        { parameters: [] },
      ] as const
    ) strictEqual(rowsNow(cluster, wait), undefined, JSON.stringify(wait));
  });
});

Deno.test("a linearizable read never returns synchronously without confirmation from a majority (promise 2)", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)"));
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (1, 'old')"));
  await cluster.untilInline(1, "reads", () => cluster.rows(1, BY_ID, { parameters: [1] }));
  strictEqual(rowsNow(cluster, {}), undefined);
  const tip = metric(cluster.node(1), "log_tip_index");
  cluster.network.partition([1], [2, 3]);
  const write = cluster.write(1, "UPDATE t SET v = 'never'");
  await cluster.until(() => metric(cluster.node(1), "log_tip_index") > tip);
  deepStrictEqual([rowsNow(cluster, {}), rowsNow(cluster, { level: "stale" })], [undefined, [["old"]]]);
  cluster.network.partition([1], [2, 3], false);
  await cluster.finish(write.catch(() => undefined));
  await cluster.close();
});

Deno.test("an ORM's to-many query runs inline, and in an executor when its array is huge", async () => {
  await withRows(async (cluster, read) => {
    const nested = `SELECT id, (SELECT coalesce(json_group_array(json_array(c.id, ?1)), json_array())
      FROM t c WHERE c.id BETWEEN t.id AND ?2) FROM t WHERE id = 1`;
    await warm(cluster, read, nested, ["a", 2]);
    const before = shortReads(cluster);
    deepStrictEqual(await read(nested, ["b", 3]), [[1, '[[1,"b"],[2,"b"],[3,"b"]]']]);
    const [[, huge] = []] = await read(nested, ["x".repeat(16_000), 600]);
    strictEqual(JSON.parse(huge as string).length, 600);
    strictEqual(shortReads(cluster), before + 1);
    await cluster.advance(100);
    await warm(cluster, read, nested, ["a", 2]);
  });
});
