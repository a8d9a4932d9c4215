/**
 * `executors` in the data folder: two numbers of 32 bits for each executor, the job that must stop and its process id. A
 * process that runs SQL reads no messages, but it can look into a file. Each executor has a shared lock on the file as long as
 * it lives.
 */
import { NodeError } from "../../base/errors.ts";
import { FILE_MODE } from "../deno_disk.ts";

const FILE = "executors";
const NUMBER_BYTES = 4;
const RECORD_BYTES = 2 * NUMBER_BYTES;

/** The side of the node. */
export class ExecutorFile {
  readonly #file: Deno.FsFile;
  readonly #taken = new Set<number>();
  readonly recordCount: number;

  /**
   * Allocates all records now, so that a full disk cannot prevent an executor from starting.
   *
   * @param dataDirectory must be locked, with no executors of an earlier node still running
   */
  constructor(dataDirectory: string, recordCount: number) {
    this.recordCount = recordCount;
    this.#file = Deno.openSync(`${dataDirectory}/${FILE}`, { write: true, create: true, mode: FILE_MODE });
    // A longer file of an earlier node is cleared completely: its process ids may belong to other programs by now.
    this.#file.writeSync(new Uint8Array(Math.max(recordCount * RECORD_BYTES, this.#file.statSync().size)));
    // After a power failure its length still tells which versions have used the folder.
    this.#file.syncDataSync();
  }

  /** @returns the number of a free record; undefined if all are in use */
  take(): number | undefined {
    for (let record = 0; record < this.recordCount; record++) {
      if (this.#taken.has(record)) continue;
      this.#taken.add(record);
      this.stopJob(record, 0);
      return record;
    }
    return undefined;
  }

  stopJob(record: number, jobId: number): void {
    this.#write(record * RECORD_BYTES, jobId);
  }

  /** To be called before the process is given anything to do. */
  started(record: number, processId: number): void {
    this.#write(record * RECORD_BYTES + NUMBER_BYTES, processId);
  }

  ended(record: number): void {
    this.started(record, 0);
    this.#taken.delete(record);
  }

  #write(offset: number, value: number): void {
    this.#file.seekSync(offset, Deno.SeekMode.Start);
    this.#file.writeSync(new Uint8Array(Uint32Array.of(value).buffer));
  }
}

/** How often a statement that runs looks whether it has to stop: a look takes 5 µs. */
const LOOK_MS = 2;

/** The side of an executor. */
export class StopWord {
  readonly #file: Deno.FsFile;
  readonly #offset: number;
  readonly #nodeProcessId: number;
  readonly #value = new Uint32Array(1);
  #lookedMs = 0;

  constructor(dataDirectory: string, record: number, nodeProcessId: number) {
    this.#nodeProcessId = nodeProcessId;
    this.#file = Deno.openSync(`${dataDirectory}/${FILE}`);
    this.#file.lockSync(false);
    this.#offset = record * RECORD_BYTES;
  }

  /** The node that started this process is gone; another one may use the folder. */
  get isLeft(): boolean {
    return Deno.ppid !== this.#nodeProcessId;
  }

  /** The job that must stop, as it was a moment ago; 0 for none. Ends a process that was left. */
  readonly look = (nowMs: number): number => {
    if (nowMs - this.#lookedMs >= LOOK_MS) {
      this.#lookedMs = nowMs;
      if (this.isLeft) Deno.exit(1);
      this.#file.seekSync(this.#offset, Deno.SeekMode.Start);
      this.#file.readSync(new Uint8Array(this.#value.buffer));
    }
    return this.#value[0] as number;
  };
}

const ENDING_MS_MAX = 5_000;
const PAUSE_MS = 5;

/**
 * Ends the executors of a node that was killed. One may be inside a long operation, or copy pages into a `.db` file: nobody
 * else may use the folder before it is gone.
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
        `Cannot use the data folder ${dataDirectory}: of the processes ${
          processIds.join(", ")
        }, which the node before ` +
          "started, one does not end; end it, then try again",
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
    // It has ended by itself.
  }
}
