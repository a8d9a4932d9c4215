import { NodeError } from "../base/errors.ts";
import { FILE_MODE, makeDirectory } from "./deno_disk.ts";
import { endLeftExecutors } from "./executor/executor_file.ts";

const LOCK_FILE = "lock";

/**
 * Keeps every other process out of a data folder: two nodes on one log would destroy it. The operating system gives
 * the lock back when the process ends, however it ends, so a leftover file does no harm. Executors that a killed node left
 * behind are ended first.
 */
export class DataDirLock {
  readonly #file: Deno.FsFile;

  /** Use `take`. */
  constructor(file: Deno.FsFile) {
    this.#file = file;
  }

  /**
   * @param dataDirectory created with its parents when missing
   * @throws NodeError `internal` when another process holds the folder; the message names it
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
        `Cannot use the data folder ${dataDirectory}: ${
          holder === "" ? "another process" : `process ${holder}`
        } ` +
          "uses it; stop that process, or start this node with another folder",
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

  /** The file stays: removing it could take the lock away from a process that has just opened it. */
  release(): void {
    this.#file.close();
  }
}

/** What the system says often lacks the path. */
export function rejectedBySystem(dataDirectory: string, cause: Error): NodeError {
  const text =
    `Cannot use the data folder ${dataDirectory}: ${cause.message}. It must belong to the user who runs the node: ` +
    `start the node as that user, or give the folder away with chown -R USER ${dataDirectory}`;
  return new NodeError("internal", text, {}, { cause });
}
