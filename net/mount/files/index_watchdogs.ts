/**
 * A SQLite connection that cannot release its read lock believes that it still has it, and answers from its caches
 * without a system call. It still checks its WAL index, so a process that outlives a killed mount makes that unusable.
 */
import { OPEN_LOCK, unusableIndexHeaders } from "../../../core/mount/sqlite_format/wal_index_format.ts";
import type { RangeLock } from "../../../core/mount/range_locks.ts";
import { Descriptor, readProcFile } from "../system/descriptor.ts";
import { libc, Open, type RawText, SystemError, toRaw } from "../system/libc.ts";
import { spawnInSession } from "../system/spawn.ts";
import { SHELL } from "../system/tools.ts";
import type { Inode } from "./inode.ts";

/**
 * Opens the index, reports that, and writes to it if the input closes without a line. The write fails, but the kernel
 * has then already copied it into the page that the connections have mapped.
 */
const WATCHDOG = 'trap "" HUP INT TERM; exec 2>/dev/null 3<>"$0"; echo >&0; read end || printf "$1" >&3';
const HEADERS = Array.from(unusableIndexHeaders(), (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join(
  "",
);
/** Each one is a process, and needs a descriptor here. */
const WATCHDOGS_MAX = 256;
/** A connection opens without protection if its watchdog takes longer to start. */
const START_MS_MAX = 5_000;
const POLLIN = 1;
const WNOHANG = 1;

interface Watchdog {
  readonly lifeline: Descriptor;
  /** It never rejects. */
  readonly started: Promise<void>;
}

/** Runs a watchdog for each WAL index that a program other than the mount's command has open. */
export class IndexWatchdogs {
  readonly #pathOf: (inode: Inode) => RawText | undefined;
  readonly #running = new Map<Inode, Watchdog>();
  /** The processes that have not been reaped. */
  readonly #pids = new Set<number>();

  /** @param pathOf returns the absolute path of a WAL index, or undefined for any other file */
  constructor(pathOf: (inode: Inode) => RawText | undefined) {
    this.#pathOf = pathOf;
  }

  /** Call after a lock was granted, and delay the reply until the result resolves. */
  afterLock(inode: Inode, { type, first, last, pid }: RangeLock): Promise<void> | undefined {
    if (type !== "read" || first !== OPEN_LOCK || last !== OPEN_LOCK || endsWithMount(pid)) return undefined;
    if (!this.#running.has(inode) && this.#running.size < WATCHDOGS_MAX) {
      const path = this.#pathOf(inode);
      if (path !== undefined) this.#running.set(inode, this.#start(path));
    }
    return this.#running.get(inode)?.started;
  }

  /** Call after a file may have lost its locks. */
  afterClose(inode: Inode): void {
    const watchdog = this.#running.get(inode);
    if (watchdog === undefined || inode.locks.some(({ last }) => last === OPEN_LOCK)) return;
    this.#running.delete(inode);
    libc.write(watchdog.lifeline.number, Uint8Array.of(0x0a), 1n);
    void watchdog.started.then(() => watchdog.lifeline.close());
  }

  /** Makes every watched index unusable. Call it once the file system rejects their writes. */
  close(): void {
    for (const { lifeline, started } of this.#running.values()) void started.then(() => lifeline.close());
    this.#running.clear();
  }

  #start(path: RawText): Watchdog {
    for (const pid of this.#pids) {
      if (libc.waitpid(pid, new Int32Array(1), WNOHANG) !== 0) this.#pids.delete(pid);
    }
    const [input, lifeline] = Descriptor.pair(Open.CLOEXEC);
    const started = spawnInSession([toRaw(SHELL), "-c", WATCHDOG, path, HEADERS], { environment: [], input })
      .finally(() => input.close())
      .then(async (pid) => {
        this.#pids.add(pid);
        await libc.pollLater(Int32Array.of(lifeline.number, POLLIN), 1, START_MS_MAX);
      })
      // A limit on processes must not keep the application from its database.
      .catch(() => {});
    return { lifeline, started };
  }
}

/** Whether a process is in the command's group, which the mount's end kills. */
function endsWithMount(pid: number): boolean {
  // The parent and the group follow the state, after the command's name, which may contain any character.
  const fieldsOf = (process: number | string): string[] =>
    readProcFile(`/proc/${process}/stat`).split(")").at(-1)!.split(" ").slice(2);
  try {
    return Number(fieldsOf(fieldsOf(pid)[1]!)[0]) === Deno.pid;
  } catch (error) {
    if (!(error instanceof SystemError)) throw error;
    return false;
  }
}
