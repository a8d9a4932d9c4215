import { andThen, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { SHARED_LOCK } from "../../../core/mount/database_locks.ts";
import type { CommittedView } from "../../../core/mount/directory/standby/committed_view.ts";
import type { StandbyReaders } from "../../../core/mount/directory/standby/standby_readers.ts";
import { type Path, textOfPath } from "../../../core/mount/directory/stored_format.ts";
import { databaseOf } from "../../../core/mount/directory/unnamed/sqlite_files.ts";
import type { RangeLock } from "../../../core/mount/range_locks.ts";
import { READ_LOCKS } from "../../../core/mount/sqlite_format/wal_index_format.ts";
import { addToSchemaCookie, pageSizeOf } from "../../../core/pages/database_header.ts";
import type { Channel } from "../fuse/channel.ts";
import type { Reply } from "../fuse/replies.ts";
import type { Descriptor } from "../system/descriptor.ts";
import { Errno, Open, SystemError } from "../system/libc.ts";
import type { Inode } from "./inode.ts";
import { LocalInode, rawPathOf } from "./local_inode.ts";
import { openBelow, SideInode } from "./side_inode.ts";
import { StandbySides } from "./standby_sides.ts";

/** A replacement can have the same schema cookie as the former file. No schema changes this often. */
const COOKIE_STEP = 2 ** 20;

type User = string | number;

/** A database file that SQLite has locked at some time. */
interface Database {
  readonly view: CommittedView;
  /** The processes that use its WAL, with their index. They keep their lock on the file between transactions. */
  readonly walUsers: Map<User, SideInode>;
  /** The inode's `followCount` at its first transaction without a WAL, whose connection may still have that schema. */
  rollbackModeSince: number | undefined;
  /** Resolves when the kernel has dropped what it cached before the view's last change. */
  ready: Promise<void>;
}

/**
 * Follows SQLite's read transactions on a standby. One lasts as long as the shared lock on its database, or in WAL mode
 * as long as a read lock in the index. Its first lock is granted once the files are one version, and the kernel has
 * nothing older.
 */
export class StandbyReads {
  readonly sides: StandbySides;
  readonly #readers: StandbyReaders;
  readonly #root: Descriptor;
  readonly #channel: Pick<Channel, "invalidate">;
  readonly #report: (message: string) => void;
  readonly #databases = new WeakMap<Inode, Database>();
  /** The database files that have SQLite's lock, or are about to get it. A replaced file shares its path. */
  readonly #locked = new Map<Path, Set<LocalInode>>();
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
    this.sides = new StandbySides(
      root,
      (path) => readers.isFollowed(path),
      (path) => this.#lockedAt(path).map((file) => ({ file, view: this.#databases.get(file)!.view })),
    );
  }

  amendRead(inode: Inode, at: number, bytes: Uint8Array): Uint8Array {
    this.#databases.get(inode)?.view.amend(at, bytes);
    const followCount = inode instanceof LocalInode ? inode.followCount : 0;
    if (followCount > 0 && at === 0 && pageSizeOf(bytes) !== undefined) {
      addToSchemaCookie(bytes, followCount * COOKIE_STEP);
    }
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
    for (const user of walUsers?.keys() ?? []) {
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
        walUsers: new Map(),
        rollbackModeSince: known?.rollbackModeSince,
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
      await Promise.all(files.map((file) => this.#prepare(file)));
      if (inode instanceof SideInode) this.#noteWalUser(inode, userOf(lock));
      else this.#noteMode(inode as LocalInode);
      const reply = await set();
      if (!this.#holding.has(inode)) {
        this.#holding.set(inode, database);
        this.#readers.join(database);
      }
      if (inode instanceof SideInode) files.forEach((file) => this.noteLocks(file));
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
      this.#followPath(file, view.path);
      if (!await view.update()) return;
      const sides = this.sides.of(view.path);
      for (const side of sides) side.noteChange();
      await Promise.all([file, ...sides].map(({ id }) => this.#channel.invalidate(id, 0, 0)));
    });
  }

  /** If the owner has replaced the database, a connection must not read the old file with the new one's journal. */
  #followPath(file: LocalInode, path: Path): void {
    using current = openBelow(this.#root, path, Open.RDONLY);
    if (current === undefined) this.#fail(path, "the owner deleted or moved it; close its connections");
    file.follow(current);
  }

  #noteMode(file: LocalInode): void {
    const database = this.#databases.get(file)!;
    if (database.view.walPageSize === undefined) database.rollbackModeSince ??= file.followCount;
  }

  /**
   * Fails unless the process can use this index. A connection cannot follow a replacement into a WAL, because a frame's
   * checksum covers the schema cookie. Two inodes cannot share an index either: SQLite takes them for two databases, so
   * closing one would release the other's locks.
   */
  #noteWalUser(index: SideInode, user: User): void {
    const path = databaseOf(index.path);
    const files = this.#lockedAt(path).filter((file) =>
      file.locks.some((lock) => userOf(lock) === user) &&
      (this.#databases.get(file)!.walUsers.get(user) ?? index) === index
    );
    const mayHaveFormerSchema = (file: LocalInode): boolean =>
      (this.#databases.get(file)!.rollbackModeSince ?? Infinity) < file.followCount;
    if (!this.sides.isCurrent(index) || files.length > 1 || files.some(mayHaveFormerSchema)) {
      this.#fail(path, "the owner replaced it after a connection was opened; reopen the connection");
    }
    for (const file of files) this.#databases.get(file)!.walUsers.set(user, index);
  }

  #fail(database: Path, reason: string): never {
    this.#report(`Cannot read ${textOfPath(database)} on the standby: ${reason}`);
    throw new SystemError(Errno.IO);
  }

  #lockedAt(path: Path): LocalInode[] {
    return [...this.#locked.get(path) ?? []];
  }
}

function isSharedLock({ first }: RangeLock): boolean {
  return first === SHARED_LOCK;
}

function isReadLock({ first }: RangeLock): boolean {
  return first >= READ_LOCKS.first && first <= READ_LOCKS.last;
}

/** An open file description lock has another owner in each file. The mount may not see a process's ID. */
function userOf({ pid, owner }: RangeLock): User {
  return pid === 0 ? owner : pid;
}
