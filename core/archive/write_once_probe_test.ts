import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { MemoryObjectStore, RacingStore } from "../../tests/support/memory_object_store.ts";
import { CLUSTER_ID } from "../../tests/support/scripted_archive.ts";
import type { PutOptions } from "./object_store.ts";
import { acquireArchive } from "./owners.ts";
import { isWriteOnce } from "./write_once_probe.ts";

/** Returns a store whose writes have the given effect and response. */
function storeThat(overwrites: boolean, responds: (isNew: boolean) => boolean): MemoryObjectStore {
  const store = new MemoryObjectStore();
  store.put = (name, chunks, writtenMs) => {
    const isNew = !store.objects.has(name);
    if (isNew || overwrites) store.objects.set(name, { bytes: [...chunks as Uint8Array[]][0]!, writtenMs });
    return Promise.resolve(responds(isNew));
  };
  return store;
}

Deno.test("isWriteOnce() rejects a store that races, or that admits or conceals a second write", async () => {
  for (
    const [store, expected] of [
      [new MemoryObjectStore(), true],
      // The winner's response was lost, and its retry found the object.
      [storeThat(false, () => false), true],
      [new RacingStore(), false],
      [storeThat(true, () => true), false],
      [storeThat(true, (isNew) => isNew), false],
      [storeThat(false, () => true), false],
    ] as const
  ) {
    deepStrictEqual([await isWriteOnce(store, ["one", "two"], 0), store.objects.size], [expected, 0]);
  }
});

Deno.test("acquireArchive() writes nothing to a store that races", async () => {
  const store = new RacingStore();
  await rejects(acquireArchive(store, undefined, CLUSTER_ID, 5), { message: /atomic conditional writes/ });
  strictEqual(store.objects.size, 0);
});

Deno.test("isWriteOnce() probes all names concurrently, and repeats a race that was throttled entirely", async () => {
  for (const [store, expected] of [[new MemoryObjectStore(), true], [new RacingStore(), false]] as const) {
    const put = store.put.bind(store);
    const raced = new Set<string>();
    store.put = (name, chunks, timeMs, options?: PutOptions) => {
      if (!options?.isRace) return put(name, chunks, timeMs);
      raced.add(name);
      return Promise.resolve(false);
    };
    const result = isWriteOnce(store, ["one", "two"], 0);
    deepStrictEqual([raced.size, await result], [2, expected]);
  }
});
