/** Reads the cluster's copy of a mount with `--files`, without the mount's own code. */
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { script } from "./connections.ts";
import type { MountProcess } from "./mount_process.ts";

/** Returns a new directory with the top-level files whose names contain the text. */
export async function storedFiles({ cluster, database }: MountProcess, text: string) {
  const directory = Deno.makeTempDirSync({ dir: cluster.directory });
  const response = await fetch(`${cluster.nodes[0]!.url}/v1/databases/${database}/backup`);
  Deno.writeFileSync(`${directory}/files`, await response.bytes());
  using stored = new DatabaseSync(`${directory}/files`);
  const files = stored.prepare("SELECT CAST(path AS TEXT) AS path, inode, size FROM files").all();
  const chunksOf = stored.prepare("SELECT key % (1 << 28) AS number, data FROM chunks WHERE key >> 28 = ?");
  for (const { path, inode, size } of files.filter(({ path }) => `${path}`.includes(text))) {
    const bytes = Buffer.alloc(size as number);
    for (const { number, data } of chunksOf.all(inode!)) {
      bytes.set(data as Uint8Array, number as number * 32_768);
    }
    Deno.writeFileSync(`${directory}/${path}`, bytes);
  }
  return directory;
}

/** Ends a faulty mount's fault. The change makes it try again immediately. */
export async function resume(mount: MountProcess) {
  mount.fault = "";
  await script(mount.directory, "chmod u+r *.db; sync .");
}
