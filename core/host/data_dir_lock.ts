import { NodeError } from "../base/errors.ts";
import { FILE_MODE, makeDirectory } from "./deno_disk.ts";
import { endLeftExecutors } from "./executor/executor_file.ts";

const LOCK_FILE = "lock";

/**
 * An exclusive lock on a data directory. It prevents two nodes from sharing a Raft log and corrupting it. The
 * OS releases the lock whenever the process exits, so a leftover lock file is harmless. Taking the lock also
 * kills any orphaned executors.
 */
export class DataDirLock {
  readonly #file: Deno.FsFile;

  /** Call `take` instead of using this constructor directly. */
  constructor(file: Deno.FsFile) {
    this.#file = file;
  }

  /**
   * @param dataDirectory the directory to lock; it is created, along with any parents, if it does not exist
   * @throws NodeError `internal` if another process holds the lock; the message includes that process's ID
   */
  static take(dataDirectory: string): DataDirLock {
    try {
      return DataDirLock.#take(dataDirectory);
    } catch (error) {
      throw error instanceof Deno.errors.PermissionDenied ? rejectedBySystem(dataDirectory, error) : error;
    }
  }

  static #take(dataDirectory: string): DataDirLock {
    makeDirectory(dataDirectory);
    const path = `${dataDirectory}/${LOCK_FILE}`;
    const file = Deno.openSync(path, { read: true, write: true, create: true, mode: FILE_MODE });
    if (!file.tryLockSync(true)) {
      file.close();
      const holder = Deno.readTextFileSync(path).trim();
      throw new NodeError(
        "internal",
        `Cannot use the data directory ${dataDirectory}: ${
          holder === "" ? "another process" : `process ${holder}`
        } ` +
          "uses it; stop that process, or start this node with another directory",
      );
    }
    endLeftExecutors(dataDirectory);
    file.truncateSync(0);
    file.writeSync(new TextEncoder().encode(`${Deno.pid}\n`));
    return new DataDirLock(file);
  }

  /** Whether a process holds the lock. */
  static isTaken(dataDirectory: string): boolean {
    using file = Deno.openSync(`${dataDirectory}/${LOCK_FILE}`);
    return !file.tryLockSync(false);
  }

  /**
   * Releases the lock but keeps the lock file. Deleting the file would allow two lock holders: one process
   * could lock the deleted file while another locks a new file.
   */
  release(): void {
    this.#file.close();
  }
}

/** Wraps a permission error, because the OS message often omits the path. */
export function rejectedBySystem(dataDirectory: string, cause: Error): NodeError {
  const text =
    `Cannot use the data directory ${dataDirectory}: ${cause.message}. It must belong to the user who runs the node: ` +
    `start the node as its owner, or change the owner with chown -R USER ${dataDirectory}`;
  return new NodeError("internal", text, {}, { cause });
}
