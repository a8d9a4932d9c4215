/**
 * The `executors` file in the data directory holds two 32-bit numbers per executor: the ID of the job to
 * cancel, and the process ID. An executor cannot read messages while it runs SQL, but it can poll this file.
 * Each executor holds a shared lock on the file for its whole lifetime. A serving process has a record too, whose
 * first number is its notice (`core/node/view_lending/view_messages.ts`).
 */
import { NodeError } from "../../base/errors.ts";
import { FILE_MODE } from "../deno_disk.ts";

const FILE = "executors";
const NUMBER_BYTES = 4;
const RECORD_BYTES = 2 * NUMBER_BYTES;

/** The node's handle on the `executors` file. */
export class ExecutorFile {
  readonly #file: Deno.FsFile;
  /** Maps each record in use to its process ID, which is 0 until the process starts. */
  readonly #taken = new Map<number, number>();
  readonly recordCount: number;

  /**
   * Allocates all records now, so that a full disk cannot prevent an executor from starting.
   * @param dataDirectory must be locked. All executors from the node's previous run must have exited.
   */
  constructor(dataDirectory: string, recordCount: number) {
    this.recordCount = recordCount;
    this.#file = Deno.openSync(`${dataDirectory}/${FILE}`, { write: true, create: true, mode: FILE_MODE });
    // Clear the whole file, even if a previous run left it longer than needed. The old process IDs may belong
    // to other programs by now.
    this.#file.writeSync(new Uint8Array(Math.max(recordCount * RECORD_BYTES, this.#file.statSync().size)));
    // Sync the file so that it is still non-empty after a power failure. At startup, a non-empty file shows
    // that a version newer than 0.1 has used the directory.
    this.#file.syncDataSync();
  }

  /** @returns the index of a free record, or undefined if all are in use */
  take(): number | undefined {
    for (let record = 0; record < this.recordCount; record++) {
      if (this.#taken.has(record)) continue;
      this.setWord(record, 0);
      this.#taken.set(record, 0);
      return record;
    }
    return undefined;
  }

  /** Sets the number that the process polls. */
  setWord(record: number, word: number): void {
    this.#write(record * RECORD_BYTES, word);
  }

  /** Records the process ID. This must happen before the process receives any work. */
  started(record: number, processId: number): void {
    this.#write(record * RECORD_BYTES + NUMBER_BYTES, processId);
    if (processId !== 0) this.#taken.set(record, processId);
  }

  get processIds(): number[] {
    return [...this.#taken.values()].filter((id) => id !== 0);
  }

  ended(record: number): void {
    this.#taken.delete(record);
    try {
      this.started(record, 0);
    } catch {
      // A full copy-on-write file system rejects even this write. The next process overwrites the record.
    }
  }

  #write(offset: number, value: number): void {
    this.#file.seekSync(offset, Deno.SeekMode.Start);
    this.#file.writeSync(new Uint8Array(Uint32Array.of(value).buffer));
  }
}

/** Interval at which a running statement polls for cancellation. One poll takes 5 µs. */
const LOOK_MS = 2;

/** An executor's handle on its record in the `executors` file. */
export class StopWord {
  readonly #file: Deno.FsFile;
  readonly #offset: number;
  readonly #nodeProcessId: number;
  readonly #value = new Uint32Array(1);
  readonly #bytes = new Uint8Array(this.#value.buffer);
  #lookedMs = 0;

  constructor(dataDirectory: string, record: number, nodeProcessId: number) {
    this.#nodeProcessId = nodeProcessId;
    this.#file = Deno.openSync(`${dataDirectory}/${FILE}`);
    this.#file.lockSync(false);
    this.#offset = record * RECORD_BYTES;
  }

  /** Whether the parent node has exited. If it has, another node may take over the data directory. */
  get isLeft(): boolean {
    return Deno.ppid !== this.#nodeProcessId;
  }

  /**
   * Returns the ID of the job to cancel as of the last poll, or 0 for none. Exits the process if it is
   * orphaned.
   */
  readonly look = (nowMs: number): number => {
    if (nowMs - this.#lookedMs >= LOOK_MS) {
      this.#lookedMs = nowMs;
      if (this.isLeft) Deno.exit(1);
      this.read();
    }
    return this.#value[0] as number;
  };

  /** Returns the number as it is now. */
  readonly read = (): number => {
    this.#file.seekSync(this.#offset, Deno.SeekMode.Start);
    this.#file.readSync(this.#bytes);
    return this.#value[0] as number;
  };
}

const ENDING_MS_MAX = 5_000;
const PAUSE_MS = 5;

/**
 * Kills executors that outlived a previous node process. Such an orphan may still be running a long operation
 * or copying pages into a `.db` file. The directory is therefore unsafe to use until all orphans have exited.
 */
export function endLeftExecutors(dataDirectory: string): void {
  const path = `${dataDirectory}/${FILE}`;
  using file = Deno.openSync(path, { read: true, write: true, create: true, mode: FILE_MODE });
  const untilMs = performance.now() + ENDING_MS_MAX;
  while (!file.tryLockSync(true)) {
    const numbers = new Uint32Array(Deno.readFileSync(path).buffer);
    const processIds = numbers.filter((id, at) => at % 2 === 1 && id !== 0);
    if (performance.now() > untilMs) {
      throw new NodeError(
        "internal",
        `Cannot use the data directory ${dataDirectory}: an executor of the previous node does not exit ` +
          `(process IDs: ${processIds.join(", ")}); kill it, then try again`,
      );
    }
    processIds.forEach(kill);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(NUMBER_BYTES)), 0, 0, PAUSE_MS);
  }
}

function kill(processId: number): void {
  try {
    Deno.kill(processId, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}
