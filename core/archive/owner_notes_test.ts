import { deepStrictEqual, notStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { watch } from "../../tests/support/call_script.ts";
import {
  ArchiveObjects,
  CLUSTER_ID,
  FORMER_ID,
  LATER_ID,
  OTHER_ID,
} from "../../tests/support/scripted_archive.ts";
import { ownerName } from "./names.ts";
import { acquireArchive, fingerprintOf, reacquireArchive, readOwner, takeOverArchive } from "./owners.ts";

const FAILED = { code: "archive_failed" };
const TAKEOVER = { reach: { index: 1, epoch: 2, hash: 3 }, writer: { nodeId: 4 } };
const acquire = (store: ArchiveObjects) => acquireArchive(store, undefined, CLUSTER_ID, 5);

Deno.test("readOwner() returns the highest note, and fails if that is unreadable", async () => {
  const store = new ArchiveObjects();
  store.setOwner(9, OTHER_ID);
  store.set("_walraft/owners/other");
  for (const change of [TAKEOVER, { ...TAKEOVER, reach: {} }, { ...TAKEOVER, writer: {} }]) {
    store.setOwner(10, CLUSTER_ID, change);
    const { number, takeover } = (await readOwner(store))!;
    deepStrictEqual([number, takeover], [10, change === TAKEOVER ? TAKEOVER : undefined]);
  }
  for (const change of [{ version: 2 }, { clusterId: 1 }, { timeMs: "1" }]) {
    store.setOwner(10, CLUSTER_ID, change);
    await rejects(readOwner(store), FAILED);
  }
  store.set(ownerName(10), new Uint8Array(3));
  await rejects(readOwner(store), FAILED);
});

Deno.test("acquireArchive() fails if it loses the race for the note, or if the store overwrites it", async () => {
  const store = new ArchiveObjects();
  store.script.before("put", () => store.setOwner(1, OTHER_ID));
  await rejects(acquire(store), { message: /is the archive of cluster c/ });
  store.setOwner(2);
  store.put = () => Promise.resolve(true);
  await rejects(acquire(store), { message: /overwrites existing objects/ });
});

Deno.test("acquireArchive() looks for another program's files among 100 directories and 100 objects", async () => {
  for (const prefix of ["a#/file", "shop/0/#"]) {
    for (const [count, outcome] of [[99, FAILED.code], [100, "done"]] as const) {
      const store = new ArchiveObjects();
      for (let at = 0; at < count; at++) store.set(prefix.replace("#", `${at}`));
      store.set("a+b/file.ltx");
      store.set("shop/1/file.ltx");
      strictEqual(await watch(acquire(store))(), outcome);
    }
  }
  const store = new ArchiveObjects();
  store.setHeaders("9:1-1");
  strictEqual((await acquire(store)).number, 1);
});

Deno.test("reacquireArchive() takes back only an archive of this cluster's line, and detects a race", async () => {
  for (
    const [owners, clusterHash, isTaken] of [
      [[], undefined, true],
      [[], 5, false],
      [[CLUSTER_ID, OTHER_ID], 5, true],
      [[FORMER_ID, OTHER_ID], 5, true],
      [[LATER_ID, OTHER_ID], undefined, false],
    ] as const
  ) {
    const store = new ArchiveObjects();
    store.setHeaders("9:1-1", clusterHash && { clusterHash });
    owners.forEach((id, at) => store.setOwner(at + 1, id));
    strictEqual(
      await watch(reacquireArchive(store, CLUSTER_ID, TAKEOVER, 5))(),
      isTaken ? "done" : FAILED.code,
    );
    const note = { version: 1, clusterId: CLUSTER_ID, timeMs: 5, ...TAKEOVER };
    deepStrictEqual(store.json(ownerName(owners.length + 1)), isTaken ? note : undefined);
  }
  for (const [clusterId, timeMs] of [[OTHER_ID, 5], [CLUSTER_ID, 6]] as const) {
    const store = new ArchiveObjects();
    store.script.before("put", () => store.setOwner(1, clusterId, { timeMs }));
    await rejects(reacquireArchive(store, CLUSTER_ID, TAKEOVER, 5), { message: /at the same time/ });
  }
});

Deno.test("takeOverArchive() writes one note, and is true only for the cluster that won it", async () => {
  const store = new ArchiveObjects();
  strictEqual(await fingerprintOf(store), undefined);
  store.setHeaders("9:1-1", { timeMs: 1 });
  const another = await fingerprintOf(store);
  store.setHeaders("9:1-1");
  const restored = (await fingerprintOf(store))!;
  notStrictEqual(restored, another);
  store.script.before("put", () => store.setOwner(1, OTHER_ID));
  for (let i = 0; i < 2; i++) strictEqual(await takeOverArchive(store, restored, CLUSTER_ID, 5), false);
  strictEqual(await takeOverArchive(store, restored, OTHER_ID, 5), true);
  strictEqual(await takeOverArchive(store, another!, OTHER_ID, 5), false);
  strictEqual(await takeOverArchive(store, (await fingerprintOf(store))!, OTHER_ID, 5), true);
  strictEqual((await readOwner(store))?.number, 1);
});
