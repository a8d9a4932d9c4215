import { rejects } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";

const REQUEST = { database: "main", timeoutMs: 1_000, format: "json", rowShape: "arrays" } as const;

Deno.test("an open connection cannot read or commit pages after its signed token expires", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const node = openAccess(cluster.node(1), clock, "first").nodeFor({
    id: undefined,
    role: "client",
    grants: [{ database: "main", right: "schema" }],
    expiresMs: clock.wallMs() + 1_000,
  });
  const read = async () => await node.query({ ...REQUEST, sql: "SELECT 1", parameters: [], level: "stale" });
  await cluster.finish(read());
  const mount = await cluster.finish(
    node.openPageWriter("main", { holder: "a program", holdMs: 60_000, timeoutMs: 1_000 }),
  );
  await cluster.advance(1_000);
  await rejects(cluster.finish(read()), { code: "unauthorized" });
  await rejects(async () => await mount.commit(mount.index, [], 1_000), { code: "unauthorized" });
  mount.close();
  await cluster.close();
});

Deno.test("a batch needs write permission even if it is empty or also calls a procedure", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const node = openAccess(cluster.node(1), cluster.network.clock, "first").nodeFor({
    id: undefined,
    role: "client",
    grants: [{ database: "main", right: "read" }, { database: "main", right: "call" }],
  });
  for (const texts of [[], ["CALL shop.order()", "INSERT INTO t VALUES (1)"]]) {
    const statements = texts.map((sql) => ({ sql, parameters: [] }));
    await rejects(cluster.finish(node.write({ ...REQUEST, kind: "batch", statements })), {
      code: "forbidden",
      message: /write permission/,
    });
  }
  await cluster.close();
});
