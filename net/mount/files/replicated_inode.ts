import { attempt, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import type { MountedDatabase, Side } from "../../../core/mount/mounted_database.ts";
import type { RangeLock, RangeLocks } from "../../../core/mount/range_locks.ts";
import { type MountedFile, NotPermitted, SideFile } from "../../../core/mount/side_file.ts";
import { Caching } from "../fuse/replies.ts";
import type { AttributeChanges } from "../fuse/request.ts";
import type { Descriptor, FileStatus } from "../system/descriptor.ts";
import { Errno, hasErrno, SystemError } from "../system/libc.ts";
import type { Inode, OpenFile } from "./inode.ts";
import { changeAccess } from "./local_inode.ts";

/** Above the numbers that local disks use, because SQLite tells files apart by their inode numbers. */
const FIRST_INODE_NUMBER = 1n << 52n;

/** A database in the mount's directory. */
export interface Replica {
  readonly name: string;
  readonly database: MountedDatabase;
  /** The local file that stores the owner and mode of the database and its side files. */
  readonly access: Descriptor;
  /** Writes to the mount's log. */
  readonly report: (message: string) => void;
}

/** A name that belongs to a replicated database: its own, or a side file's. */
export class ReplicatedName {
  /** Undefined while the file does not exist. */
  inode: ReplicatedInode | undefined;

  constructor(readonly replica: Replica, readonly side: Side | undefined) {}

  get text(): string {
    return this.side === undefined ? this.replica.name : `${this.replica.name}-${this.side}`;
  }

  /** Runs an operation if the lease holds. SQLite shows any failure as an I/O error, so the cause is logged. */
  guard<T>(verb: string, work: () => MaybePromise<T>): MaybePromise<T> {
    const checkedWork = (): MaybePromise<T> => {
      this.replica.database.remote.lease.check();
      return work();
    };
    return attempt(checkedWork, (result) => result, (error) => this.fail(verb, error));
  }

  fail(verb: string, error: unknown): never {
    const fix = error instanceof SystemError
      ? "; check the local disk, which holds the journal and the WAL"
      : "";
    this.replica.report(`Cannot ${verb} ${this.text}: ${messageOf(error)}${fix}`);
    throw new SystemError(errnoOf(error));
  }
}

/**
 * Never EIO, which SQLite reports as corruption if a read returns it. Never ESTALE, on which the kernel repeats
 * the call.
 */
function errnoOf(error: unknown): number {
  if (error instanceof NotPermitted) return Errno.PERM;
  const isFull = error instanceof NodeError && (error.code === "database_full" || error.code === "disk_full");
  return isFull || hasErrno(error, Errno.NOSPC) ? Errno.NOSPC : Errno.NOLINK;
}

/** A replicated database, or one of its side files. Opening it creates no state, so it is its own open file. */
export class ReplicatedInode implements Inode, OpenFile {
  readonly #file: MountedFile;
  #modifiedMs = Date.now();

  constructor(readonly id: number, readonly name: ReplicatedName, file: MountedFile) {
    this.#file = file;
  }

  get locks(): RangeLocks {
    return this.#file.locks;
  }

  /**
   * The database changes only through the kernel, so the kernel may cache it, and SQLite maps the WAL index. The
   * cache would split writes to the other files at page boundaries, and hide reads.
   */
  get caching(): number {
    return this.name.side === undefined || this.name.side === "shm" ? Caching.kept : Caching.none;
  }

  status(): FileStatus {
    const { size } = this.#file;
    const time = {
      seconds: BigInt(Math.floor(this.#modifiedMs / 1_000)),
      nanoseconds: this.#modifiedMs % 1_000 * 1e6,
    };
    return {
      ...this.name.replica.access.status(),
      inode: FIRST_INODE_NUMBER + BigInt(this.id),
      size,
      blocks: Math.ceil(size / 512),
      modified: time,
      changed: time,
      links: this.name.inode === this ? 1 : 0,
    };
  }

  change(changes: AttributeChanges): MaybePromise<void> {
    if (this.name.side === undefined) changeAccess(this.name.replica.access, changes);
    if (changes.size !== undefined) return this.truncate(changes.size);
  }

  open(): OpenFile {
    this.name.guard("open", () => {});
    return this;
  }

  locking(): void {
    this.name.guard("lock", () => {});
  }

  closing(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    return attempt(
      () => this.#file.closing?.(isRemoved),
      () => {},
      (error) => this.name.fail("close", error),
    );
  }

  read(at: number, length: number): MaybePromise<Uint8Array> {
    return this.name.guard("read", () => this.#file.read(at, length));
  }

  write(at: number, bytes: Uint8Array): MaybePromise<void> {
    this.#modifiedMs = Date.now();
    return this.name.guard("write", () => this.#file.write(at, bytes));
  }

  truncate(size: number): MaybePromise<void> {
    return this.name.guard("truncate", () => this.#file.truncate(size));
  }

  allocate(at: number, length: number, mode: number): MaybePromise<void> {
    if (mode !== 0) throw new SystemError(Errno.OPNOTSUPP);
    if (at + length > this.#file.size) return this.truncate(at + length);
  }

  /** The commit point makes a transaction durable, and nothing else must be. */
  sync(): void {}

  close(): void {}

  /** Call when the kernel no longer uses this inode. */
  forget(): void {
    if (this.name.inode !== this && this.#file instanceof SideFile) this.#file.storage.close();
  }
}
