import { deepEqual } from "node:assert/strict";
import { appFixture, bodyText, request } from "../../../tests/support/http_fixture.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";

Deno.test("a SQL error reports its character offset in queries, writes and batches", async () => {
  const cluster = await NodeCluster.start(2);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (name TEXT)"));
  const { clock } = cluster.network;
  // The second node forwards writes to the leader.
  for (const id of [1, 2]) {
    const fixture = appFixture({ access: openAccess(cluster.node(id), clock) });
    const errorOf = async (call: string, body: object) => {
      const target = `/v1/databases/main/${call}`;
      const response = fixture.app(request({ target, body: JSON.stringify(body) }));
      const { error } = JSON.parse(await bodyText(await cluster.finish(response)));
      return [error.code, error.statement_index, error.offset];
    };
    deepEqual(await errorOf("query", { sql: "SELECT '€🙂', FROM t" }), ["sql_error", undefined, 14]);
    deepEqual(await errorOf("execute", { sql: "INSERT INTO tt VALUES ('€')" }), ["sql_error", undefined, 12]);
    const statements = ["DELETE FROM t", "-- ü\nDELETE FROM t WHER 1"];
    deepEqual(await errorOf("batch", { statements }), ["sql_error", 1, 19]);
    const constraint = { sql: "INSERT INTO t VALUES (abs(-9223372036854775808))" };
    deepEqual(await errorOf("execute", constraint), ["sql_error", undefined, undefined]);
  }
  await cluster.close();
});
