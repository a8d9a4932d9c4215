import { andThen, catching, type MaybePromise } from "../../../base/async/maybe_promise.ts";
import type { Lease } from "../../lease.ts";
import type { MappedMemory } from "../../mapped_memory.ts";
import { JOURNAL_MAGIC } from "../../sqlite_format/journal_format.ts";
import type { ChangeGuard, GuardedFile, SqliteLocks, SyncCall, WriteCall } from "../change_guard.ts";
import type { Entry } from "../entry.ts";
import type { HotJournals } from "../life_cycle/hot_journals.ts";
import type { ChangeTracker } from "../owner/change_tracker.ts";
import type { TrackedTree } from "../owner/tracked_tree.ts";
import type { DirectoryPorts } from "../ports.ts";
import type { Path } from "../stored_format.ts";
import type { WorkingCopy } from "../working_copy.ts";
import { LocklessWriters } from "./lockless_writers.ts";
import { isRolledBack } from "./rollback_check.ts";
import { SqliteConnections } from "./sqlite_connections.ts";
import { databaseOf, isInWalMode, isSuperJournal, isWal, journalStateOf, startOf } from "./sqlite_files.ts";
import { SuperJournals } from "./super_journals.ts";
import { UnprotectedCommits } from "./unprotected_commits.ts";
import { WalGuard } from "./wal_guard.ts";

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
  readonly unprotected: UnprotectedCommits;
  readonly #tracker: ChangeTracker;
  readonly #tree: TrackedTree;
  readonly #copy: WorkingCopy;
  readonly #connections: SqliteConnections;
  readonly #lockless: LocklessWriters;
  readonly #hotJournals: HotJournals;
  readonly #wals: WalGuard;
  readonly #superJournals: SuperJournals;

  constructor(
    tracker: ChangeTracker,
    tree: TrackedTree,
    hotJournals: HotJournals,
    lease: Lease,
    ports: DirectoryPorts,
  ) {
    this.#hotJournals = hotJournals;
    this.#tracker = tracker;
    this.#tree = tree;
    this.#copy = tree.copy;
    this.#connections = new SqliteConnections(tree.copy);
    this.#lockless = new LocklessWriters(tree.copy);
    this.unprotected = new UnprotectedCommits(ports);
    this.#wals = new WalGuard({
      tracker,
      tree,
      lease,
      report: ports.report,
      flushOrUndo: (...given) => this.#flushOrUndo(...given),
    });
    this.#superJournals = new SuperJournals(tracker, tree, this.#connections, lease);
    this.#superJournals.resume(hotJournals.leftOver, hotJournals.superJournals);
  }

  access(file: GuardedFile): void {
    this.#tracker.access(file);
  }

  amendRead(file: GuardedFile, at: number, bytes: Uint8Array): void {
    this.#superJournals.amendRead(file.identity, at, bytes);
  }

  write(file: GuardedFile, call: WriteCall, work: () => void): MaybePromise<void> {
    const { at, bytes: { length }, isMapped } = call;
    this.#connections.noteUse(file);
    const write = (): MaybePromise<void> => this.#tracker.write(file, at, length, isMapped, work);
    const forceWrite = (): MaybePromise<void> => this.#tracker.forceWrite(file, at, length, work);
    const entry = this.#tree.entryOf(file.identity);
    const path = entry?.paths[0];
    if (entry === undefined || path === undefined) return write();
    if (this.#isWalIndex(path) && at + length <= WAL_INDEX_BYTES_MAX) return void forceWrite();
    if (path.endsWith("-wal")) {
      this.#noteWalWrite(path, at);
      return this.#wals.write(file, entry, call, work);
    }
    if (path.endsWith("-journal")) {
      const mark = this.#connections.isWriting(path) ? "sqlite" : this.#lockless.markFor(entry, file, call);
      this.#copy.journalMarks.set(path, mark);
      return at < JOURNAL_MAGIC.length && this.#endsTransaction(path)
        ? this.#overwriteJournal(file, entry, at + length, forceWrite)
        : this.#superJournals.writeJournal(entry, call, write);
    }
    this.#connections.noteChange(file);
    // Another program is overwriting the database, so its journal no longer belongs to it.
    const isSqlite = this.#connections.isLocked(file) || this.#lockless.mayWrite(path, file);
    if (!isSqlite && this.#copy.journalMarks.set(`${path}-journal`, "stored")) {
      this.#tracker.touch(`${path}-journal`);
    }
    this.#superJournals.noteDatabaseChange(path, file.handle);
    this.unprotected.noteWrite(entry, call, this.#connections.isLocked(file));
    return this.#mayRecover(file, path, at + length) ? forceWrite() : write();
  }

  change(file: GuardedFile, size: number | undefined, work: () => void): MaybePromise<void> {
    const entry = this.#tree.entryOf(file.identity);
    const path = entry?.paths[0];
    const change = (): MaybePromise<void> => this.#tracker.change(file, size, work);
    if (entry === undefined || path === undefined) return change();
    if (path.endsWith("-wal")) this.#wals.noteChange(entry, size);
    if (size === 0 && this.#endsTransaction(path)) return this.#endJournal(entry, change);
    if (size !== undefined) {
      this.#superJournals.forget(entry, size);
      this.#superJournals.noteDatabaseChange(path, file.handle);
    }
    if (size === 0) this.unprotected.noteWait(entry, "other");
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
    const entry = this.#copy.byPath.get(path);
    if (isSuperJournal(path)) {
      const removeNow = entry?.type === "file" ? () => this.#removeSuperJournal(path, remove) : remove;
      return andThen(this.#superJournals.beforeRemoval(path), removeNow);
    }
    if (entry?.type !== "file") return remove();
    if (this.#endsTransaction(path)) return this.#endJournal(entry, remove);
    return this.#isRebuilt(path) ? void remove() : remove();
  }

  rename(from: Path, to: Path, isExchange: boolean, work: () => void): MaybePromise<void> {
    return this.#tracker.rename(from, to, isExchange, work);
  }

  link<T>(file: GuardedFile, to: Path, work: () => T): MaybePromise<T> {
    return this.#tracker.link(file, to, work);
  }

  sync(call?: SyncCall): MaybePromise<void> {
    if (call === undefined) return this.#tree.flush();
    const isInner = this.#connections.isInnerSync(call) && !this.#wals.isInDoubt(call.file);
    const path = this.#tree.entryOf(call.file.identity)?.paths[0];
    if (path !== undefined && !path.endsWith("-journal")) this.#noteWait(path, "other");
    return this.#superJournals.sync(call.file) ?? (isInner ? undefined : this.#tree.flush());
  }

  /**
   * SQLite closes a journal before it removes it. A commit should pause here during an election, because the kernel
   * locks the directory for the removal, which would delay its other files. The removal reports any failure.
   */
  close(file: GuardedFile): MaybePromise<void> {
    const path = this.#tree.entryOf(file.identity)?.paths[0];
    if (path === undefined || !this.#endsTransaction(path) || !this.#connections.uses(path)) return;
    if (!this.#tree.shipper.isFailing) return catching(() => this.#tree.flush(), () => {});
  }

  replicates(file: GuardedFile): boolean {
    return this.#tree.entryOf(file.identity) !== undefined;
  }

  isLiveJournal(file: GuardedFile): boolean {
    const path = this.#tree.entryOf(file.identity)?.paths[0];
    return path !== undefined && this.#copy.journalMarks.markOf(path) === "sqlite" &&
      journalStateOf(this.#copy.disk, path) === "hot";
  }

  beforeLock(database: GuardedFile): Promise<void> | undefined {
    const path = this.#tree.entryOf(database.identity)?.paths[0];
    return path === undefined ? undefined : this.#hotJournals.beforeLock(path);
  }

  noteLocks(file: GuardedFile, locks: SqliteLocks): void {
    this.#connections.noteLocks(file, locks);
  }

  /** With `journal_mode` `MEMORY` or `OFF`, and without an `fsync`, nothing else shows that a commit has ended. */
  endExclusiveLock(file: GuardedFile): MaybePromise<void> {
    const entry = this.#tree.entryOf(file.identity);
    const path = entry?.paths[0];
    if (entry === undefined || path === undefined) return;
    this.unprotected.noteWait(entry, "unlock");
    if (entry.hasUnsentChanges && !isInWalMode(this.#copy.disk, path)) return this.#tree.flush();
  }

  endWalWriteLock(file: GuardedFile, mapped: MappedMemory): MaybePromise<void> {
    const path = this.#tree.entryOf(file.identity)?.paths[0];
    if (path !== undefined && this.#isWalIndex(path)) return this.#wals.checkIndex(path, mapped);
  }

  /** Only a connection with exclusive locking writes to a WAL that has no index. */
  #noteWalWrite(path: Path, at: number): void {
    const { byPath, disk } = this.#copy;
    const database = byPath.get(databaseOf(path));
    if (database === undefined) return;
    const isHidden = !byPath.has(`${databaseOf(path)}-shm`) && this.#connections.uses(path) &&
      !isWal(disk, path);
    if (isHidden) this.unprotected.noteEncryptedFrame(database, at);
    else this.unprotected.noteWait(database, "other");
  }

  #noteWait(path: Path, call: "journal" | "other"): void {
    const database = this.#copy.byPath.get(databaseOf(path));
    if (database !== undefined) this.unprotected.noteWait(database, call);
  }

  /**
   * Whether ending this file may commit. An encrypted journal cannot be told from a rollback's, so while batches fail,
   * the wait is left to the `fsync` after it.
   */
  #endsTransaction(path: Path): boolean {
    const state = journalStateOf(this.#copy.disk, path);
    return state === "hot" ||
      state === "unreadable" && !this.#tree.shipper.isFailing && this.#connections.hasUnendedChanges(path);
  }

  /** With `journal_mode = PERSIST` or exclusive locking, SQLite commits by overwriting the journal's header. */
  #overwriteJournal(
    file: GuardedFile,
    journal: Entry,
    end: number,
    write: () => MaybePromise<void>,
  ): MaybePromise<void> {
    const path = journal.paths[0]!;
    const isRollback = this.#endsRollback(path);
    const header = startOf(this.#copy.disk, path, end);
    // The write's bytes are valid only now. SQLite truncates a journal that names a super-journal.
    this.#superJournals.forget(journal);
    void write();
    if (isRollback) return this.#noteEnd(journal, path);
    return this.#flushOrUndo(file, path, 0, header).then(() => this.#noteEnd(journal, path));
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
  async #endJournal(journal: Entry, end: () => MaybePromise<void>): Promise<void> {
    const path = journal.paths[0]!;
    const committed = this.#superJournals.beforeEnd(journal);
    if (committed !== undefined || this.#endsRollback(path)) {
      await committed;
      await end();
    } else {
      if (this.#connections.uses(path)) await this.#tree.flush();
      await this.#endAndFlush(path, () => {
        this.#superJournals.forget(journal);
        return end();
      });
    }
    this.#noteEnd(journal, path);
  }

  async #removeSuperJournal(path: Path, remove: () => MaybePromise<void>): Promise<void> {
    await this.#tree.flush();
    await this.#endAndFlush(path, remove);
  }

  async #endAndFlush(path: Path, end: () => MaybePromise<void>): Promise<void> {
    using journal = this.#copy.disk.open(path, "write");
    try {
      await andThen(end(), () => this.#tree.flush());
    } catch (error) {
      // After a failed removal, the kernel keeps the name for a moment, and SQLite would still apply the journal.
      if (journal.status().links === 0) journal.truncate(0);
      throw error;
    }
  }

  #noteEnd(journal: Entry, path: Path): void {
    this.#superJournals.forget(journal);
    this.#connections.noteEnd(path);
    this.#noteWait(path, "journal");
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
