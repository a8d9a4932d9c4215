import { andThen, catching, type MaybePromise } from "../../../base/async/maybe_promise.ts";
import { FrameHeader } from "../../sqlite_format/wal_format.ts";
import type { ChangeGuard, GuardedFile, SyncCall } from "../change_guard.ts";
import type { ChangeTracker } from "../owner/change_tracker.ts";
import type { Entry } from "../entry.ts";
import { isRolledBack } from "./rollback_check.ts";
import { SqliteConnections } from "./sqlite_connections.ts";
import {
  databaseOf,
  finishedCommit,
  hotJournalHeader,
  isInWalMode,
  isSuperJournal,
  SALT_BYTES,
} from "./sqlite_files.ts";
import type { Path } from "../stored_format.ts";
import type { TrackedTree } from "../owner/tracked_tree.ts";
import type { WorkingCopy } from "../working_copy.ts";

/** The index of a WAL with two million frames. A larger `-shm` file is treated like any other. */
const WAL_INDEX_BYTES_MAX = 16 * 1024 * 1024;
/** While batches fail, a rollback or a checkpoint is sent as one batch, which takes twice its size in memory. */
const RECOVERY_BYTES_MAX = 128 * 1024 * 1024;

/**
 * Makes the commits of the SQLite databases among an owner's ordinary files wait for the cluster. They wait in the
 * call that commits, so SQLite sees a failure, and no reader sees the commit earlier. While the cluster rejects
 * changes, SQLite can still roll back, checkpoint and read.
 */
export class CommitGuard implements ChangeGuard {
  readonly #tracker: ChangeTracker;
  readonly #tree: TrackedTree;
  readonly #copy: WorkingCopy;
  readonly #connections: SqliteConnections;
  /** The offset of each WAL's commit frame that still lacks its checksum. */
  readonly #unsealed = new WeakMap<Entry, number>();

  constructor(tracker: ChangeTracker, tree: TrackedTree) {
    this.#tracker = tracker;
    this.#tree = tree;
    this.#copy = tree.copy;
    this.#connections = new SqliteConnections(tree.copy);
  }

  access(file: GuardedFile): void {
    this.#tracker.access(file);
  }

