import assert from "node:assert/strict";
import { LIMITS } from "../../core/base/limits.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { SystemRandom } from "../../core/host/system_random.ts";
import { openStore } from "../../net/common/object_stores/open_store.ts";
import type { OpenStore } from "../../net/common/object_stores/store_deps.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";
import { MemoryObjectStore } from "../support/memory_object_store.ts";
import { isSeaweedMissing, Seaweed } from "../support/seaweed.ts";
import { objectStoreContract } from "./object_store_contract.ts";

objectStoreContract("MemoryObjectStore", () => {
  return Promise.resolve({ store: new MemoryObjectStore(), close: () => Promise.resolve() });
});

const deps = { clock: new SystemClock(), random: new SystemRandom() };

objectStoreContract("FolderStore", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft_archive_" });
  const close = () => Deno.remove(directory, { recursive: true });
  return { store: openStore(`file://${directory}/archive`, deps), close };
});

/** @param open returns another process's connection to the same store */
async function checkUnfinishedWrites(open: () => OpenStore): Promise<void> {
  const beginWrite = async (number: number) => {
    const store = open();
    const [paused, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    async function* chunks(): AsyncGenerator<Uint8Array> {
      for (let count = 0; count < 3; count++) yield new Uint8Array(LIMITS.archivePieceBytesMax);
      paused.resolve();
      await resumed.promise;
    }
    const name = `shop/0009/0000000000000001-000000000000000${number}.ltx`;
    const isStored = store.put(name, chunks(), 0).catch(() => false);
    await paused.promise;
    const finish = (): Promise<boolean> => {
      resumed.resolve();
      return isStored;
    };
    return { store, finish };
  };
  const [own, other] = [await beginWrite(1), await beginWrite(2)];
  await own.store.removeUnfinished();
  assert.deepEqual([await own.finish(), await other.finish()], [true, false]);

  const stopped = await beginWrite(3);
  await stopped.store.abortWrites();
  assert.equal(await stopped.finish(), false);
}

Deno.test("DirectoryStore discards the unfinished writes of other processes, and its own at a stop", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft_archive_" });
  await checkUnfinishedWrites(() => openStore(directory, deps))
    .finally(() => Deno.remove(directory, { recursive: true }));
});

const servers = {
  MinIO: isMinioMissing ? undefined : await Minio.start(),
  SeaweedFS: isSeaweedMissing ? undefined : await Seaweed.start(),
};
let count = 0;

for (const [product, server] of Object.entries(servers)) {
  addEventListener("unload", () => server?.[Symbol.dispose]());
  const sources = { variable: (name: string) => server?.environment[name], readFile: () => undefined };
  Deno.test({
    name: `S3Store on ${product} discards the unfinished uploads of other processes, and its own at a stop`,
    ignore: server === undefined,
    fn: () => checkUnfinishedWrites(() => openStore(`${server?.url}/un finished`, deps, sources)),
  });
  objectStoreContract(`S3Store on ${product}`, () => {
    const store = openStore(`${server?.url}/some where/${++count}`, deps, sources);
    return Promise.resolve({ store, close: () => Promise.resolve() });
  }, { ignore: server === undefined, keepsEmptyDirectories: server instanceof Seaweed });
}
