import type { DatabaseState } from "../pages/catalog.ts";
import type { Erasure } from "./erasure.ts";
import type { NodeError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";
import type { FirstUseLimits } from "../base/tables/first_use.ts";
import type { DatabaseId, LogIndex, Milliseconds } from "../base/ids.ts";
import type { NameRange } from "../base/names/name_range.ts";
import type { CancelSignal } from "../base/ports.ts";
import type { EncodedFields, ResultFormat } from "../sql/values.ts";
import type { AsOf, TokenAge } from "./sql.ts";

/** One database, or every database whose name passes the predicate, including databases created later. */
export type WatchedDatabases = string | ((name: string) => boolean);

/** @param index this node's published index, which includes the change */
export type WatchListener = (name: string, index: LogIndex) => void;

/** Operations on whole databases and their files. */
export interface Databases {
  /**
   * Returns the index of the database's newest change that is visible on this node, or 0 if the node has no
   * such database. It uses only local state. Data read from the database stays valid until this index
   * changes.
   */
  changeIndex(name: string): LogIndex;
  /**
   * Like `changeIndex`, but most changes to rows leave this index unchanged. It changes as soon as this node
   * receives a schema change, and is null until the node knows whether that change committed.
   */
  schemaIndex(name: string): LogIndex | null;
  /**
   * Calls the listener after this node publishes a change to a watched database: a write, creation, drop,
   * restore, rollback or snapshot. One call may cover several changes, and a snapshot reports every database.
   * To miss no change, start the watch first and then read. The callbacks must not throw.
   *
   * @param onEnd called once if the watch ends because this node stops or becomes a spare
   * @returns a function that stops the watch
   * @throws NodeError `not_leader` on a spare, or `stopping`
   */
  watch(databases: WatchedDatabases, listener: WatchListener, onEnd?: (error: NodeError) => void): () => void;
  /**
   * Lists databases in name order.
   *
   * @param level `stale` returns this node's local list and needs no leader
   */
  listDatabases(level?: BackupLevel, range?: NameRange): Promise<DatabaseDescription[]>;
  describeDatabase(name: string): Promise<DatabaseDescription>;
  /**
   * Creates a database. If the database already exists and `mustBeNew` is not set, `created` is false.
   *
   * @param idempotencyKey a retry with the same key returns the first result and changes nothing. The methods
   * below treat their keys the same way.
   */
  createDatabase(
    name: string,
    mustBeNew: boolean,
    timeoutMs: Milliseconds,
    idempotencyKey?: string,
  ): Promise<{ index: LogIndex; created: boolean }>;
  /** @param epoch drops the database only if its `DatabaseDescription` still has this epoch */
  dropDatabase(
    name: string,
    timeoutMs: Milliseconds,
    idempotencyKey?: string,
    epoch?: number,
  ): Promise<{ index: LogIndex }>;
  /**
   * Returns a consistent `.db` file in chunks. Ending the iteration early releases the view.
   *
   * @param level `stale` returns this node's local copy and needs no leader
   * @param asOf the point in time to back up, taken from this node's history or else from the archive; the
   * call fails with `view_expired` if neither has it
   * @param tokenId the token whose share of the temporary files a long backup uses
   */
  backup(
    name: string,
    timeoutMs: Milliseconds,
    level?: BackupLevel,
    asOf?: AsOf,
    tokenId?: string,
  ): Promise<Backup>;
  /** Returns why a node cut off a recent backup, or null if none did or that node is unreachable. */
  backupFailure(name: string, id: string): Promise<BackupFailure | null>;
  /**
   * Validates a `.db` file and atomically creates or replaces a database with it.
   * @param replacing by default, an existing database is replaced unconditionally
   * @param state by default, a replaced database keeps its state, and a new one is paused if it has timers or
   * pending jobs
   */
  restore(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    timeoutMs: Milliseconds,
    replacing?: Replacing,
    idempotencyKey?: string,
    state?: DatabaseState,
  ): Promise<RestoredFile>;
  /**
   * Restores a database to a point in time. It is equivalent to `backup` followed by `restore`, but the data
   * does not pass through the client. A new database from another one's history is paused.
   */
  restoreAsOf(name: string, options: RestoreAsOfOptions): Promise<RestoreAsOfResponse>;
  /** Atomically creates a writable, paused copy of a database. Fails with `database_exists` if the new name is taken. */
  branch(from: string, options: BranchOptions): Promise<RestoreAsOfResponse>;
  /**
   * Rolls a database back to one of its past states, or replaces it with another database. The rollback
   * target takes over the name. In the same atomic step, the current database is kept under a new name, so no
   * acknowledged write is lost.
   */
  rollback(name: string, options: RollbackOptions): Promise<RollbackResponse>;
  /** Makes a paused database live, and returns whether it was paused. */
  resume(name: string, timeoutMs: Milliseconds): Promise<boolean>;
  /**
   * Begins to destroy a database's deleted data and history, or all of a dropped database. The leader continues.
   * A retry with the same idempotency key begins no second erasure.
   */
  erase(name: string, timeoutMs: Milliseconds, idempotencyKey?: string): Promise<Erasure>;
  /** Returns the progress of the name's latest erasure, or null if none is on record. */
  erasure(name: string, timeoutMs: Milliseconds): Promise<Erasure | null>;
  /** Whether the database is paused, from local state. Returns undefined if this node does not have it. */
  isPaused(name: string): boolean | undefined;
  /**
   * Lists when a database changed, oldest first. Older changes are merged more coarsely, so the list has at
   * most about 300 items.
   *
   * @param untilMs the wall-clock time at which the list ends; defaults to now
   * @param entries selects single log entries instead of merged changes
   */
  changes(
    name: string,
    untilMs?: Milliseconds,
    token?: TokenAge,
    entries?: EntryRange,
  ): Promise<PastChange[]>;
  /**
   * Compares this database with another database or point in time, and returns the schema and row
   * differences. The other database or point in time is the "before" side. Rows are matched by key.
   */
  diff(name: string, options: DiffOptions): Promise<DiffResponse>;
  /** Copies committed changes into this node's `.db` file. */
  checkpoint(name: string, mode: CheckpointMode, timeoutMs: Milliseconds): Promise<CheckpointResponse>;
}

/**
 * How an upload treats an existing database with the same name:
 * - a log index: the database is replaced only if it has not changed since that index
 * - `keepAs`: the database is kept under that name, as in a rollback
 * - `dry_run`: the file is only validated, and the result's index is 0
 */
export type Replacing = LogIndex | { readonly keepAs: string } | "dry_run";

export type BackupLevel = "linearizable" | "stale";

export interface RestoreAsOfOptions {
  /** The source database, which may have been dropped. Defaults to the target's name. */
  readonly from?: string | undefined;
  readonly asOf: AsOf;
  /** If false, the call fails with `database_exists` when the target exists. */
  readonly replace: boolean;
  /** With `replace`, keeps the existing database under this name, as in a rollback. */
  readonly keepAs?: string | undefined;
  /** A retry with the same key returns the first result and changes nothing. */
  readonly idempotencyKey?: string | undefined;
  /** The time limit for each step, as in `restore`. */
  readonly timeoutMs: Milliseconds;
}

export interface BranchOptions {
  /** The name of the new branch. */
  readonly name: string;
  /** Defaults to the current state. */
  readonly asOf?: AsOf | undefined;
  /**
   * Treats the source as a template. The copy starts without jobs, cached values or idempotency keys, and its
   * timers are rescheduled. This option cannot be combined with `asOf`.
   */
  readonly isTemplate?: boolean;
  /**
   * With `isTemplate`, marks an automatic creation. It is subject to these limits, and fails with
   * `database_not_found` if a database with this name was dropped.
   */
  readonly firstUse?: FirstUseLimits;
  /** A retry with the same key returns the first result and changes nothing. */
  readonly idempotencyKey?: string | undefined;
  readonly timeoutMs: Milliseconds;
}

export interface RollbackOptions {
  readonly target: AsOf | { readonly database: string };
  /**
   * The name under which the current database is kept. The call fails with `database_exists` if this name is
   * taken, unless it belongs to the rollback target.
   */
  readonly keepAs: string;
  /** Whether to pause the resulting database. By default, it is paused if the replaced one was. */
  readonly isPaused?: boolean | undefined;
  /** Whether `keepAs` was generated automatically. If so, a retry may pass a different `keepAs`. */
  readonly isNameGenerated?: boolean | undefined;
  /** A retry with the same key returns the first result and changes nothing. */
  readonly idempotencyKey?: string | undefined;
  /** The time limit for each step, as in `restore`. */
  readonly timeoutMs: Milliseconds;
}

export interface RollbackResponse {
  readonly index: LogIndex;
  /** The point in time that was restored. Omitted if the target is a database. */
  readonly shows?: PointInTimeInfo;
  /**
   * The name under which the former database was kept. If a retry passes a newly generated `keepAs`, this is
   * still the name from the first attempt.
   */
  readonly keptAs?: string | undefined;
}

export interface RestoredFile {
  readonly index: LogIndex;
  readonly pages: number;
  readonly pageSize: number;
  /** Names the tables, indexes and columns that were rebuilt, need a repair, or could be checked only partly. */
  readonly warnings?: readonly string[];
  /** Set if the file has timers or pending jobs. */
  readonly hasWork?: true;
  /** Set if the call paused the database. */
  readonly isPaused?: true;
}

export interface RestoreAsOfResponse extends RestoredFile {
  /** The point in time that was restored, which is the last change before the requested time. */
  readonly shows: PointInTimeInfo;
}

export interface DiffOptions {
  /** The database on the "before" side. Defaults to the same database. */
  readonly from?: string | undefined;
  /** The point in time of each side, as in `backup`. Both default to the current state. */
  readonly fromAsOf?: AsOf | undefined;
  readonly asOf?: AsOf | undefined;
  /** Defaults to all user tables. */
  readonly table?: string | undefined;
  /** Maximum number of rows per table in `fields`. */
  readonly rowsMax: number;
  /** `json` or `msgpack`. */
  readonly format: ResultFormat;
  /** The time limit for the response, and separately for each chunk of `rest`. */
  readonly timeoutMs: Milliseconds;
  readonly signal?: CancelSignal | undefined;
  readonly tokenId?: string | undefined;
}

export interface DiffResponse {
  readonly from: PointInTimeInfo;
  readonly to: PointInTimeInfo;
  /** `schema` and `tables` (`core/sql/diff/diff_types.ts`). */
  readonly fields: EncodedFields;
  /**
   * The remaining rows, which `fields` counts but does not include. Each chunk has `table` and `rows`. Both
   * database states stay open until the iterator is exhausted or closed.
   */
  readonly rest: AsyncIterableIterator<EncodedFields>;
}

/** Identifies a past state of a database. */
export interface PointInTimeInfo {
  /** The time of the last change in the state, or undefined if the node no longer knows it. */
  readonly wallMs: Milliseconds | undefined;
  /** The log index, or 0 if another program archived the state. */
  readonly index: LogIndex;
  readonly source: "log" | "archive";
  /**
   * The archive files that were corrupt or missing. A later state might have been available if these files
   * had been intact.
   */
  readonly damaged: readonly string[];
}

/** A change, merged with any changes shortly before it. */
export interface PastChange extends Pick<PointInTimeInfo, "index" | "source"> {
  readonly wallMs: Milliseconds;
  /** The number of bytes written. The log stores whole pages, whereas the archive stores compressed pages. */
  readonly bytes: number;
  /** The number of transactions in a single log entry, or 0 if it is unknown. */
  readonly transactions?: number;
}

/** Selects the newest log entries that changed a database, among those whose preceding state can be read. */
export interface EntryRange {
  readonly countMax: number;
  /** Default: the current index. */
  readonly lastIndex?: LogIndex | undefined;
}

export interface DatabaseDescription {
  readonly name: string;
  readonly id: DatabaseId;
  readonly pageSize: number;
  readonly pages: number;
  readonly bytes: number;
  /** The log index of the newest published change. */
  readonly index: LogIndex;
  /** The last index appended for this database, whether or not it is committed. */
  readonly tip: LogIndex;
  /** The `.db` file contains every change up to this index. */
  readonly checkpointIndex: LogIndex;
  /** The log index of the upload or restore that created the database. Omitted if it was created empty. */
  readonly uploadedIndex?: LogIndex;
  /** Set if a rollback replaced this database and kept it under another name. */
  readonly isUndone?: true;
  /** Set for such a database and for any other copy, until it is resumed. */
  readonly isPaused?: true;
  /** In a fleet, the number of the name's current owner record. Every move raises it. */
  readonly epoch?: number;
  /** The oldest point in time that the responding node can read. */
  readonly history?: { readonly index: LogIndex; readonly wallMs: Milliseconds | undefined };
}

/**
 * - `passive`: copies only the changes that need not stay in the log for open views or the retention window.
 *   It never waits.
 * - `full`: copies everything that is published, waits for older views to close, and discards the earlier
 *   history.
 */
export type CheckpointMode = "passive" | "full";

export interface CheckpointResponse {
  /** This node's `.db` file contains every change up to this index. */
  readonly index: LogIndex;
  /** Whether the file contains every published change. */
  readonly complete: boolean;
}

export interface Backup {
  /** `NODE-NUMBER`, for `backupFailure`. */
  readonly id: string;
  readonly index: LogIndex;
  readonly bytes: number;
  readonly chunks: AsyncIterableIterator<Uint8Array>;
}

export interface BackupFailure {
  readonly code: ErrorCode;
  readonly message: string;
}
