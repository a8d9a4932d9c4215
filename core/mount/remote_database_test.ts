import { deepStrictEqual, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { MemoryMounts } from "../../tests/support/memory_mounts.ts";
import { PAGE_BYTES } from "../../tests/support/mounted_pager.ts";

function filled(pageCount: number, byte: number) {
  const pageNumbers = Array.from({ length: pageCount }, (_, i) => i + 1);
  return {
    pageSize: PAGE_BYTES,
    pageCount,
    pageNumbers,
    read: (_: number, into: Uint8Array) => into.fill(byte),
  };
}

const pageOf = (byte: number) => new Uint8Array(PAGE_BYTES).fill(byte);

Deno.test("RemoteDatabase: commits once, in parts, whether the request or the response is lost", async () => {
  const cluster = new MemoryMounts();
  const { remote } = await cluster.open(4_096);
  await remote.commit(filled(3, 9));
  deepStrictEqual(cluster.calls, ["acquire", "fence", "commit", "committed"]);
  for (const [byte, call] of (["commit", "committed"] as const).entries()) {
    cluster.fail(call, "commit_unknown", 10);
    cluster.fail("fence", "no_leader", 3);
    await cluster.finish(remote.commit(filled(2_048, byte)));
    strictEqual(cluster.version, byte + 2);
    ok(await remote.hasPage(1, pageOf(byte)) && await remote.hasPage(2_048, pageOf(byte)));
  }
  await cluster.finish(remote.commit(filled(1, 1)));
  await cluster.finish(remote.commit({ ...filled(1, 1), pageCount: 2_048 }));
  ok(await remote.hasPage(2_048, pageOf(0)), "a truncated page left the cache");
});

Deno.test("RemoteDatabase: a commit fails only after a fence, and an unknown outcome ends the lease", async () => {
  const cluster = new MemoryMounts();
  const { remote } = await cluster.open();
  for (const [code, times] of [["database_full", 1], ["disk_full", 1], ["queue_full", Infinity]] as const) {
    cluster.fail("commit", code, times);
    await rejects(cluster.finish(remote.commit(filled(1, 1)), 1_000), { code });
    strictEqual(cluster.calls.findLast((call) => call !== "renew"), "fence");
    remote.lease.check();
  }
  cluster.fail("fence", "timeout", Infinity);
  await rejects(cluster.finish(remote.commit(filled(1, 1)), 1_000), /outcome of a commit to app is unknown/);
  throws(() => remote.lease.check(), /unknown/);
});

Deno.test("RemoteDatabase: sends nothing more once the lease has ended", async () => {
  const cluster = new MemoryMounts();
  const { remote } = await cluster.open();
  cluster.hooks.commit = () => cluster.clock.stall(8_000);
  await rejects(remote.commit(filled(2_048, 1)), /not renewed/);
  await rejects(remote.commit(filled(1, 1)), /not renewed/);
  deepStrictEqual(cluster.calls, ["acquire", "fence", "commit"]);
});

Deno.test("RemoteDatabase: fetches one page for a point read, and reads ahead in both directions", async () => {
  const cluster = new MemoryMounts();
  cluster.file = new Uint8Array(4_000 * PAGE_BYTES);
  const { remote } = await cluster.open(4_096);
  await Promise.all([remote.fetch(3_000), remote.fetch(3_000)]);
  strictEqual(remote.cached(3_001), undefined);
  for (let i = 0; i < 8_000; i++) await remote.fetch(i % 4_000 + 1);
  strictEqual(cluster.count("read"), 15);
  const reversed = await cluster.open(4_096);
  for (let page = 4_001; page > 0; page--) await reversed.remote.fetch(page);
  strictEqual(cluster.count("read"), 15 + 13);

  const other = await cluster.open();
  cluster.fail("read", "mount_lost");
  await rejects(other.remote.fetch(1));
  throws(() => other.remote.lease.check(), { code: "mount_lost" });
});

Deno.test("RemoteDatabase: never takes another writer's change for its own commit", async () => {
  for (const [sent, stored, version] of [[2_000, 2_000, 1], [1, 2, 1], [1, 1, -1]] as const) {
    const cluster = new MemoryMounts();
    const { remote } = await cluster.open();
    Object.assign(cluster, { version, file: new Uint8Array(stored * PAGE_BYTES) });
    cluster.fail("commit", "transaction_conflict");
    await rejects(remote.commit(filled(sent, 1)), /Another writer changed app/);
  }
});
