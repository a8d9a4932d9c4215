import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../tests/support/node_cluster.ts";
import { HOUR_MS } from "../base/tables/key_age.ts";
import type { Database } from "../../net/client/mod.ts";

async function isInBackup(db: Database, text: string): Promise<boolean> {
  return new TextDecoder("latin1").decode(await new Response(db.backup()).bytes()).includes(text);
}

Deno.test("an idle database loses the values in its responses after 26 hours, but keeps its keys", async () => {
  const cluster = await NodeCluster.start(1);
  const { db, client } = new ClientCluster(cluster);
  const { clock } = cluster.network;
  const add = (name: string) =>
    cluster.finish(
      db.execute("INSERT INTO t VALUES (? || '-marker') RETURNING *", [name], { idempotencyKey: name }),
    );
  const kept = () =>
    cluster.finish(Promise.all(["ann", "bob"].map((name) => isInBackup(db, `${name}-marker`))));
  const pass = async (hours: number) => {
    clock.stepWall(hours * HOUR_MS);
    await cluster.advance(90_000, 250);
  };
  await cluster.finish(db.execute("CREATE TABLE t (name)"));
  await add("ann");
  await pass(10);
  await add("bob");
  const remove = () => cluster.finish(db.execute("DELETE FROM t", [], { idempotencyKey: "delete" }));
  await remove();
  await cluster.finish(db.branch("paused"));
  await cluster.finish(client.setQuota("main", { sizeBytes: 4_096 }));

  await pass(15);
  deepStrictEqual([await kept(), (await add("ann")).rows], [[true, true], [{ name: "ann-marker" }]]);
  await pass(2);
  deepStrictEqual(await kept(), [false, true]);
  await rejects(add("ann"), { code: "response_not_stored" });
  await pass(10);
  deepStrictEqual(await kept(), [false, false]);
  strictEqual((await remove()).changes, 2);
  ok(await cluster.finish(isInBackup(client.database("paused"), "ann-marker")));

  const index = cluster.node(1).changeIndex("main");
  await pass(100);
  strictEqual(cluster.node(1).changeIndex("main"), index);
  await cluster.close();
});
