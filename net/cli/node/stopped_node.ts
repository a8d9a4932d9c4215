/** Opens and locks the data directory of a stopped node. */
import { existsSync } from "node:fs";
import { NodeError } from "../../../core/base/errors.ts";
import type { Disk } from "../../../core/base/ports.ts";
import { DataDirLock } from "../../../core/host/data_dir_lock.ts";
import { DenoDisk } from "../../../core/host/deno_disk.ts";

/** @param what the verb for error messages, such as "verify" */
export async function withDataOf<T>(
  what: string,
  directory: string,
  action: (disk: Disk) => Promise<T>,
): Promise<T> {
  // Check for the directory first, because taking the lock would create a missing directory.
  if (!existsSync(directory)) {
    throw new NodeError("not_found", `Cannot ${what} ${directory}: the directory does not exist`);
  }
  const lock = takeLock(directory);
  try {
    return await action(new DenoDisk(directory));
  } finally {
    lock.release();
  }
}

/**
 * Locks the data directory. The usual lock error advises starting the node elsewhere. This function removes
 * that advice, because it applies only to `serve`.
 */
function takeLock(directory: string): DataDirLock {
  try {
    return DataDirLock.take(directory);
  } catch (error) {
    if (error instanceof Error) error.message = error.message.replace(/, or start this node .*/, " first");
    throw error;
  }
}
