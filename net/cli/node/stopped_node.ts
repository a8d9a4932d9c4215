/** The data of a node that is not running: no other process can open it meanwhile. */
import { existsSync } from "node:fs";
import { NodeError } from "../../../core/base/errors.ts";
import type { Disk } from "../../../core/base/ports.ts";
import { DataDirLock } from "../../../core/host/data_dir_lock.ts";
import { DenoDisk } from "../../../core/host/deno_disk.ts";

/** @param what is done with it, for messages */
export async function withDataOf<T>(
  what: string,
  directory: string,
  action: (disk: Disk) => Promise<T>,
): Promise<T> {
  // To lock a folder would create it.
  if (!existsSync(directory)) {
    throw new NodeError("not_found", `Cannot ${what} ${directory}: there is no such folder`);
  }
  const lock = DataDirLock.take(directory);
  try {
    return await action(new DenoDisk(directory));
  } finally {
    lock.release();
  }
}
