/**
 * Test data whose indexes depend on the SQLite build. The indexed expressions format real numbers as JSON and
 * apply LIKE to blobs. The integrity check fails if two builds evaluate these expressions differently.
 */
import { deepStrictEqual, fail, strictEqual } from "node:assert/strict";
import type { NodeProcess, ProcessCluster } from "./process_cluster.ts";

const SCHEMA: readonly string[] = [
  "CREATE TABLE j (id INTEGER PRIMARY KEY, r REAL, b, stored TEXT AS (json_object('r', r)) STORED, " +
  "virtual TEXT AS (json_array(r)), CHECK (NOT b LIKE 'zz%'))",
  "CREATE INDEX j_expression ON j (json_object('r', r))",
  "CREATE INDEX j_partial ON j (b) WHERE b LIKE 'a%'",
  "CREATE INDEX j_stored ON j (stored)",
  "CREATE INDEX j_virtual ON j (virtual)",
];
const INSERT =
  "INSERT INTO j (r, b) VALUES (524070.74581621727, x'616263'), (0.5, 'abc'), (1e300 / 7, x'61')";
/** This blob passes the CHECK constraint on some SQLite builds and fails it on others. */
const INSERT_DOUBTFUL = "INSERT OR IGNORE INTO j (r, b) VALUES (0.1, x'7a7a7a')";
/** These statements look up and replace the existing entries of every index, and delete the oldest row. */
const CHANGES: readonly string[] = [
  "UPDATE j SET r = r * 1.1, b = CAST(b || 'x' AS BLOB)",
  "DELETE FROM j WHERE id = (SELECT min(id) FROM j)",
  INSERT,
];
const CONTENT =
  "SELECT (SELECT count(*) FROM j WHERE b LIKE 'a%'), (SELECT count(*) FROM j NOT INDEXED WHERE b LIKE 'a%'), " +
  "(SELECT json_group_array(json_array(id, r, hex(b), stored, virtual)) FROM j)";

/** Runs a statement that must succeed. */
export async function run(
  node: NodeProcess,
  database: string,
  sql: string,
  headers: HeadersInit = {},
): Promise<{ readonly rows: unknown[][]; readonly replayed?: boolean }> {
  const action = /^(SELECT|PRAGMA)/.test(sql) ? "query" : "execute";
  const response = await node.request("POST", `/v1/databases/${database}/${action}`, { sql }, headers);
  if (response.status !== 200) fail(`${node.name}: ${sql}: ${JSON.stringify(response.body)}`);
  return response.body;
}

export async function createComputed(node: NodeProcess, database = "computed"): Promise<void> {
  for (const sql of [...SCHEMA, INSERT, INSERT_DOUBTFUL]) await run(node, database, sql);
}

export async function changeComputed(node: NodeProcess, database = "computed"): Promise<void> {
  for (const sql of CHANGES) await run(node, database, sql);
}

/** Checks that the data is intact and identical on all nodes. */
export async function checkComputed(
  { running }: Pick<ProcessCluster, "running">,
  database = "computed",
): Promise<void> {
  const contents: unknown[] = [];
  for (const node of running) {
    const { rows: problems } = await run(node, database, "PRAGMA integrity_check");
    deepStrictEqual(problems, [["ok"]], node.name);
    const { rows: [row] } = await run(node, database, CONTENT);
    strictEqual(row![0], row![1], `${node.name}: rows found with and without the index`);
    contents.push(row);
  }
  for (const content of contents) deepStrictEqual(content, contents[0]);
}
