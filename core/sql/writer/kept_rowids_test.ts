import { deepStrictEqual, rejects } from "node:assert/strict";
import { NodeCluster, type NodeTuning } from "../../../tests/support/node_cluster.ts";

const KIB = 1024;
const SETUP = [
  `CREATE TABLE "no ""key""" (name, padding)`,
  `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 900)
    INSERT INTO "no ""key""" SELECT 'name' || i, zeroblob(1000) FROM n`,
  `CREATE VIRTUAL TABLE search USING fts5(name, content='no "key"')`,
  `DELETE FROM "no ""key""" WHERE rowid % 3 = 1`,
  "INSERT INTO search(search) VALUES ('rebuild')",
];
const STATE = `SELECT (SELECT name FROM search('name5')), (SELECT sum(rowid) FROM "no ""key"""),
  (SELECT count(*) FROM sqlite_schema WHERE type = 'index'), (SELECT * FROM pragma_integrity_check)`;

async function withRows(tuning: NodeTuning, work: (cluster: NodeCluster) => Promise<unknown>): Promise<void> {
  const cluster = await NodeCluster.start(2, tuning);
  for (const sql of SETUP) await cluster.execute(sql);
  await work(cluster);
  deepStrictEqual(await cluster.rows(2, STATE), [["name5", 270_600, 0, "ok"]]);
  await cluster.execute(`INSERT INTO "no ""key""" VALUES (1, 2)`);
  await cluster.close();
}

Deno.test("VACUUM keeps the rowids of a table without a key, and leaves no index", () =>
  withRows({}, (cluster) => cluster.execute("VACUUM")));

Deno.test("VACUUM keeps rowids when it spills to disk", () =>
  withRows({ limits: { spillAfterBytes: 64 * KIB } }, (cluster) => cluster.execute("VACUUM")));

Deno.test("a failed VACUUM leaves no index", () =>
  withRows({}, async (cluster) => {
    await rejects(cluster.execute("VACUUM INTO 'file'"), { code: "statement_refused" });
  }));
