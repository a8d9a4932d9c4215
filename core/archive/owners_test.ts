import { deepStrictEqual, match, notStrictEqual, strictEqual } from "node:assert/strict";
import { ArchivedStates } from "../../tests/support/archived_states.ts";
import { MemoryObjectStore } from "../../tests/support/memory_object_store.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { drawSuccessorId } from "../base/history/cluster_lineage.ts";
import { acquireArchive, fingerprintOf, readOwner, takeOverArchive } from "./owners.ts";

const [OLD, NEW, THIRD] = ["f", "5", "a"].map((digit) => digit.repeat(32)) as [string, string, string];

/** @returns why the cluster is rejected; undefined if it is not */
async function claim(
  store: MemoryObjectStore,
  clusterId: string,
  timeMs: number,
): Promise<string | undefined> {
  return await acquireArchive(store, await readOwner(store), clusterId, timeMs).then(
    () => undefined,
    (error) => error.message,
  );
}

async function archiveOf(clusterId: string): Promise<MemoryObjectStore> {
  const store = new MemoryObjectStore();
  strictEqual(await claim(store, clusterId, 1), undefined);
  return store;
}

/** Returns the reason why the cluster is rejected, and asserts that it did not try to write. */
async function rejection(store: MemoryObjectStore, clusterId: string): Promise<string> {
  store.requests.length = 0;
  const reason = await claim(store, clusterId, 2);
  deepStrictEqual(store.requests.filter((request) => /^(put|remove)/.test(request)), []);
  return reason ?? "not rejected";
}

Deno.test("acquireArchive() rejects a new cluster before a takeover and the former owner after it", async () => {
  const store = await archiveOf(OLD);
  match(
    await rejection(store, NEW),
    /^memory is the archive of cluster f{32}; .*walraft restore --all memory/,
  );
  strictEqual(await takeOverArchive(store, (await fingerprintOf(store))!, NEW, 3), true);
  strictEqual(await claim(store, NEW, 4), undefined);
  match(await rejection(store, OLD), /cluster 5{32}/);
});

Deno.test("acquireArchive() rejects a Litestream archive until it is taken over, but accepts unrelated objects", async () => {
  const store = new MemoryObjectStore();
  await new ArchivedStates(store, "shop.db").change(new SeededRandom(1), 1_000, 0);
  match(await rejection(store, NEW), /another program, such as Litestream/);
  strictEqual(await takeOverArchive(store, (await fingerprintOf(store))!, NEW, 3), true);
  strictEqual(await claim(store, NEW, 4), undefined);
  const other = new MemoryObjectStore();
  await other.put("photos/cat.jpg", [], 0);
  strictEqual(await claim(other, NEW, 4), undefined);
});

Deno.test("takeOverArchive() accepts only the restored archive, and only if its owner has not changed", async () => {
  const [source, other] = [await archiveOf(OLD), await archiveOf(THIRD)];
  const fingerprint = (await fingerprintOf(source))!;
  strictEqual(await takeOverArchive(other, fingerprint, NEW, 3), false);
  strictEqual(other.objects.size, 1);
  const both = await Promise.all([NEW, THIRD].map((id) => takeOverArchive(source, fingerprint, id, 3)));
  deepStrictEqual(both, [true, false]);
  strictEqual(await takeOverArchive(source, fingerprint, THIRD, 4), false);
  strictEqual(
    await takeOverArchive(source, fingerprint, NEW, 4),
    true,
    "a retry after a lost response succeeds",
  );
  strictEqual(source.objects.size, 2);
});

Deno.test("acquireArchive() accepts a recovered cluster and then rejects the original and other recovered copies", async () => {
  const random = new SeededRandom(1);
  const store = await archiveOf(OLD);
  const [recovered, sibling] = [drawSuccessorId(OLD, random), drawSuccessorId(OLD, random)];
  notStrictEqual(recovered, sibling);
  strictEqual(await claim(store, recovered, 2), undefined);
  for (const id of [OLD, sibling]) match(await rejection(store, id), /is the archive of cluster/);
  const twiceMore = drawSuccessorId(drawSuccessorId(recovered, random), random);
  strictEqual(await claim(store, twiceMore, 3), undefined);
});