  write(
    file: GuardedFile,
    at: number,
    length: number,
    isMapped: boolean,
    work: () => void,
  ): MaybePromise<void> {
    this.#connections.noteUse(file);
    const entry = this.#tree.entryOf(file.identity);
    const path = entry?.paths[0];
    if (entry === undefined || path === undefined) {
      return this.#tracker.write(file, at, length, isMapped, work);
    }
    if (this.#isWalIndex(path) && at + length <= WAL_INDEX_BYTES_MAX) {
      return void this.#tracker.forceWrite(file, at, length, work);
    }
    const header = at === 0 ? hotJournalHeader(this.#copy.disk, path) : undefined;
    if (header !== undefined) return this.#zeroJournal(file, path, header, length, work);
    const paced = this.#mayRecover(file, path, at + length)
      ? this.#tracker.forceWrite(file, at, length, work)
      : this.#tracker.write(file, at, length, isMapped, work);
    return path.endsWith("-wal") ? this.#afterWalWrite(file, entry, path, at, length) ?? paced : paced;
  }

  change(file: GuardedFile, size: number | undefined, work: () => void): MaybePromise<void> {
    const path = this.#tree.entryOf(file.identity)?.paths[0];
    const change = (): MaybePromise<void> => this.#tracker.change(file, size, work);
    if (path === undefined) return change();
    if (size === 0 && hotJournalHeader(this.#copy.disk, path)) return this.#endJournal(path, change);
    return this.#isRebuilt(path) ? void change() : change();
  }

  create<T>(path: Path, isDirectory: boolean, work: () => T): MaybePromise<T> {
    const isForReader = !isDirectory && /-(wal|shm)$/.test(path) && this.#connections.uses(path);
    return isForReader
      ? this.#tracker.forceCreate(path, work)
      : this.#tracker.create(path, isDirectory, work);
  }

  remove(path: Path, thread: number, work: () => void): MaybePromise<void> {
    const remove = (): MaybePromise<void> => {
      this.#connections.expectDirectorySync(path, thread);
      return this.#tracker.remove(path, work);
    };
    if (this.#copy.byPath.get(path)?.type !== "file") return remove();
    if (isSuperJournal(path) || hotJournalHeader(this.#copy.disk, path)) {
      return this.#endJournal(path, remove);
    }
    return this.#isRebuilt(path) ? void remove() : remove();
  }

  rename(from: Path, to: Path, isExchange: boolean, work: () => void): MaybePromise<void> {
    return this.#tracker.rename(from, to, isExchange, work);
  }

  link<T>(file: GuardedFile, to: Path, work: () => T): MaybePromise<T> {
    return this.#tracker.link(file, to, work);
  }

  sync(call?: SyncCall): MaybePromise<void> {
    if (call === undefined || !this.#connections.isInnerSync(call)) return this.#tree.flush();
  }

  /**
   * SQLite closes a journal before it removes it. A commit should pause here during an election, because the kernel
   * locks the directory for the removal, which would delay its other files. The removal reports any failure.
   */
  close(file: GuardedFile): MaybePromise<void> {
    const path = this.#tree.entryOf(file.identity)?.paths[0];
    if (path === undefined || !hotJournalHeader(this.#copy.disk, path) || !this.#connections.uses(path)) {
      return;
    }
    if (!this.#tree.shipper.isFailing) return catching(() => this.#tree.flush(), () => {});
  }

  replicates(file: GuardedFile): boolean {
    return this.#tree.entryOf(file.identity) !== undefined;
  }

  noteLocks(file: GuardedFile, isLockedBySqlite: boolean): void {
    this.#connections.noteLocks(file, isLockedBySqlite);
  }

  /** With `journal_mode` `MEMORY` or `OFF`, and without an `fsync`, nothing else shows that a commit has ended. */
  endExclusiveLock(file: GuardedFile): MaybePromise<void> {
    const entry = this.#tree.entryOf(file.identity);
    const path = entry?.paths[0];
    if (path === undefined || !entry?.hasUnsentChanges || isInWalMode(this.#copy.disk, path)) return;
    return this.#tree.flush();
  }

  /** Returns undefined unless the write has finished a commit. */
  #afterWalWrite(
    file: GuardedFile,
    entry: Entry,
    path: Path,
    at: number,
    length: number,
  ): Promise<void> | undefined {
    using wal = this.#copy.disk.open(path, "read");
    const commit = finishedCommit(wal, at, length, this.#unsealed.get(entry));
    if (commit === undefined) return undefined;
    if (!commit.isSealed) return void this.#unsealed.set(entry, commit.at);
    this.#unsealed.delete(entry);
    return this.#flushOrUndo(file, path, commit.at + FrameHeader.salt, new Uint8Array(SALT_BYTES));
  }

  /** With `journal_mode = PERSIST` or exclusive locking, SQLite commits by overwriting the journal's header. */
  #zeroJournal(
    file: GuardedFile,
    path: Path,
    header: Uint8Array,
    length: number,
    work: () => void,
  ): MaybePromise<void> {
    const isRollback = this.#endsRollback(path);
    void this.#tracker.forceWrite(file, 0, length, work);
    if (!isRollback) return this.#flushOrUndo(file, path, 0, header);
  }

  /** If the cluster rejects a commit, these bytes cancel it. A recovery would otherwise apply it after all. */
  async #flushOrUndo(file: GuardedFile, path: Path, at: number, bytes: Uint8Array): Promise<void> {
    try {
      await this.#tree.flush();
    } catch (error) {
      if (this.#connections.uses(path) && this.#copy.disk.status(path)?.identity === file.identity) {
        using opened = this.#copy.disk.open(path, "write");
        void this.#tracker.forceWrite(file, at, bytes.length, () => opened.writeAt(bytes, at));
      }
      throw error;
    }
  }

  /** A removal or a truncation cannot be undone, so the cluster must first accept the transaction's pages. */
  async #endJournal(path: Path, end: () => MaybePromise<void>): Promise<void> {
    if (this.#endsRollback(path)) return await end();
    if (isSuperJournal(path) || this.#connections.uses(path)) await this.#tree.flush();
    using journal = this.#copy.disk.open(path, "write");
    try {
      await andThen(end(), () => this.#tree.flush());
    } catch (error) {
      // After a failed removal, the kernel keeps the name for a moment, and SQLite would still apply the journal.
      if (journal.status().links === 0) journal.truncate(0);
      throw error;
    }
  }

  /** A rollback must end its journal even while batches fail, because the journal may be what exceeds a quota. */
  #endsRollback(journal: Path): boolean {
    return this.#tree.shipper.isFailing && isRolledBack(this.#copy.disk, journal);
  }

  /** While batches fail, a rollback may overwrite its database, and a checkpoint may also extend it. */
  #mayRecover(file: GuardedFile, path: Path, end: number): boolean {
    const { isFailing, backlog } = this.#tree.shipper;
    if (!isFailing || backlog.bytes > RECOVERY_BYTES_MAX) return false;
    if (path !== databaseOf(path) || !this.#connections.uses(path)) return false;
    return end <= file.status().size || isInWalMode(this.#copy.disk, path);
  }

  /** Readers create, shorten and remove these files too, so those calls must not wait for the backlog. */
  #isRebuilt(path: Path): boolean {
    return this.#isWalIndex(path) || path.endsWith("-wal") && this.#copy.disk.status(path)?.size === 0;
  }

  #isWalIndex(path: Path): boolean {
    return path.endsWith("-shm") && this.#copy.byPath.has(databaseOf(path));
  }
}
