import { RecentMap } from "../../../base/collections/recent_map.ts";
import type { GuardedFile, SqliteLocks, SyncCall } from "../change_guard.ts";
import { databaseOf, isWal, journalStateOf } from "./sqlite_files.ts";
import { parentOf, type Path } from "../stored_format.ts";
import type { WorkingCopy } from "../working_copy.ts";

/** `hasChanged` lasts from a write until the end of a journal is recognized. */
type LockedFile = SqliteLocks & { hasChanged: boolean };

/** A thread is remembered only between two of its system calls. Forgetting one makes its `fsync` wait. */
const THREADS_MAX = 64;

/**
 * Knows from their locks which files SQLite is using as databases, and which `fsync` calls are its own. Those only
 * order its writes, which every batch does too, unless the database may have a commit that no other call waits for.
 */
export class SqliteConnections {
  readonly #copy: WorkingCopy;
  /** The locked files by identity. */
  readonly #locked = new Map<string, LockedFile>();
  /** For each database, the thread whose next call may sync its directory. */
  readonly #syncingThreads = new RecentMap<Path, number>(THREADS_MAX);
  readonly #syncingDatabases = new RecentMap<number, Path>(THREADS_MAX);

  constructor(copy: WorkingCopy) {
    this.#copy = copy;
  }

  noteLocks(file: GuardedFile, locks: SqliteLocks): void {
    const hasChanged = locks.writerPid !== undefined && this.#locked.get(file.identity)?.hasChanged === true;
    if (locks.isLocked) this.#locked.set(file.identity, { ...locks, hasChanged });
    else this.#locked.delete(file.identity);
    this.noteUse(file);
  }

  isLocked(file: GuardedFile): boolean {
    return this.#locked.has(file.identity);
  }

  /** Whether SQLite has locked the database at this path, or the one that this side file belongs to. */
  uses(path: Path): boolean {
    return this.#locksOf(path) !== undefined;
  }

  /** Whether SQLite has a write transaction in the database that this journal belongs to. */
  isWriting(journal: Path): boolean {
    const locks = this.#locked.get(this.#copy.byPath.get(databaseOf(journal))?.identity ?? "");
    return locks?.isReserved === true || locks?.writerPid !== undefined;
  }

  /** Whether the transaction that is committing one database may include another. */
  mayShareWriter(other: Path, database: Path): boolean {
    const locks = this.#locksOf(other);
    return locks === undefined ||
      locks.writerPid !== undefined && locks.writerPid === this.#locksOf(database)?.writerPid;
  }

  /** Call for each write to a file that may be a database. */
  noteChange(file: GuardedFile): void {
    const locks = this.#locked.get(file.identity);
    if (locks !== undefined) locks.hasChanged = true;
  }

  /** Call when a journal has ended with a rollback, or with a commit that the cluster has. */
  noteEnd(journal: Path): void {
    const locks = this.#locksOf(journal);
    if (locks !== undefined) locks.hasChanged = false;
  }

  hasUnendedChanges(path: Path): boolean {
    return this.#locksOf(path)?.hasChanged === true;
  }

  /** Call for each write and lock. It shows that SQLite is past any sync of the database's directory. */
  noteUse(file: GuardedFile): void {
    const path = this.#syncingThreads.size === 0 ? undefined : file.path();
    if (path !== undefined) this.#syncingThreads.delete(databaseOf(path));
  }

  /** SQLite may sync the directory after it has removed a side file, and after the first sync of one. */
  expectDirectorySync(path: Path, thread: number): void {
    if (thread === 0 || path === databaseOf(path) || !this.uses(path)) return;
    this.#syncingThreads.set(databaseOf(path), thread);
    this.#syncingDatabases.set(thread, databaseOf(path));
  }

  /** Whether a call is SQLite's own, and no commit depends on it. */
  isInnerSync({ file, thread, isFirst }: SyncCall): boolean {
    const path = file.path();
    if (path === undefined) return false;
    const syncing = this.#syncingDatabases.get(thread);
    this.#syncingDatabases.delete(thread);
    if (syncing !== undefined && parentOf(syncing) === path) {
      return this.#syncingThreads.get(syncing) === thread && this.#needsNoSync(syncing, true);
    }
    if (!this.uses(path)) return false;
    if (isFirst) this.expectDirectorySync(path, thread);
    const isJournal = path.endsWith("-journal") && journalStateOf(this.#copy.disk, path) === "inactive";
    return this.#needsNoSync(databaseOf(path), isJournal);
  }

  /**
   * Without a journal or a WAL that can be read, an `fsync` is what commits.
   * @param followsJournal whether the call syncs a journal that has no magic, or its directory. SQLite does so before
   * it changes the database, and after it has ended the journal.
   */
  #needsNoSync(database: Path, followsJournal: boolean): boolean {
    const { disk, exclusions } = this.#copy;
    return followsJournal && !this.hasUnendedChanges(database) || exclusions.has(database, false) ||
      journalStateOf(disk, `${database}-journal`) === "hot" || isWal(disk, `${database}-wal`);
  }

  #locksOf(path: Path): LockedFile | undefined {
    if (this.#locked.size === 0) return undefined;
    return this.#locked.get(this.#copy.disk.status(databaseOf(path))?.identity ?? "");
  }
}
