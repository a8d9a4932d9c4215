/** Tests that every session on every node sees a schema change. */
import { deepStrictEqual } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";

/** This query does not compile under the old schema. */
const BOTH = "SELECT * FROM t WHERE id = 1 UNION ALL SELECT * FROM wide WHERE id = 1";
const ROWS = [[1, "t", 7], [1, "wide", 8]];

Deno.test("every node compiles against the current schema, both in executors and inline", async () => {
  const cluster = await NodeCluster.start(3);
  const write = (id: number, sql: string) => cluster.finish(cluster.write(id, sql));
  await write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, name)");
  await write(1, "CREATE TABLE wide (id INTEGER PRIMARY KEY, name, more)");
  await write(1, "INSERT INTO t VALUES (1, 't')");
  await write(1, "INSERT INTO wide VALUES (1, 'wide', 8)");
  // Make the main thread load the old schema, too.
  for (const { id } of cluster.members) {
    await cluster.untilInline(id, "reads", () => cluster.rows(id, "SELECT * FROM t WHERE id = 1"));
  }

  await cluster.finish(cluster.node(1).transferLeadership(2, 5_000));
  await write(2, "ALTER TABLE t ADD COLUMN more DEFAULT 7");

  for (const { id } of cluster.members) {
    await cluster.untilInline(id, "reads", async () => deepStrictEqual(await cluster.rows(id, BOTH), ROWS));
  }

  // Node 1 wrote before the schema change and now writes again.
  await cluster.finish(cluster.node(2).transferLeadership(1, 5_000));
  await write(1, `INSERT INTO wide SELECT id + 1, name, more FROM (${BOTH}) LIMIT 1`);
  const transaction = await cluster.finish(
    cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 }),
  );
  const options = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
  const { bytes } = await cluster.finish(transaction.run({ sql: BOTH, parameters: [] }, options));
  deepStrictEqual(JSON.parse(`{${new TextDecoder().decode(bytes)}}`).rows, ROWS);
  await cluster.finish(transaction.commit(5_000));
  await cluster.close();
});
