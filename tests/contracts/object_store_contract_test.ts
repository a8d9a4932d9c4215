import { SystemClock } from "../../core/host/system_clock.ts";
import { SystemRandom } from "../../core/host/system_random.ts";
import { openStore } from "../../net/common/object_stores/open_store.ts";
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

const servers = {
  MinIO: isMinioMissing ? undefined : await Minio.start(),
  SeaweedFS: isSeaweedMissing ? undefined : await Seaweed.start(),
};
let count = 0;

for (const [product, server] of Object.entries(servers)) {
  addEventListener("unload", () => server?.[Symbol.dispose]());
  objectStoreContract(`S3Store on ${product}`, () => {
    const sources = { variable: (name: string) => server?.environment[name], readFile: () => undefined };
    const store = openStore(`${server?.url}/some where/${++count}`, deps, sources);
    return Promise.resolve({ store, close: () => Promise.resolve() });
  }, { ignore: server === undefined, keepsEmptyDirectories: server instanceof Seaweed });
}
