import { andThen, attempt, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { ChangeGuard, GuardedFile, WriteCall } from "../../../core/mount/directory/change_guard.ts";
import { Rejection, type RejectionReason } from "../../../core/mount/directory/errors.ts";
import { joinPath, type Path } from "../../../core/mount/directory/stored_format.ts";
import { RESERVED_LOCK, SHARED_LOCK } from "../../../core/mount/database_locks.ts";
import { overlaps, type RangeLock } from "../../../core/mount/range_locks.ts";
import { OPEN_LOCK, WRITE_LOCK } from "../../../core/mount/sqlite_format/wal_index_format.ts";
import { localStatusOf } from "../directory/local_disk.ts";
import { Errno, SystemError, toRaw } from "../system/libc.ts";
import { ForeignConnections } from "./foreign_connections.ts";
import type { Inode, OpenFile } from "./inode.ts";
import { type Link, LocalInode, rawPathOf } from "./local_inode.ts";
import type { Namespace } from "./namespace.ts";
import { ReplicatedInode } from "./replicated_inode.ts";
import { isCallOf } from "./request_origin.ts";
import { SingleFileVolumes } from "./single_file_volumes.ts";

const FALLOC_KEEP_SIZE = 1;
const RENAME_EXCHANGE = 2;

const ERRNO: Readonly<Record<RejectionReason, number>> = {
  "no space": Errno.NOSPC,
  "not replicated": Errno.IO,
  "changed underneath": Errno.PERM,
  "standby": Errno.ROFS,
  "file too large": Errno.FBIG,
  "path too long": Errno.NAMETOOLONG,
  // `mv` and most libraries then copy the files instead.
  "too many paths to move": Errno.XDEV,
};

/**
 * Passes the operations on ordinary files through the guard of `--files`. Between roles, and for a named
 * database's files, each method only calls `work`.
 */
export class GuardedOperations {
  readonly #guard: ChangeGuard | undefined;
  readonly #names: Pick<Namespace, "isReplicated" | "mapped">;
  readonly #report: (message: string) => void;
  readonly #foreign: ForeignConnections;
  readonly #synced = new WeakSet<OpenFile>();
  readonly #volumes: SingleFileVolumes;

  constructor(
    guard: ChangeGuard | undefined,
    names: Pick<Namespace, "isReplicated" | "mapped" | "root">,
    report: (message: string) => void,
  ) {
    this.#guard = guard;
    this.#names = names;
    this.#report = report;
    this.#volumes = new SingleFileVolumes(names.root, report);
    this.#foreign = new ForeignConnections(report);
  }

  access<T>(inode: Inode, isWriting: boolean, work: () => MaybePromise<T>): MaybePromise<T> {
    return andThen(this.#onFile(inode, () => {}, (guard, file) => guard.access(file, isWriting)), work);
  }

  read(inode: Inode, at: number, work: () => MaybePromise<Uint8Array>): MaybePromise<Uint8Array> {
    return andThen(this.access(inode, false, work), (bytes) => {
      if (inode instanceof LocalInode) this.#guard?.amendRead(fileOf(inode), at, bytes);
      return bytes;
    });
  }

  write(inode: Inode, handle: number, call: WriteCall, work: () => MaybePromise<void>): MaybePromise<void> {
    return this.#onFile(inode, work, (guard, file) => guard.write({ ...file, handle }, call, work));
  }

  change(inode: Inode, size: number | undefined, work: () => MaybePromise<void>): MaybePromise<void> {
    return this.#onFile(inode, work, (guard, file) => guard.change(file, size, work));
  }

  /** The other modes change content without a write. Programs fall back to writing zeros. */
  allocate(inode: Inode, end: number, mode: number, work: () => MaybePromise<void>): MaybePromise<void> {
    return this.#onFile(inode, work, (guard, file) => {
      if ((mode & ~FALLOC_KEEP_SIZE) !== 0) throw new SystemError(Errno.OPNOTSUPP);
      return guard.change(file, end, work);
    });
  }

  /** A named database's fsync can follow its commit point, so it never waits or fails. */
  sync(inode: Inode, opened: OpenFile, thread: number, handle?: number): MaybePromise<void> {
    return this.#onFile(inode, () => opened.sync(), (guard, file) => {
      const isFirst = !this.#synced.has(opened);
      this.#synced.add(opened);
      return Promise.all([guard.sync({ file: { ...file, handle }, thread, isFirst }), opened.sync()]).then(
        () => {},
      );
    });
  }

  /** Sets or releases a lock. If SQLite thereby ends a commit that fails, it still loses the lock. */
  lock<T>(inode: Inode, lock: RangeLock, work: () => MaybePromise<T>): MaybePromise<T> {
    const isRemoved = (held: RangeLock): boolean =>
      lock.type !== "write" && held.owner === lock.owner && overlaps(held, lock);
    const change = (): MaybePromise<T> => this.changeLocks(inode, isRemoved, work);
    if (!inode.locks.some((held) => isSqliteLock(held) && held.type === "write" && isRemoved(held))) {
      return change();
    }
    return attempt(
      () => this.#onFile(inode, () => {}, (guard, file) => guard.endExclusiveLock(file)),
      change,
      (error) => andThen(change(), () => Promise.reject(error)),
    );
  }

  /** Call before a file is opened for reading and writing, as SQLite does to roll a journal back. */
  beforeUpdate(inode: Inode, thread: number): void {
    if (!(inode instanceof LocalInode) || !this.#guard?.isLiveJournal(fileOf(inode))) return;
    if (this.#foreign.mayRecoverWithoutLock(inode, thread)) return;
    this.#foreign.requireLock(inode, (pid) => isCallOf(pid, thread));
  }

  /** Call after a thread has opened or created a file. */
  noteOpen(inode: Inode, opened: OpenFile, thread: number): void {
    if (this.#guard !== undefined && inode instanceof LocalInode) {
      this.#foreign.noteOpen(inode, opened, thread);
    }
  }

  /** Call when an open file asks for a lock, or is closed. */
  forgetOpen(opened: OpenFile): void {
    this.#foreign.forget(opened);
  }

  /** Call before each lock. See `ChangeGuard.beforeLock` for the result. */
  beforeLock(inode: Inode, lock: RangeLock): Promise<void> | undefined {
    if (!(inode instanceof LocalInode) || lock.type === "unlock") return undefined;
    if (isSqliteLock(lock)) return this.#guard?.beforeLock(fileOf(inode));
    const opensIndex = lock.first === OPEN_LOCK && lock.last === OPEN_LOCK &&
      inode.links[0]?.name.endsWith("-shm");
    if (opensIndex && this.#guard?.replicates(fileOf(inode))) {
      this.#foreign.requireLock(inode, (pid) => pid === lock.pid);
    }
  }

  /** Call when a file was opened for reading and writing. It must not be used if this throws. */
  checkWriter(inode: Inode, opened: OpenFile, thread: number): void {
    if (inode instanceof ReplicatedInode && inode.name.side === undefined) {
      this.#volumes.requireNone(toRaw(inode.name.text), thread);
    } else if (inode instanceof LocalInode && this.#guard?.replicates(fileOf(inode))) {
      this.#volumes.checkOpened(inode, opened, thread);
    }
  }

  /** Call before each lock. */
  checkLocker(inode: Inode, opened: OpenFile, lock: RangeLock): void {
    if (inode instanceof LocalInode && isSqliteLock(lock)) this.#volumes.checkLocked(inode, opened, lock.pid);
  }

  close(inode: Inode): MaybePromise<void> {
    return this.#onFile(inode, () => {}, (guard, file) => guard.close(file));
  }

  /** Runs work that may change a file's locks, and removes or downgrades the given ones. */
  changeLocks<T>(
    inode: Inode,
    isRemoved: (lock: RangeLock) => boolean,
    work: () => MaybePromise<T>,
  ): MaybePromise<T> {
    const guard = this.#guard;
    if (guard === undefined || !(inode instanceof LocalInode)) return work();
    const [file, { locks }] = [fileOf(inode), inode];
    const walWriter = locks.writerAt(WRITE_LOCK);
    const checked = walWriter && isRemoved(walWriter)
      ? guard.endWalWriteLock(file, this.#names.mapped(inode))
      : undefined;
    return andThen(andThen(checked, work), (result) => {
      this.#foreign.noteLocks(inode);
      guard.noteLocks(file, {
        isLocked: locks.some(isSqliteLock),
        isReserved: locks.writerAt(RESERVED_LOCK) !== undefined,
        writerPid: locks.writerAt(SHARED_LOCK)?.pid,
      });
      return result;
    });
  }

  create<T>(link: Link, isDirectory: boolean, work: () => T): MaybePromise<T> {
    return this.#onNames([link], work, (guard, [path]) => guard.create(path!, isDirectory, work));
  }

  remove(link: Link, thread: number, work: () => MaybePromise<void>): MaybePromise<void> {
    return this.#onNames(
      [link],
      work,
      (guard, paths) => guard.remove(paths[0]!, thread, this.#atSamePaths([link], paths, work)),
    );
  }

  rename(from: Link, to: Link, flags: number, work: () => void): MaybePromise<void> {
    const isExchange = (flags & RENAME_EXCHANGE) !== 0;
    return this.#onNames(
      [from, to],
      work,
      (guard, paths) =>
        guard.rename(paths[0]!, paths[1]!, isExchange, this.#atSamePaths([from, to], paths, work)),
    );
  }

  link<T>(inode: LocalInode, to: Link, work: () => T): MaybePromise<T> {
    return this.#onNames(
      [to],
      work,
      (guard, paths) => guard.link(fileOf(inode), paths[0]!, this.#atSamePaths([to], paths, work)),
    );
  }

  /** While delayed work waits, a directory above it may be renamed. The kernel then looks up the paths again. */
  #atSamePaths<T>(links: readonly Link[], paths: readonly Path[], work: () => T): () => T {
    return () => {
      if (links.some((link, index) => pathOfLink(link) !== paths[index])) throw new SystemError(Errno.STALE);
      return work();
    };
  }

  #onFile(
    inode: Inode,
    work: () => MaybePromise<void>,
    guarded: (guard: ChangeGuard, file: GuardedFile) => MaybePromise<void>,
  ): MaybePromise<void> {
    const guard = this.#guard;
    if (guard === undefined || !(inode instanceof LocalInode)) return work();
    return this.#translated(() => guarded(guard, fileOf(inode)));
  }

  #onNames<T>(
    links: readonly Link[],
    work: () => MaybePromise<T>,
    guarded: (guard: ChangeGuard, paths: readonly Path[]) => MaybePromise<T>,
  ): MaybePromise<T> {
    const guard = this.#guard;
    if (guard === undefined || links.some((link) => this.#names.isReplicated(link))) return work();
    const paths = links.map(pathOfLink).filter((path) => path !== undefined);
    if (paths.length < links.length) throw new SystemError(Errno.NOENT);
    return this.#translated(() => guarded(guard, paths));
  }

  #translated<T>(work: () => MaybePromise<T>): MaybePromise<T> {
    return attempt(work, (result) => result, (error) => {
      if (!(error instanceof Rejection)) throw error;
      this.#report(error.message);
      throw new SystemError(ERRNO[error.reason]);
    });
  }
}

/** Every connection that is using a database has a lock that starts here. */
function isSqliteLock({ first }: RangeLock): boolean {
  return first === SHARED_LOCK;
}

function fileOf(inode: LocalInode): GuardedFile {
  return {
    identity: inode.identity,
    path: () => rawPathOf(inode),
    status: () => localStatusOf(inode.status()),
  };
}

/** Returns undefined if the directory was deleted. */
function pathOfLink({ parent, name }: Link): Path | undefined {
  const above = rawPathOf(parent);
  return above === undefined ? undefined : joinPath(above, name);
}
