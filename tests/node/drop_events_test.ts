import { deepStrictEqual } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";

Deno.test("a DROP TABLE outside an interactive transaction logs the rows that it changed in other tables", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE parent (id INTEGER PRIMARY KEY)");
  await cluster.execute("CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE)");
  for (const table of ["parent", "child"]) await cluster.execute(`INSERT INTO ${table} VALUES (1)`);
  await cluster.execute("DROP TABLE parent");
  deepStrictEqual(
    cluster.events.filter(({ name }) => name === "drop_changed_rows").map(({ facts }) => facts),
    [{ node: 1, database: "main", table: "parent", rows: 1 }],
  );
  await cluster.close();
});
