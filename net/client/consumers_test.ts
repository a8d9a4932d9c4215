import assert from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";

Deno.test("db.consumers creates, acknowledges, lists and deletes consumers", () =>
  ClientCluster.with(1, "CREATE TABLE t (v)", async ({ db }) => {
    const created = await db.consumers.create("search");
    const { index } = await db.execute("INSERT INTO t VALUES (1)");
    const [behind] = await db.consumers.list();
    assert.deepEqual([behind!.name, behind!.position, behind!.expired], ["search", created.position, false]);
    assert.ok(behind!.lagBytes >= 4_096);
    const { position, lagBytes, lagMs } = await db.consumers.acknowledge("search", index);
    assert.deepEqual([position, lagBytes, lagMs], [index, 0, 0]);
    await assert.rejects(db.consumers.create("two words"), { code: "bad_request" });
    await assert.rejects(db.consumers.delete(".."), { code: "invalid_argument" });
    await assert.rejects(db.consumers.acknowledge("search", NaN), { code: "invalid_argument" });
    assert.deepEqual(
      [await db.consumers.delete("search"), await db.consumers.delete("search")],
      [true, false],
    );
    assert.deepEqual(await db.consumers.list(), []);
  }));
