import { AssertionError } from "../../../core/base/assert.ts";
import { attempt, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { isFull, Rejection } from "../../../core/mount/directory/errors.ts";
import { ForeignCheckpoint, type MountedDatabase, type Side } from "../../../core/mount/mounted_database.ts";
import type { Origin } from "../../../core/mount/origin.ts";
import type { RangeLock, RangeLocks } from "../../../core/mount/range_locks.ts";
import { type MountedFile, NotPermitted, SideFile } from "../../../core/mount/side_file.ts";
import { Caching } from "../fuse/replies.ts";
import type { AttributeChanges, Caller } from "../fuse/request.ts";
import type { Descriptor, FileStatus } from "../system/descriptor.ts";
import { Errno, hasErrno, libc, SystemError } from "../system/libc.ts";
import type { Inode, OpenFile } from "./inode.ts";
import { changeAccess } from "./local_inode.ts";
import { foreignWalError } from "./single_file_volumes.ts";

/** Above the numbers that local disks use, because SQLite tells files apart by their inode numbers. */
const FIRST_INODE_NUMBER = 1n << 52n;

/** A database in the mount's directory. */
export interface Replica {
  readonly name: string;
  readonly database: MountedDatabase;
  /** The local file that stores the owner and mode of the database and its side files. */
  readonly access: Descriptor;
  /** Resolves when the cluster has the owner and mode of `access`. It never rejects. */
  readonly onAccessChange?: () => Promise<void>;
  /** Writes to the mount's log. */
  readonly report: (message: string) => void;
}

/** A name that belongs to a replicated database: its own, or a side file's. */
export class ReplicatedName {
  /** Undefined while the file does not exist. */
  inode: ReplicatedInode | undefined;
  /** Set until the application creates a database that was never written, as it would without a mount. */
  isHiddenWhileEmpty = false;
  #hasWarned = false;

  constructor(readonly replica: Replica, readonly side: Side | undefined) {}

  get text(): string {
    return this.side === undefined ? this.replica.name : `${this.replica.name}-${this.side}`;
  }

  get isEmptyDatabase(): boolean {
    const { database } = this.replica;
    return this.side === undefined && database.size === 0 && database.remote.pageCount === 0;
  }

  get isHidden(): boolean {
    return this.isHiddenWhileEmpty && this.isEmptyDatabase;
  }

  /** Creates a hidden database with its creator's owner and mode. */
  reveal({ uid, gid }: Caller, mode: number): void {
    const owner = libc.geteuid() === 0 && uid !== 0 ? { uid, gid } : {};
    changeAccess(this.replica.access, { ...owner, mode: mode & 0o777 });
    void this.replica.onAccessChange?.();
    this.isHiddenWhileEmpty = false;
  }

  /** Runs an operation if the lease holds. SQLite shows any failure as an I/O error, so the cause is logged. */
  guard<T>(verb: string, work: () => MaybePromise<T>): MaybePromise<T> {
    const checkedWork = (): MaybePromise<T> => {
      this.replica.database.remote.lease.check();
      return work();
    };
    return attempt(checkedWork, (result) => result, (error) => this.fail(verb, error));
  }

  /** Logs the first warning that `find` returns for this name. */
  warnOnce(find: () => string | undefined): void {
    const warning = this.#hasWarned ? undefined : find();
    if (warning === undefined) return;
    this.replica.report(`Warning: ${warning}`);
    this.#hasWarned = true;
  }

  fail(verb: string, error: unknown): never {
    if (error instanceof AssertionError) this.replica.database.remote.lease.end(error);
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
  const hasNoSpace = isFull(error) || error instanceof Rejection && error.reason === "no space";
  return hasNoSpace || hasErrno(error, Errno.NOSPC) ? Errno.NOSPC : Errno.NOLINK;
}

function unlockedWalWarning(name: string): string {
  return `a connection writes ${name} without SQLite's locks. Its commits are replicated, but its checkpoints ` +
    "fail, so the WAL grows without limit; use SQLite's default locking, without unix-dotfile or unix-none";
}

/** A replicated database, or one of its side files. Its open files are all alike, so it represents them too. */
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

  change(changes: AttributeChanges, _file: OpenFile | undefined, origin: Origin): MaybePromise<void> {
    const { side, replica } = this.name;
    if (side === undefined) changeAccess(replica.access, changes);
    if (changes.size !== undefined) return this.truncate(changes.size, origin);
    if (side === undefined && (changes.mode ?? changes.uid ?? changes.gid) !== undefined) {
      return replica.onAccessChange?.();
    }
  }

  open(): OpenFile {
    this.name.guard("open", () => {});
    if (this.#file instanceof SideFile) this.#file.openCount++;
    return this;
  }

  locking(): void {
    this.name.guard("lock", () => {});
  }

  unlocking(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    return this.#orStop(() => this.#file.unlocking?.(isRemoved));
  }

  closing(isRemoved: (lock: RangeLock) => boolean, origin: Origin): MaybePromise<void> {
    return this.#orStop(() => this.#file.closing?.(isRemoved, origin));
  }

  read(at: number, length: number): MaybePromise<Uint8Array> {
    return this.name.guard("read", () => this.#file.read(at, length));
  }

  write(at: number, bytes: Uint8Array, origin: Origin): MaybePromise<void> {
    const { name } = this;
    const { database } = name.replica;
    this.#modifiedMs = Date.now();
    const onWritten = (): void => {
      if (name.side === "wal" && database.walWriter === undefined) {
        name.warnOnce(() => unlockedWalWarning(name.text));
      }
    };
    return name.guard(
      "write",
      () =>
        attempt(() => this.#file.write(at, bytes, origin), onWritten, (error) => {
          if (!(error instanceof ForeignCheckpoint)) throw error;
          throw database.remote.lease.end(foreignWalError(name.text));
        }),
    );
  }

  truncate(size: number, origin: Origin): MaybePromise<void> {
    return this.name.guard("truncate", () => this.#file.truncate(size, origin));
  }

  allocate(at: number, length: number, mode: number, origin: Origin): MaybePromise<void> {
    if (mode !== 0) throw new SystemError(Errno.OPNOTSUPP);
    if (at + length > this.#file.size) return this.truncate(at + length, origin);
  }

  /** The commit point makes a transaction durable, and nothing else must be. */
  sync(): void {}

  close(): void {
    if (this.#file instanceof SideFile) this.#file.openCount--;
  }

  /** Call when the kernel no longer uses this inode. */
  forget(): void {
    if (this.name.inode !== this && this.#file instanceof SideFile) this.#file.storage.close();
  }

  /** SQLite ignores an error from unlocking, and would report a commit that the cluster or the next connection lacks. */
  #orStop(work: () => MaybePromise<void>): MaybePromise<void> {
    return attempt(work, () => {}, (cause) => {
      const error = new Error(`Cannot unlock ${this.name.text}, so the mount stops: ${messageOf(cause)}`, {
        cause,
      });
      return this.name.replica.database.remote.lease.endWithoutReply(error);
    });
  }
}
