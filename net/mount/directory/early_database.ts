import { RESERVED_LOCK, SHARED_LOCK } from "../../../core/mount/database_locks.ts";
import { SET_ASIDE } from "../../../core/mount/directory/differences/set_aside.ts";
import { PRIVATE } from "../../../core/mount/directory/exclusions.ts";
import { CHUNK_BYTES, type Path, typeOf } from "../../../core/mount/directory/stored_format.ts";
import type { Turns } from "../../../core/mount/directory/turns.ts";
import { isDatabase, isInWalMode } from "../../../core/mount/directory/unnamed/sqlite_files.ts";
import { unusableWalHeader } from "../../../core/mount/sqlite_format/wal_format.ts";
import {
  OPEN_LOCK,
  READ_LOCKS,
  unusableIndexHeaders,
  WRITE_LOCK,
} from "../../../core/mount/sqlite_format/wal_index_format.ts";
import { HEADER_BYTES } from "../../../core/pages/database_header.ts";
import type { Descriptor } from "../system/descriptor.ts";
import { Errno, hasErrno } from "../system/libc.ts";
import { type HeldLock, lockByte, lockOn, unlockByte } from "../system/lock_holders.ts";
import { type LocalDisk, localStatusOf } from "./local_disk.ts";

/** SQLite needs this byte to start a transaction without a WAL, to open a WAL, and to delete one. */
const PENDING_LOCK = RESERVED_LOCK - 1;
const COPY = `${PRIVATE}/copying`;
/** Unlike an empty file, these bytes do not make SQLite delete the journal and the WAL at the database's path. */
const INVALID_HEADER = new Uint8Array(HEADER_BYTES).fill(0xff);

/** The name of a file that another process may have opened as a database before the directory was covered. */
export class EarlyDatabase {
  readonly #disk: LocalDisk;
  readonly #open: (path: Path) => Descriptor;
  readonly #file: Descriptor;
  readonly #inode: bigint;
  #index: { readonly file: Descriptor; readonly inode: bigint } | undefined;
  /** Whether a connection had the WAL open. It keeps its lock on the database between transactions. */
  #hasWalUser = false;
  /** Whether it is certainly a database, so that its content may be invalidated. */
  #isDatabase = false;

  /** @param open returns a descriptor for writing, which its caller must not close */
  constructor(readonly path: Path, disk: LocalDisk, open: (path: Path) => Descriptor) {
    this.#disk = disk;
    this.#open = open;
    this.#file = open(path);
    this.#inode = this.#file.status().inode;
  }

  /** Prevents new transactions, as far as that lets the running ones finish. Returns the lock of one of those. */
  lock(): HeldLock | "retry" | undefined {
    const file = this.#file;
    // A writer needs the pending byte to commit. Taking the reserved byte would make a hot journal look like a live one.
    if (!lockOn(file, RESERVED_LOCK) && !lockByte(file, PENDING_LOCK)) {
      return lockOn(file, PENDING_LOCK) ?? "retry";
    }
    const writer = lockOn(file, RESERVED_LOCK);
    if (writer !== undefined) {
      unlockByte(file, PENDING_LOCK);
      // SQLite never locks the start of a database.
      return writer.first === 0 ? undefined : writer;
    }
    const reader = lockOn(file, SHARED_LOCK);
    this.#hasWalUser = (reader !== undefined || this.#isIndexOpen) && this.#mayUseWal;
    return this.#hasWalUser ? this.#lockIndex() : reader;
  }

