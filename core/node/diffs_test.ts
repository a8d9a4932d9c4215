/** Tests diffs end to end, through the client and the HTTP API. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import type { Diff } from "../../net/client/mod.ts";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import { MemoryObjectStore } from "../../tests/support/memory_object_store.ts";
import { NodeCluster } from "../../tests/support/node_cluster.ts";

const rowsOf = ({ tables }: Diff) =>
  tables.flatMap(({ rows }) => rows.map(({ before, after }) => [before, after]));

const viewCount = (cluster: NodeCluster): number =>
  cluster.members.flatMap(({ node }) => node.member.group.options.store.list())
    .reduce((sum, { viewCount }) => sum + viewCount, 0);

Deno.test("Database.diff() compares two databases and preserves every type of value", () =>
  ClientCluster.with(2, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)", async ({ db, cluster }) => {
    const { database: test } = await db.branch("test");
    deepStrictEqual(rowsOf(await test.diff({ from: "main" })), []);
    const { index } = await test.execute(
      "INSERT INTO t (v) VALUES (1), (1.0), (-0.0), (9e999), (1e300), (9007199254740993), ('1'), (x'01'), (zeroblob(5000))",
    );
    const diff = await test.diff({ from: "main" });
    deepStrictEqual(diff.tables[0]?.rows.map(({ after }) => after?.[1]), [
      ...[1, { real: 1 }, { real: -0 }, Infinity, 1e300, 9007199254740993n, "1", Uint8Array.of(1)],
      { begins: new Uint8Array(4096), bytes: 5000 },
    ]);
    deepStrictEqual([diff.to.index, diff.to.source], [index, "log"]);
    const { tables: [back] } = await db.diff({ from: "test", limit: 2 });
    deepStrictEqual([back?.removed, back?.rows.length], [9, 2]);
    await rejects(db.diff({ from: "nothing" }), { code: "database_not_found" });
    await rejects(db.diff({ from: "test", table: "nothing" }), { code: "not_found" });
    strictEqual(viewCount(cluster), 0);
  }));

Deno.test("Database.diff() finds each side in the log or in the archive, and leaves no file behind", async () => {
  const archive = {
    store: new MemoryObjectStore(),
    everyMs: 1_000,
    keepMs: 86_400_000,
    requestsPerSecond: 20,
  };
  const cluster = await NodeCluster.start(1, { retainMs: 3_600_000, archive });
  const { db } = new ClientCluster(cluster);
  const times: Date[] = [];
  for (const sql of ["CREATE TABLE t AS SELECT 1 AS a", "UPDATE t SET a = 2", "UPDATE t SET a = 3"]) {
    await cluster.finish(db.execute(sql));
    await cluster.advance(5_000, 50);
    times.push(new Date(cluster.network.clock.wallMs()));
    await cluster.advance(5_000, 50);
  }
  const compare = async (fromAsOf?: Date, asOf?: Date) => {
    const diff = await cluster.finish(db.diff({ fromAsOf, asOf }));
    return [diff.from.source, diff.to.source, ...rowsOf(diff).flat()];
  };
  deepStrictEqual(await compare(times[0], times[1]), ["log", "log", [1, 1], [1, 2]]);
  await cluster.finish(db.checkpoint({ mode: "full" }));
  deepStrictEqual(await compare(times[0]), ["archive", "log", [1, 1], [1, 3]]);
  deepStrictEqual(await compare(undefined, times[1]), ["log", "archive", [1, 3], [1, 2]]);
  await rejects(compare(times[0], new Date(0)), {
    code: "view_expired",
    message: /^Cannot read main as of 1970/,
  });
  await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
  deepStrictEqual(await compare(times[0], times[1]), ["archive", "archive", [1, 1], [1, 2]]);
  deepStrictEqual(cluster.member(1).disk.list("tmp"), []);
  await cluster.close();
});

Deno.test("Database.diffAll() lists every changed row, regardless of concurrent writes", () =>
  ClientCluster.with(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)", async ({ db, cluster }) => {
    await db.branch("empty");
    // These rows do not fit in one response.
    await db.execute(
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2500) " +
        "INSERT INTO t SELECT i, printf('%.4000c', 'é') FROM n",
    );
    const { tables, rows } = await db.diffAll({ from: "empty" });
    deepStrictEqual([tables[0]?.added, tables[0]?.rows], [2_500, []]);
    const ids: unknown[] = [];
    for await (const { row } of rows) {
      if (ids.push(row.after?.[0]) === 1) await db.execute("DELETE FROM t WHERE id % 2 = 0");
    }
    deepStrictEqual(ids, Array.from({ length: 2_500 }, (_, i) => i + 1));
    strictEqual(viewCount(cluster), 0);
  }));

Deno.test("Node.diff() holds both sides until its iterator is closed, even before the first chunk", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ cluster }) => {
    const { rest } = await cluster.node(1).diff("main", { rowsMax: 0, format: "msgpack", timeoutMs: 10_000 });
    ok(viewCount(cluster) > 0);
    await rest.return?.();
    strictEqual(viewCount(cluster), 0);
  }));
