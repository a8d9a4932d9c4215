import { SystemClock } from "../../core/host/system_clock.ts";
import { SystemRandom } from "../../core/host/system_random.ts";
import { openStore } from "../../net/common/object_stores/open_store.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";
import { MemoryObjectStore } from "../support/memory_object_store.ts";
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

const minio = isMinioMissing ? undefined : await Minio.start();
addEventListener("unload", () => minio?.[Symbol.dispose]());
let count = 0;

objectStoreContract("S3Store on MinIO", () => {
  const sources = { variable: (name: string) => minio?.environment[name], readFile: () => undefined };
  const store = openStore(`${minio?.url}/some where/${++count}`, deps, sources);
  return Promise.resolve({ store, close: () => Promise.resolve() });
}, { ignore: isMinioMissing });
