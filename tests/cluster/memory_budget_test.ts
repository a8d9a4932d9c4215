import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { childProcessIds, processMemory } from "../../bench/support/process_memory.ts";
import { divideMemory, MEMORY_BYTES_MIN } from "../../core/base/resources/memory_budget.ts";
import { type NodeProcess, ProcessCluster } from "./process_cluster.ts";

/** Selects `count` rows of 100,000 bytes. */
const rows = (count: number): string =>
  `WITH c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < ${count}) SELECT zeroblob(100000) AS v, i FROM c`;

/** A long statement runs at a low priority, so a busy machine can delay it beyond the default timeout. */
const LONG = { timeout_ms: 120_000 };
const executeLong = (node: NodeProcess, sql: string) =>
  node.request("POST", "/v1/databases/main/execute", { sql, ...LONG });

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
  strictEqual((await executeLong(node, `CREATE TABLE t AS ${rows(700)}`)).status, 200);
  const spilled = await node.query(
    "SELECT count(v) FROM (SELECT v FROM t ORDER BY -i LIMIT -1 OFFSET 1)",
    LONG,
  );
  deepStrictEqual(spilled.body.rows ?? spilled.body.error, [[699]]);
  // The temporary b-tree of this query outgrows its page cache, and must spill rather than exhaust the heap.
  const numbers = "WITH c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 5000)";
  for (let i = 0; i < 4; i++) {
    await node.execute(`${numbers} INSERT INTO small SELECT hex(randomblob(490)) FROM c`);
  }
  const sorted = await node.query(
    "SELECT count(v) FROM (SELECT v FROM small ORDER BY v LIMIT -1 OFFSET 1)",
    LONG,
  );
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

Deno.test(
  "under --memory, vector copies stay within the budget",
  { ignore: Deno.build.os !== "linux" },
  async () => {
    await using cluster = await ProcessCluster.start(1, [
      "--memory",
      String(MEMORY_BYTES_MIN),
      "--processes",
      "0",
    ]);
    const node = await cluster.leader();
    const execute = async (sql: string) => strictEqual((await executeLong(node, sql)).body.error, undefined);
    const vector = (id: string): string => `vector32('[' || ${id} || '${",0".repeat(479)}]')`;
    await execute("CREATE TABLE doc (id INTEGER PRIMARY KEY, e F32_BLOB(480))");
    await execute(`INSERT INTO doc SELECT i, ${vector("i")} FROM (${rows(20_000)})`);
    const { executorCount, statementBytes } = divideMemory(MEMORY_BYTES_MIN, 2);
    // An executor can start at any time, so all are compared with the largest one after the first search.
    let warmBytes: number | undefined;
    const search = async (index: number): Promise<void> => {
      const { body } = await node.query(`SELECT id FROM vector_top_k('near${index}', ${vector("0.5")}, 1)`);
      deepStrictEqual(body.rows, [[index + 1]]);
      const sizes = childProcessIds(node.processId).map((id) => processMemory(id).anonymous);
      const baseline = warmBytes ??= Math.max(...sizes);
      const grown = sizes.reduce((sum, bytes) => sum + Math.max(0, bytes - baseline), 0);
      ok(grown < executorCount * statementBytes, `the executors grew by ${grown} bytes`);
      const { resident } = processMemory(node.processId);
      ok(resident < MEMORY_BYTES_MIN, `the node uses ${resident} bytes`);
    };
    // Each index needs a copy of 10 MiB, and only two fit.
    for (let i = 0; i < 12; i++) {
      await execute(`CREATE INDEX near${i} ON doc (libsql_vector_idx(e, 'metric=l2')) WHERE id > ${i}`);
    }
    for (let i = 0; i < 12; i++) await search(i);
    // A new table definition replaces the copy, whose memory must be released.
    for (let i = 0; i < 12; i++) {
      await execute(`ALTER TABLE doc ADD COLUMN c${i}`);
      await search(0);
    }
  },
);
