/** Remove after 0.14: tests a cluster in which SQLite 3.53 and 3.55 take turns writing. */
import { deepStrictEqual, notDeepStrictEqual, rejects } from "node:assert/strict";
import { run } from "./build_dependent_data.ts";
import { LAST_RELEASE } from "./older_program.ts";
import { type NodeProcess, PRESENT_PROGRAM } from "./process_cluster.ts";
import { lead, startAll, testUpgrades, UPGRADE_FLAGS } from "./upgrade_cluster.ts";

const EXPRESSIONS = [
  "lower(t)",
  "CAST(t AS REAL)",
  "r || ''",
  "round(r, 3)",
  "format('%.2f', r)",
  "json_object('r', r, 't', t)",
  "j ->> '$.a'",
  "jsonb(j)",
  "datetime(r * 1000, 'unixepoch', 'subsec')",
  "instr(t, '1') + ln(r)",
];
/** The database exceeds 4 MiB, so it is not reindexed before its first write. */
const SCHEMA = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, r REAL, t TEXT, j TEXT, padding)",
  ...EXPRESSIONS.map((expression, at) => `CREATE INDEX i${at} ON t (${expression})`),
  `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000)
    INSERT INTO t SELECT i, pow(1.01, i - 700), exp(i / 9.0) || 'Ä', json_object('a', i / 7.0), zeroblob(3000) FROM n`,
  "CREATE TABLE doc (e F32_BLOB(2))",
  "CREATE INDEX near ON doc (libsql_vector_idx(e))",
];
const NEAREST = "SELECT id FROM vector_top_k('near', '[1,2]', 1)";

const rowsOf = async (node: NodeProcess, sql: string) => (await run(node, "main", sql)).rows;

testUpgrades(
  "both SQLite versions maintain the expression and vector indexes of a large database",
  [LAST_RELEASE],
  UPGRADE_FLAGS,
  async (cluster, { program: older }) => {
    await startAll(cluster, older);
    const [upgraded, former] = cluster.nodes as [NodeProcess, NodeProcess];
    for (const sql of SCHEMA) await run(former, "main", sql);
    await upgraded.stop();
    await startAll(cluster, PRESENT_PROGRAM, [upgraded]);
    const version = "SELECT sqlite_version()";
    notDeepStrictEqual(await rowsOf(upgraded, version), await rowsOf(former, version));
    const requireIntact = async (): Promise<void> => {
      for (const node of [upgraded, former]) {
        deepStrictEqual(await rowsOf(node, "PRAGMA integrity_check"), [["ok"]], node.name);
      }
    };
    await requireIntact();
    for (const node of [upgraded, former]) {
      await lead(node);
      await run(node, "main", "UPDATE t SET r = r * 1.1, t = r / 3 WHERE id % 2");
      await run(node, "main", "INSERT INTO doc VALUES ('[1,2]')");
      await rejects(run(node, "main", "INSERT INTO doc VALUES ('[1]')"), /dimensions are different/);
      deepStrictEqual(await rowsOf(node, NEAREST), [[1]]);
      await requireIntact();
    }

    // The versions cast this string differently. A write that misses its entry rebuilds the indexes.
    await run(former, "main", "UPDATE t SET t = 'Inf' WHERE id = 1");
    await lead(upgraded);
    await run(upgraded, "main", "DELETE FROM t WHERE id = 1");
    await requireIntact();
  },
);
