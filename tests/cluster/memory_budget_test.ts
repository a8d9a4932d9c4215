import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "./process_cluster.ts";

/** Selects `count` rows of 100,000 bytes. */
const rows = (count: number): string =>
  `WITH c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < ${count}) SELECT zeroblob(100000) AS v, i FROM c`;

Deno.test("under --memory, a statement that does not fit gets an error that names the option, and others still run", async () => {
  await using cluster = await ProcessCluster.start(1, ["--memory", "512MiB", "--processes", "0"]);
  const node = await cluster.leader();
  await node.execute("CREATE TABLE small (v)");
  const failures = [
    await node.query("SELECT length(randomblob(50000000))"),
    await node.query(rows(200)),
  ].map(({ body }) => body.error);
  deepStrictEqual(
    failures.map((error) => error?.limit?.name),
    ["engine_heap_bytes", "result_bytes"],
  );
  for (const { message } of failures) match(message, /raise the node's --memory/);
  // These statements exceed the memory for changed pages and for temporary files, so they spill.
  strictEqual((await node.execute(`CREATE TABLE t AS ${rows(700)}`)).status, 200);
  const spilled = await node.query("SELECT count(v) FROM (SELECT v FROM t ORDER BY -i LIMIT -1 OFFSET 1)");
  deepStrictEqual(spilled.body.rows, [[699]]);
  // The temporary b-tree of this query outgrows its page cache, and must spill rather than exhaust the heap.
  const numbers = "WITH c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 5000)";
  for (let i = 0; i < 4; i++) {
    await node.execute(`${numbers} INSERT INTO small SELECT hex(randomblob(490)) FROM c`);
  }
  const sorted = await node.query("SELECT count(v) FROM (SELECT v FROM small ORDER BY v LIMIT -1 OFFSET 1)");
  deepStrictEqual(sorted.body.rows, [[19_999]]);
  // There are more databases than sessions, so each session is closed and reopened.
  const names = Array.from({ length: 12 }, (_, i) => `d${i}`);
  const run = (name: string, call: string, sql: string) =>
    node.request("POST", `/v1/databases/${name}/${call}`, { sql });
  for (const name of names) await run(name, "execute", `CREATE TABLE t AS SELECT '${name}' AS v`);
  for (const count of [2, 3]) {
    for (const name of names) {
      strictEqual((await run(name, "execute", "INSERT INTO t SELECT min(v) FROM t")).status, 200);
      deepStrictEqual((await run(name, "query", "SELECT min(v), count(*) FROM t")).body.rows, [[
        name,
        count,
      ]]);
    }
  }
});
