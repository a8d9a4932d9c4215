import { andThen, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { SHARED_LOCK } from "../../../core/mount/database_locks.ts";
import { SIDE_SUFFIX } from "../../../core/mount/directory/exclusions.ts";
import type { CommittedView } from "../../../core/mount/directory/standby/committed_view.ts";
import type { StandbyReaders } from "../../../core/mount/directory/standby/standby_readers.ts";
import { joinPath, type Path, textOfPath } from "../../../core/mount/directory/stored_format.ts";
import { databaseOf } from "../../../core/mount/directory/unnamed/sqlite_files.ts";
import { SIDES } from "../../../core/mount/mounted_database.ts";
import type { RangeLock } from "../../../core/mount/range_locks.ts";
import { READ_LOCKS } from "../../../core/mount/sqlite_format/wal_index_format.ts";
import type { Channel } from "../fuse/channel.ts";
import type { Reply } from "../fuse/replies.ts";
import type { Descriptor } from "../system/descriptor.ts";
import { Errno, Open, SystemError } from "../system/libc.ts";
import type { Inode } from "./inode.ts";
import { type Link, LocalInode, openLink, rawPathOf } from "./local_inode.ts";
import { openBelow, SideInode } from "./side_inode.ts";

/** A database file that SQLite has locked at some time. */
interface Database {
  readonly view: CommittedView;
  /** The processes that use its WAL. They keep their lock on the file between transactions. */
  readonly walUsers: Set<string | number>;
  /** Resolves when the kernel has dropped what it cached before the view's last change. */
  ready: Promise<void>;
}

/**
 * Follows SQLite's read transactions on a standby. One lasts as long as the shared lock on its database, or in WAL mode
 * as long as a read lock in the index. Its first lock is granted once the files are one version, and the kernel has
 * nothing older.
 */
export class StandbyReads {
  readonly #readers: StandbyReaders;
  readonly #root: Descriptor;
  readonly #channel: Pick<Channel, "invalidate">;
  readonly #report: (message: string) => void;
  readonly #databases = new WeakMap<Inode, Database>();
  /** The database files that have SQLite's lock, or are about to get it. A replaced file shares its path. */
  readonly #locked = new Map<Path, Set<LocalInode>>();
  readonly #sides = new Map<Path, SideInode>();
  /** The inodes whose locks keep a database unchanged. */
  readonly #holding = new Map<Inode, Path>();
  /** The delayed requests by ID. Each occupies a thread of a reader, which limits their number. */
  readonly #waiting = new Map<
    number,
    { readonly inode: Inode; readonly canceled: PromiseWithResolvers<false>; aborted: boolean }
  >();

  constructor(
    readers: StandbyReaders,
    root: Descriptor,
    channel: Pick<Channel, "invalidate">,
    report: (message: string) => void,
  ) {
    this.#report = report;
    this.#readers = readers;
    this.#root = root;
    this.#channel = channel;
  }

  /**
   * Returns the inode of a database whose WAL is in use, even if the file was replaced. SQLite would take a second inode
   * for another database, and closing a connection to one would release the other's locks in their shared index.
   */
  findDatabase({ parent, name }: Link): LocalInode | undefined {
    const directory = this.#locked.size > 0 ? rawPathOf(parent) : undefined;
    if (directory === undefined) return undefined;
    const path = joinPath(directory, name);
    const inode = this.#lockedAt(path).find((file) => this.#databases.get(file)!.walUsers.size > 0);
    return inode !== undefined && this.#followPath(inode, path) ? inode : undefined;
  }

  /**
   * Returns undefined unless the name is a side file's. A reader in WAL mode needs both of its files, so they exist
   * while their database is locked. The kernel must not remember that one is missing.
   */
  findSide({ parent, name }: Link, newId: () => number): SideInode | undefined {
    const directory = SIDE_SUFFIX.test(name) ? rawPathOf(parent) : undefined;
    const path = directory === undefined ? undefined : joinPath(directory, name);
    if (path === undefined || !this.#readers.isFollowed(path)) return undefined;
    using file = openBelow(this.#root, path, Open.PATH);
    if (file === undefined && hasEntry(parent, name)) return undefined;
    const [database] = path.endsWith("-journal") ? [] : this.#lockedAt(databaseOf(path));
    const status = (file ?? database)?.status();
    if (status === undefined) throw new SystemError(Errno.NOENT);
    const views = (): CommittedView[] =>
      this.#lockedAt(databaseOf(path)).map((inode) => this.#databases.get(inode)!.view);
    const side = this.#sides.get(path) ??
      new SideInode(newId(), path, this.#root, status, views, () => this.#sides.delete(path));
    this.#sides.set(path, side);
    return side;
  }

  amendRead(inode: Inode, at: number, bytes: Uint8Array): Uint8Array {
    this.#databases.get(inode)?.view.amend(at, bytes);
    return bytes;
  }

  /** Calls `set` for any change of a lock, after a delay if it starts a read transaction. */
  lock(
    inode: Inode,
    lock: RangeLock,
    requestId: number,
    set: () => MaybePromise<Reply>,
  ): MaybePromise<Reply> {
    const database = lock.type === "read" ? this.#databaseFor(inode, lock) : undefined;
    if (database !== undefined) return this.#beginRead(inode, database, lock, requestId, set);
    return andThen(set(), (reply) => {
      this.noteLocks(inode);
      return reply;
    });
  }

  /** Call after an inode may have lost a lock. */
  noteLocks(inode: Inode): void {
    const { view, walUsers } = this.#databases.get(inode) ?? {};
    const isWaiting = this.#waiting.values().some((waiter) => waiter.inode === inode);
    for (const user of walUsers ?? []) {
      if (!inode.locks.some((lock) => userOf(lock) === user)) walUsers!.delete(user);
    }
    if (view !== undefined && !isWaiting && !inode.locks.some(isSharedLock)) {
      this.#locked.get(view.path)?.delete(inode as LocalInode);
      if (this.#locked.get(view.path)?.size === 0) this.#locked.delete(view.path);
    }
    const held = this.#holding.get(inode);
    const isReading = (lock: RangeLock): boolean =>
      walUsers === undefined ? isReadLock(lock) : isSharedLock(lock) && !walUsers.has(userOf(lock));
    if (held === undefined || inode.locks.some(isReading)) return;
    this.#holding.delete(inode);
    this.#readers.end(held);
  }

  /** A signal ends the wait. The kernel repeats the call unless the signal stops the reader. */
  interrupt(requestId: number): void {
    const waiter = this.#waiting.get(requestId);
    if (waiter === undefined) return;
    waiter.aborted = true;
    waiter.canceled.resolve(false);
  }

  /** Returns undefined unless the lock starts a read transaction in a replicated database. */
  #databaseFor(inode: Inode, lock: RangeLock): Path | undefined {
    if (inode instanceof SideInode) {
      return inode.path.endsWith("-shm") && isReadLock(lock) ? databaseOf(inode.path) : undefined;
    }
    if (!(inode instanceof LocalInode) || !isSharedLock(lock)) return undefined;
    const path = rawPathOf(inode);
    if (path === undefined || !this.#readers.isFollowed(path)) return undefined;
    const known = this.#databases.get(inode);
    // A file that is open keeps the path that SQLite knows it by.
    if (known === undefined || known.view.path !== path && !this.#lockedAt(known.view.path).includes(inode)) {
      this.#databases.set(inode, {
        view: this.#readers.newView(path),
        walUsers: new Set(),
        ready: Promise.resolve(),
      });
    }
    const { view } = this.#databases.get(inode)!;
    this.#locked.set(view.path, new Set([...this.#lockedAt(view.path), inode]));
    return view.path;
  }

  async #beginRead(
    inode: Inode,
    database: Path,
    lock: RangeLock,
    requestId: number,
    set: () => MaybePromise<Reply>,
  ): Promise<Reply> {
    const waiter = { inode, canceled: Promise.withResolvers<false>(), aborted: false };
    this.#waiting.set(requestId, waiter);
    const begun = this.#readers.begin(database, waiter);
    try {
      if (!await Promise.race([begun, waiter.canceled.promise])) return Errno.INTR;
      const files = this.#lockedAt(database);
      if (inode instanceof SideInode) this.#requireOneFile(database, files, userOf(lock));
      await Promise.all(files.map((file) => this.#prepare(file)));
      const reply = await set();
      if (!this.#holding.has(inode)) {
        this.#holding.set(inode, database);
        this.#readers.join(database);
      }
      for (const file of inode instanceof SideInode ? files : []) {
        this.#databases.get(file)!.walUsers.add(userOf(lock));
        this.noteLocks(file);
      }
      return reply;
    } finally {
      this.#waiting.delete(requestId);
      this.noteLocks(inode);
      void begun.then((hasBegun) => hasBegun && this.#readers.end(database));
    }
  }

  /** Each lock waits for the work of the one before it, which may have found the change. */
  #prepare(file: LocalInode): Promise<void> {
    const database = this.#databases.get(file)!;
    const { view } = database;
    return database.ready = database.ready.catch(() => {}).then(async () => {
      if (!this.#followPath(file, view.path)) throw new SystemError(Errno.NOENT);
      if (!await view.update()) return;
      const sides = SIDES.flatMap((side) => this.#sides.get(`${view.path}-${side}`) ?? []);
      for (const side of sides) side.noteChange();
      await Promise.all([file, ...sides].map(({ id }) => this.#channel.invalidate(id, 0, 0)));
    });
  }

  /**
   * If the owner has replaced the database, a connection must not read the old file with the new one's WAL. Returns false
   * if the path has no file.
   */
  #followPath(file: LocalInode, path: Path): boolean {
    using current = openBelow(this.#root, path, Open.RDONLY);
    if (current !== undefined) file.follow(current);
    return current !== undefined;
  }

  /** A connection that did not use the WAL before a replacement has its own inode. See `findDatabase`. */
  #requireOneFile(path: Path, files: readonly LocalInode[], user: string | number): void {
    const isUsed = (file: LocalInode): boolean => file.locks.some((lock) => userOf(lock) === user);
    if (files.filter(isUsed).length < 2) return;
    this.#report(
      `Cannot read ${
        textOfPath(path)
      } safely: a process has connections from before and after the owner replaced it; ` +
        "reopen its connections",
    );
    throw new SystemError(Errno.IO);
  }

  #lockedAt(path: Path): LocalInode[] {
    return [...this.#locked.get(path) ?? []];
  }
}

function hasEntry(parent: LocalInode, name: string): boolean {
  using entry = openLink({ parent, name });
  return entry !== undefined;
}

function isSharedLock({ first }: RangeLock): boolean {
  return first === SHARED_LOCK;
}

function isReadLock({ first }: RangeLock): boolean {
  return first >= READ_LOCKS.first && first <= READ_LOCKS.last;
}

/** An open file description lock has another owner in each file. The mount may not see a process's ID. */
function userOf({ pid, owner }: RangeLock): string | number {
  return pid === 0 ? owner : pid;
}
