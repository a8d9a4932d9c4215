import { RecentMap } from "../../../base/collections/recent_map.ts";
import type { GuardedFile, SyncCall } from "../change_guard.ts";
import { databaseOf, hotJournalHeader, isWal } from "./sqlite_files.ts";
import { parentOf, type Path } from "../stored_format.ts";
import type { WorkingCopy } from "../working_copy.ts";

/** A thread is remembered only between two of its system calls. Forgetting one makes its `fsync` wait. */
const THREADS_MAX = 64;

/**
 * Knows from their locks which files SQLite is using as databases, and which `fsync` calls are its own. Those only
 * order its writes, which every batch does too, and its commits wait for the cluster in any case.
 */
export class SqliteConnections {
  readonly #copy: WorkingCopy;
  /** The identities of the locked files. */
  readonly #locked = new Set<string>();
  /** For each database, the thread whose next call may sync its directory. */
  readonly #syncingThreads = new RecentMap<Path, number>(THREADS_MAX);
  readonly #syncingDatabases = new RecentMap<number, Path>(THREADS_MAX);

  constructor(copy: WorkingCopy) {
    this.#copy = copy;
  }

  noteLocks(file: GuardedFile, isLocked: boolean): void {
    if (isLocked) this.#locked.add(file.identity);
    else this.#locked.delete(file.identity);
    this.noteUse(file);
  }

  /** Whether SQLite has locked the database at this path, or the one that this side file belongs to. */
  uses(path: Path): boolean {
    if (this.#locked.size === 0) return false;
    return this.#locked.has(this.#copy.disk.status(databaseOf(path))?.identity ?? "");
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
    const { disk, exclusions } = this.#copy;
    const path = file.path();
    if (path === undefined) return false;
    const syncing = this.#syncingDatabases.get(thread);
    this.#syncingDatabases.delete(thread);
    if (syncing !== undefined && parentOf(syncing) === path) {
      return this.#syncingThreads.get(syncing) === thread;
    }
    if (!this.uses(path)) return false;
    if (isFirst) this.expectDirectorySync(path, thread);
    const database = databaseOf(path);
    // Without a journal or a WAL that can be read, this call is what commits.
    return exclusions.has(database, false) || hotJournalHeader(disk, `${database}-journal`) !== undefined ||
      isWal(disk, `${database}-wal`) || path.endsWith("-journal") && this.#isUnfinished(path);
  }

  /** SQLite syncs a journal once before it writes the header's first bytes. An encrypted journal has other bytes. */
  #isUnfinished(journal: Path): boolean {
    using file = this.#copy.disk.open(journal, "read");
    const start = new Uint8Array(8);
    file.readAt(start, 0);
    return start.every((byte) => byte === 0);
  }
}