  /** Whether a lock shows a running transaction in this database. */
  isTransaction({ inode, first, isWrite }: HeldLock): boolean {
    if (inode === this.#index?.inode) return first >= WRITE_LOCK && first <= READ_LOCKS.last;
    return inode === this.#inode && first >= PENDING_LOCK && (isWrite || !this.#hasWalUser);
  }

  /**
   * Leaves its connections with a WAL and an index that SQLite rejects, even after the mount has exited. Returns whether
   * it has changed any file. Call it once `lock` has found no transaction.
   */
  async retireWal(turns: Turns): Promise<boolean> {
    this.#isDatabase ||= this.#hasWalUser || isDatabase(this.#disk, this.path);
    if (!this.#hasWalUser) return false;
    this.#hasWalUser = false;
    if (this.#index !== undefined) {
      this.#index.file.writeAt(unusableIndexHeaders(), 0);
      if (this.#exists("-shm")) this.#disk.remove(`${this.path}-shm`);
    }
    // A connection that may not write to the index does not read it either.
    if (this.#exists("-wal")) {
      using wal = this.#disk.openDescriptor(`${this.path}-wal`, "write");
      if (await this.#replaceWithCopy(`${this.path}-wal`, wal, turns)) wal.writeAt(unusableWalHeader(), 0);
    }
    return true;
  }

  /** Invalidates the file if it was deleted or set aside. Once the mount has exited, it would pass for the current one. */
  async retireIfReplaced(turns: Turns): Promise<void> {
    const file = this.#file;
    if (!this.#isDatabase) return;
    const path = file.readLink(file.path).toString("latin1").slice(this.#disk.path.length + 1);
    if (path.startsWith(`${SET_ASIDE}/`)) await this.#replaceWithCopy(path, file, turns);
    if (file.status().links === 0) file.writeAt(INVALID_HEADER, 0);
  }

  /** A process loses its lock on the database if it closes another descriptor for it, but its connection continues. */
  get #isIndexOpen(): boolean {
    if (!this.#exists("-shm")) return false;
    using index = this.#disk.openDescriptor(`${this.path}-shm`, "read");
    return lockOn(index, OPEN_LOCK) !== undefined;
  }

  /** An encrypted header does not show the mode. */
  get #mayUseWal(): boolean {
    const [disk, path] = [this.#disk, this.path];
    return isDatabase(disk, path) ? isInWalMode(disk, path) : this.#exists("-shm") || this.#exists("-wal");
  }

  /** The write lock comes first, because a writer may need another read lock. */
  #lockIndex(): HeldLock | "retry" | undefined {
    if (this.#index === undefined && this.#exists("-shm")) {
      const file = this.#open(`${this.path}-shm`);
      this.#index = { file, inode: file.status().inode };
    }
    const index = this.#index?.file;
    if (index === undefined) return undefined;
    if (!lockByte(index, WRITE_LOCK)) return lockOn(index, WRITE_LOCK) ?? "retry";
    const busy: number[] = [];
    for (let at = WRITE_LOCK + 1; at <= READ_LOCKS.last; at++) if (!lockByte(index, at)) busy.push(at);
    return busy.length === 0 ? undefined : lockOn(index, busy[0]!) ?? "retry";
  }

  #exists(suffix: string): boolean {
    return typeOf(this.#disk.status(this.path + suffix)) === "file";
  }

  /** Gives an open file's only name to a copy of it. Returns false if it has other names, or the disk is full. */
  async #replaceWithCopy(path: Path, source: Descriptor, turns: Turns): Promise<boolean> {
    const [disk, status] = [this.#disk, localStatusOf(source.status())];
    if (status.links !== 1) return false;
    if (disk.status(COPY) !== undefined) disk.remove(COPY);
    try {
      using copy = disk.open(COPY, "create");
      const buffer = new Uint8Array(CHUNK_BYTES);
      for (let at = 0; at < status.size; at += CHUNK_BYTES) {
        await turns.step();
        copy.writeAt(buffer.subarray(0, source.readAt(buffer, at)), at);
      }
      await copy.sync();
    } catch (error) {
      if (disk.status(COPY) !== undefined) disk.remove(COPY);
      if (hasErrno(error, Errno.NOSPC)) return false;
      throw error;
    }
    disk.setAttributes(COPY, status);
    disk.rename(COPY, path);
    return true;
  }
}
