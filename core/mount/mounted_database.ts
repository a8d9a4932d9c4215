import { Buffer } from "node:buffer";
import { andThen, type MaybePromise } from "../base/async/maybe_promise.ts";
import type { TemporaryDisk } from "../base/ports.ts";
import { HEADER_BYTES, isWalHeader } from "../pages/database_header.ts";
import { DatabaseFile } from "./database_file.ts";
import { DatabaseLocks } from "./database_locks.ts";
import { JournalFile } from "./journal_file.ts";
import type { MappedMemory } from "./mapped_memory.ts";
import { holds, type Origin } from "./origin.ts";
import type { RangeLock } from "./range_locks.ts";
import { RejectedPages } from "./rejected_pages.ts";
import type { RemoteDatabase } from "./remote_database.ts";
import { type MountedFile, NotPermitted, type SideFile } from "./side_file.ts";
import { EMPTY_WAL, WalFile } from "./wal_file.ts";
import { WalIndexFile } from "./wal_index_file.ts";

/** What SQLite appends to a database's name, after a hyphen, to name its other files. */
export const SIDES = ["journal", "wal", "shm"] as const;
export type Side = typeof SIDES[number];

/** A connection has committed to a WAL that is not the mount's. The mount must stop. */
export class ForeignCheckpoint extends Error {}

/** A replicated database file with its side files. It accepts only changes that have a commit point. */
export class MountedDatabase implements MountedFile {
  readonly locks: DatabaseLocks = new DatabaseLocks();
  readonly #disk: Pick<TemporaryDisk, "open">;
  readonly #file: DatabaseFile;
  readonly #rejected: RejectedPages;
  readonly #sides: { journal?: JournalFile; wal?: WalFile; shm?: WalIndexFile } = {};

  constructor(readonly remote: RemoteDatabase, disk: Pick<TemporaryDisk, "open">) {
    this.#disk = disk;
    this.#file = new DatabaseFile(remote, disk);
    this.#rejected = new RejectedPages(this.#file);
  }

  get size(): number {
    return this.#file.size;
  }

  /** The lock of the connection that may write to the WAL. */
  get walWriter(): RangeLock | undefined {
    return this.locks.exclusive ?? this.#sides.shm?.writer;
  }

  /** Creates a side file that does not exist. The caller closes its storage once it is deleted and unused. */
  create(side: Side, mapped: MappedMemory): SideFile {
    const sides = this.#sides;
    switch (side) {
      case "journal":
        return sides.journal = new JournalFile(this.#disk.open(), this.#file, this.locks, this.#rejected);
      case "wal":
        return sides.wal = new WalFile(this.#disk.open(), this.remote, this.#file, this.#rejected, {
          writer: () => this.walWriter,
          noteWrite: () => sides.shm?.noteWalWrite(),
          noteCommit: () => sides.shm?.noteCommit(),
        });
      case "shm":
        return sides.shm = new WalIndexFile(mapped, () => sides.wal?.end ?? EMPTY_WAL);
    }
  }

