/**
 * Stops the SQLite connections that were opened before the directory was covered. They lock the disk's files, so they
 * cannot see the mount's locks, but they reach the journal and the WAL by path, through the mount.
 */
import { sleep } from "../../../core/base/async/sleep.ts";
import { SystemClock } from "../../../core/host/system_clock.ts";
import { Exclusions } from "../../../core/mount/directory/exclusions.ts";
import type { EarlyUsers, LocalStatus } from "../../../core/mount/directory/ports.ts";
import { type Path, textOfPath, TOP, typeOf } from "../../../core/mount/directory/stored_format.ts";
import { Turns } from "../../../core/mount/directory/turns.ts";
import {
  databaseOf,
  isDatabase,
  PAGE_BYTES_MIN,
} from "../../../core/mount/directory/unnamed/sqlite_files.ts";
import { WorkingCopy } from "../../../core/mount/directory/working_copy.ts";
import type { MountRecord } from "../../../core/service/mounts.ts";
import { isCallOf } from "../files/request_origin.ts";
import { openBelow } from "../files/side_inode.ts";
import type { MountDirectory } from "../mount_directory.ts";
import type { MountContext } from "../mount_options.ts";
import type { Descriptor } from "../system/descriptor.ts";
import { Errno, hasErrno, Open, SystemError } from "../system/libc.ts";
import { allLocks, type HeldLock, locksOf, processIds, takeLease } from "../system/lock_holders.ts";
import { EarlyDatabase } from "./early_database.ts";
import { LocalDisk } from "./local_disk.ts";

const UNWRITABLE = [Errno.TXTBSY, Errno.NOENT, Errno.ACCES, Errno.PERM, Errno.ROFS];
const RETRY_MS = 50;
/** Most transactions end sooner, and need no message. */
const REPORT_AFTER_MS = 500;

/** Create it once the directory is covered. Its locks last until it is disposed. */
export class EarlyConnections implements EarlyUsers, AsyncDisposable {
  readonly idle: Promise<void>;
  readonly #disk: LocalDisk;
  readonly #report: (message: string) => void;
  readonly #clock = new SystemClock();
  readonly #closed = new AbortController();
  readonly #turns: Turns;
  readonly #databases: EarlyDatabase[] = [];
  /** By identity. Each name of a database has its own WAL, but hard links must not wait for each other's locks. */
  readonly #files = new Map<string | undefined, Descriptor>();
  /** The locks of the running transactions, as of the last attempt. */
  #awaited: readonly HeldLock[] = [];

  constructor(directory: MountDirectory, record: MountRecord, { report, signal }: MountContext) {
    this.#disk = new LocalDisk(directory);
    this.#report = report;
    this.#turns = new Turns(this.#clock, AbortSignal.any([signal, this.#closed.signal]));
    this.idle = this.#find(directory.descriptor, record).then(() => this.#waitForTransactions());
    this.idle.catch(() => {});
  }

  /** Whether the mount waits for a transaction of this thread's process. */
  isAwaited(thread: number): boolean {
    return this.#awaited.some(({ pid }) => {
      if (pid >= 0) return isCallOf(pid, thread);
      return thread === 0 || locksOf(thread).some((lock) => this.#isTransaction(lock));
    });
  }

  async retireWals(): Promise<boolean> {
    await this.idle;
    let hasChanged = false;
    for (const database of this.#databases) if (await database.retireWal(this.#turns)) hasChanged = true;
    return hasChanged;
  }

  async retireReplaced(): Promise<void> {
    const turns = new Turns(this.#clock);
    for (const database of this.#databases) await database.retireIfReplaced(turns);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort();
    await this.idle.catch(() => {});
    using _disk = this.#disk;
    using files = new DisposableStack();
    for (const file of this.#files.values()) files.use(file);
    await this.retireReplaced();
  }

  async #find(root: Descriptor, record: MountRecord): Promise<void> {
    const copy = new WorkingCopy(this.#disk, new Exclusions(record));
    for (const [path, status] of copy.walk(TOP, (path, status) => copy.isExcluded(path, status))) {
      await this.#turns.step();
      if (!this.#mayBeOpen(root, path, status)) continue;
      try {
        this.#databases.push(new EarlyDatabase(path, this.#disk, (path) => this.#open(path)));
      } catch (error) {
        // The file is a running program, was just deleted, or cannot be changed by the mount either.
        if (!UNWRITABLE.some((errno) => hasErrno(error, errno))) throw error;
      }
    }
  }

  #open(path: Path): Descriptor {
    const identity = this.#disk.status(path)?.identity;
    const file = this.#files.get(identity) ?? this.#disk.openDescriptor(path, "write");
    this.#files.set(identity, file);
    return file;
  }

  /** Without the right to take a lease, as on another user's file in most containers, any database may be open. */
  #mayBeOpen(root: Descriptor, path: Path, status: LocalStatus): boolean {
    if (typeOf(status) !== "file" || status.size % PAGE_BYTES_MIN !== 0 || path !== databaseOf(path)) {
      return false;
    }
    let file: Descriptor | undefined;
    try {
      file = openBelow(root, path, Open.RDONLY);
      if (file !== undefined) takeLease(file);
      return false;
    } catch (error) {
      if (!(error instanceof SystemError)) throw error;
      // A file that the mount's own user cannot read is no database of its application.
      if (file === undefined) return false;
      return hasErrno(error, Errno.AGAIN) || isDatabase(this.#disk, path) ||
        this.#disk.status(`${path}-shm`) !== undefined;
    } finally {
      file?.close();
    }
  }

  async #waitForTransactions(): Promise<void> {
    const reportMs = this.#clock.nowMs() + REPORT_AFTER_MS;
    const reported = new Set<string>();
    for (let busy = this.#databases; busy.length > 0;) {
      const blocked = new Map<EarlyDatabase, HeldLock | "retry">();
      for (const database of busy) {
        await this.#turns.step();
        const lock = database.lock();
        if (lock !== undefined) blocked.set(database, lock);
      }
      busy = [...blocked.keys()];
      // A database can have several readers, but its own check finds only one. The list also has the mount's locks.
      const listed = busy.length === 0 ? [] : allLocks().filter(({ pid, isWrite }) => pid >= 0 || !isWrite);
      const locks = [...blocked].flatMap(([database, lock]) =>
        [...lock === "retry" ? [] : [lock], ...listed.filter((each) => database.isTransaction(each))]
          .map((each) => [database, each] as const)
      );
      this.#awaited = locks.map(([, lock]) => lock);
      for (const [database, { pid }] of this.#clock.nowMs() < reportMs ? [] : locks) {
        if (!reported.has(`${pid}/${database.path}`)) this.#reportWait(database, pid);
        reported.add(`${pid}/${database.path}`);
      }
      if (busy.length > 0) await sleep(this.#clock, RETRY_MS);
    }
  }

  #reportWait(database: EarlyDatabase, listedPid: number): void {
    const pid = listedPid >= 0
      ? listedPid
      : processIds().find((each) =>
        each !== Deno.pid && locksOf(each).some((lock) => database.isTransaction(lock))
      );
    const process = pid ? `process ${pid}` : "a process that this mount cannot see";
    const name = textOfPath(database.path);
    this.#report(
      `Waiting for ${process} to end its transaction in ${name}, which it opened before the mount started. ` +
        "To continue, close that connection or stop the process",
    );
  }

  #isTransaction(lock: HeldLock): boolean {
    return this.#databases.some((database) => database.isTransaction(lock));
  }
}
