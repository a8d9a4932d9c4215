import assert from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";

Deno.test("a cached value is readable until it expires or is deleted", () =>
  ClientCluster.with(3, "CREATE TABLE t (v)", async ({ db, cluster }) => {
    assert.equal(await db.cache.get("user:7"), undefined);
    const user = { id: 7n, photo: new Uint8Array([1, 2]) };
    await db.cache.set("user:7", user);
    assert.deepEqual(await db.cache.get("user:7"), user);
    await db.cache.set("user:8", 1, { ttlMs: 500 });
    await new Promise<void>((resolve) => void cluster.network.clock.after(1_000, resolve));
    assert.equal(await db.cache.get("user:8"), undefined);
    assert.equal(await db.cache.delete("user:*"), 2);
    assert.equal(await db.cache.get("user:7"), undefined);
  }));

Deno.test("reading a value periodically updates its last-used time", () =>
  ClientCluster.with(1, "CREATE TABLE t (v)", async ({ db, cluster }) => {
    const usedMs = async () =>
      (await db.first<{ used_ms: number }>("SELECT used_ms FROM sqlite_walraft_cache WHERE key = 'a'"))!
        .used_ms;
    await db.cache.set("a", 1);
    const setMs = await usedMs();
    for (let i = 0; i < 10; i++) await db.cache.get("a");
    assert.equal(await usedMs(), setMs);
    await new Promise<void>((resolve) => void cluster.network.clock.after(70_000, resolve));
    await db.cache.get("a");
    while (await usedMs() === setMs) {
      await new Promise<void>((resolve) => void cluster.network.clock.after(10, resolve));
    }
  }));