  remove(side: Side, origin: Origin): MaybePromise<void> {
    if (
      side !== "journal" && this.#sides.shm?.locks.isEmpty === false && !holds(origin, this.locks.exclusive)
    ) {
      throw new NotPermitted("a connection is using it; SQLite removes it when the last connection closes");
    }
    return andThen(this.#sides[side]?.removing(origin), () => void delete this.#sides[side]);
  }

  read(at: number, length: number): MaybePromise<Uint8Array> {
    return this.#file.read(at, length);
  }

  write(at: number, bytes: Uint8Array, origin: Origin): MaybePromise<void> {
    const { journal, wal } = this.#sides;
    if (!journal?.isActive && this.#lacksWal(origin)) {
      return this.#rejectWithoutWal(at, bytes.slice(), origin);
    }
    this.#requireLock(origin);
    if (wal?.hasCommits) return this.#checkpoint(wal, at, bytes);
    if (!journal?.isActive) throw noCommitPoint();
    const page = this.#file.pageAt(at);
    journal.noteChange(page);
    return andThen(this.#file.write(at, bytes), () => journal.noteWritten(page));
  }

  truncate(size: number, origin: Origin): void {
    if (size === this.size) return;
    this.#requireLock(origin);
    if (size === 0 && this.remote.pageCount > 0) throw notLocked();
    this.#file.truncate(size);
  }

  /**
   * Call when a write was not permitted, but the kernel has already cached its bytes.
   * @param newestHandle the file that was opened last
   */
  noteRejected(at: number, length: number, origin: Origin, newestHandle: number): void {
    const { wal, shm } = this.#sides;
    const { exclusive } = this.locks;
    // In WAL mode, a doubt fails a commit, so it needs another connection that could have read the bytes.
    const hasReader = exclusive === undefined ? shm?.hasTransaction : exclusive.handle !== origin.handle;
    if (wal?.isOpen && !hasReader) return;
    const last = this.#file.pageAt(Math.min(at + length, this.size) - 1);
    for (let page = this.#file.pageAt(at); page <= last; page++) {
      if (!wal?.hides(page)) this.#rejected.add(page, newestHandle);
    }
  }

  unlocking(isRemoved: (lock: RangeLock) => boolean): void {
    const lock = this.locks.exclusive ?? this.locks.reserved;
    if (lock !== undefined && isRemoved(lock)) this.#sides.journal?.noteUnlock();
  }

  closing(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    this.unlocking(isRemoved);
    const { shm } = this.#sides;
    const { exclusive } = this.locks;
    // With exclusive locking, a writer takes no lock on the WAL index, and may close that file after this one.
    if (exclusive !== undefined && isRemoved(exclusive) && shm?.locks.isEmpty === false) {
      return shm.invalidate();
    }
  }

  /** While the WAL has commits, any write but a checkpoint's would never reach the cluster. */
  #checkpoint(wal: WalFile, at: number, bytes: Uint8Array): MaybePromise<void> {
    const leavesWalMode = at === 0 && !isWalHeader(bytes);
    const kept = leavesWalMode ? bytes.slice() : bytes;
    return andThen(!leavesWalMode || this.remote.hasPage(1, kept), (isCommitted) => {
      if (!isCommitted || this.#sides.journal?.isActive) {
        throw new NotPermitted(
          "its WAL still exists; run PRAGMA wal_checkpoint(TRUNCATE) before leaving WAL mode",
        );
      }
      return andThen(this.#file.write(at, kept), () => wal.noteCopied(at, kept.length));
    });
  }

  /** Whether the caller is a SQLite connection that does not use this database's WAL. */
  #lacksWal(origin: Origin): boolean {
    const { wal, shm } = this.#sides;
    const isHeld = (lock: RangeLock): boolean => holds(origin, lock);
    const usesWal = wal?.isOpen && (this.locks.exclusive !== undefined || shm?.locks.some(isHeld));
    return !usesWal && this.locks.some(isHeld);
  }

  /** In WAL mode, such a connection writes a page only in a checkpoint, so its WAL must be somewhere else. */
  async #rejectWithoutWal(at: number, bytes: Uint8Array, origin: Origin): Promise<never> {
    const { pageSize } = this.remote;
    const isPage = at % pageSize === 0 && bytes.length === pageSize;
    // A change to journal_mode MEMORY or OFF writes another header, and then tries to restore this one.
    const changesMode = at === 0 &&
      (!isWalHeader(bytes) || Buffer.compare(bytes, await this.read(0, pageSize)) === 0);
    if (isPage && !changesMode && isWalHeader(await this.read(0, HEADER_BYTES))) {
      throw new ForeignCheckpoint();
    }
    this.#requireLock(origin);
    throw noCommitPoint();
  }

  #requireLock(origin: Origin): void {
    if (!holds(origin, this.locks.exclusive ?? this.#sides.shm?.checkpointer)) throw notLocked();
  }
}

function noCommitPoint(): NotPermitted {
  return new NotPermitted(
    "journal_mode MEMORY and OFF have no commit point that can wait for the cluster; use WAL, DELETE, TRUNCATE " +
      "or PERSIST. If the application is in a container, give it the whole directory, so that its journal is there",
  );
}

function notLocked(): NotPermitted {
  return new NotPermitted(
    "the program does not hold SQLite's lock; use SQLite's default locking, without nolock or unix-dotfile, " +
      "and use its .restore command instead of copying over the file",
  );
}
