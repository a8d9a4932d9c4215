import type { DatabaseId, LogIndex, Milliseconds } from "../base/ids.ts";
import type { NameRange } from "../base/name_range.ts";
import type { CancelSignal } from "../base/ports.ts";
import type { EncodedFields, ResultFormat } from "../sql/values.ts";
import type { AsOf } from "./sql.ts";

/** Databases as a whole: which there are, and their files. */
export interface Databases {
  /**
   * Index of the newest change of a database that this node shows; 0 for one that it does not have. Asks no other member: what
   * was read from it holds until this changes.
   */
  changeIndex(name: string): LogIndex | Promise<LogIndex>;
  /**
   * In the order of their names.
   *
   * @param level `stale`: those this node knows, which needs no leader
   */
  listDatabases(level?: BackupLevel, range?: NameRange): Promise<DatabaseDescription[]>;
  describeDatabase(name: string): Promise<DatabaseDescription>;
  /**
   * `created` is false when it existed and `mustBeNew` was not set.
   *
   * @param idempotencyKey here and below: a retry with the same key returns the first result and changes nothing
   */
  createDatabase(
    name: string,
    mustBeNew: boolean,
    timeoutMs: Milliseconds,
    idempotencyKey?: string,
  ): Promise<{ index: LogIndex; created: boolean }>;
  dropDatabase(name: string, timeoutMs: Milliseconds, idempotencyKey?: string): Promise<{ index: LogIndex }>;
  /**
   * A consistent `.db` file, in chunks. Ending the iteration early releases the view.
   *
   * @param level `stale`: what this node has, which needs no leader
   * @param asOf the moment that the file shows: from the history of this node where it reaches back so far, else from the archive;
   * `view_expired` when neither has it
   */
  backup(
    name: string,
    timeoutMs: Milliseconds,
    level?: BackupLevel,
    asOf?: AsOf,
  ): Promise<{ index: LogIndex; bytes: number; chunks: AsyncIterableIterator<Uint8Array> }>;
  /**
   * Replaces or creates a database from the bytes of a `.db` file, atomically, after checking it.
   *
   * @param unchangedSince an index; when the database has changed after it, nothing is replaced
   * @param isUndone marks the database as one that a rollback kept
   */
  restore(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    timeoutMs: Milliseconds,
    unchangedSince?: LogIndex,
    idempotencyKey?: string,
    isUndone?: boolean,
  ): Promise<{ index: LogIndex; pages: number; pageSize: number }>;
  /** Makes a database of what one was at a moment of the past, in one step: as `backup` and `restore`, without a way over the client. */
  restoreAsOf(name: string, options: RestoreAsOfOptions): Promise<RestoreAsOfAnswer>;
  /** Makes a writable copy of a database, in one step; `database_exists` when the new name is taken. */
  branch(from: string, options: BranchOptions): Promise<RestoreAsOfAnswer>;
  /**
   * Gives the name of a database to what it was at a moment, or to another database. In the same step the database as it is gets
   * another name, with every write that was acknowledged.
   */
  rollback(name: string, options: RollbackOptions): Promise<RollbackAnswer>;
  /**
   * When a database has changed, the oldest change first. The longer ago, the fewer changes are told apart: some 300 in all.
   *
   * @param untilMs time of day up to which it is asked for; left out: now
   * @param tokenCreatedMs see `AsOf`
   */
  changes(name: string, untilMs?: Milliseconds, tokenCreatedMs?: Milliseconds): Promise<PastChange[]>;
  /** What has changed from another database, or another moment, to this one: the schema, and rows by their keys. */
  diff(name: string, options: DiffOptions): Promise<DiffResponse>;
  /** Brings the `.db` file of this node up to date. */
  checkpoint(name: string, mode: CheckpointMode, timeoutMs: Milliseconds): Promise<CheckpointAnswer>;
}

export type BackupLevel = "linearizable" | "stale";

export interface RestoreAsOfOptions {
  /** The database whose past is meant, which may have been dropped; that of the new name where it is left out. */
  readonly from?: string | undefined;
  readonly asOf: AsOf;
  /** Without it, `database_exists` is the answer where there is a database of the new name. */
  readonly replace: boolean;
  /** A retry with the same key returns the first result and changes nothing. */
  readonly idempotencyKey?: string | undefined;
  /** For each step, as with `restore`. */
  readonly timeoutMs: Milliseconds;
}

export interface BranchOptions {
  /** Of the copy. */
  readonly name: string;
  /** Left out: the present. */
  readonly asOf?: AsOf | undefined;
  /** A retry with the same key returns the first result and changes nothing. */
  readonly idempotencyKey?: string | undefined;
  readonly timeoutMs: Milliseconds;
}

export interface RollbackOptions {
  readonly target: AsOf | { readonly database: string };
  /** For the database as it is. `database_exists` when the name is taken, unless by the target. */
  readonly keepAs: string;
  /** The client did not choose `keepAs`, so a retry may have another one. */
  readonly isNameGenerated?: boolean | undefined;
  /** A retry with the same key returns the first result and changes nothing. */
  readonly idempotencyKey?: string | undefined;
  /** For each step, as with `restore`. */
  readonly timeoutMs: Milliseconds;
}

export interface RollbackAnswer {
  readonly index: LogIndex;
  /** The moment that was found; missing where the target is a database. */
  readonly shows?: PastMoment;
  /** Differs from `keepAs` if that was generated and the request is a retry. */
  readonly keptAs?: string | undefined;
}

export interface RestoreAsOfAnswer {
  readonly index: LogIndex;
  readonly pages: number;
  readonly pageSize: number;
  /** The moment that was found: the last change before the one asked for. */
  readonly shows: PastMoment;
}

export interface DiffOptions {
  /** The database on the side before; left out: that of the same name. */
  readonly from?: string | undefined;
  /** Moments of both sides, as with `backup`; left out: the present. */
  readonly fromAsOf?: AsOf | undefined;
  readonly asOf?: AsOf | undefined;
  /** Left out: all that users have made. */
  readonly table?: string | undefined;
  /** Of each table, in `fields`. */
  readonly rowsMax: number;
  /** `json` or `msgpack`. */
  readonly format: ResultFormat;
  /** Until the answer, and again for each piece of the rest. */
  readonly timeoutMs: Milliseconds;
  readonly signal?: CancelSignal | undefined;
  readonly tokenId?: string | undefined;
}

export interface DiffResponse {
  readonly from: PastMoment;
  readonly to: PastMoment;
  /** `schema` and `tables` (`core/sql/diff/diff_types.ts`). */
  readonly fields: EncodedFields;
  /** The rows that `fields` only counts, in pieces with `table` and `rows`. Both moments are held until the iteration ends or is ended. */
  readonly rest: AsyncIterableIterator<EncodedFields>;
}

/** A state that a database was in. */
export interface PastMoment {
  /** Time of the last change that the state contains. Undefined: the node no longer knows it. */
  readonly wallMs: Milliseconds | undefined;
  /** 0 where another program has archived it. */
  readonly index: LogIndex;
  readonly source: "log" | "archive";
  /** Files of the archive that were damaged or gone: with them, the state could be a later one. */
  readonly damaged: readonly string[];
}

/** A change, and what came shortly before it. */
export interface PastChange extends Pick<PastMoment, "index" | "source"> {
  readonly wallMs: Milliseconds;
  /** What was written: whole pages in the log, packed ones in the archive. */
  readonly bytes: number;
}

export interface DatabaseDescription {
  readonly name: string;
  readonly id: DatabaseId;
  readonly pageSize: number;
  readonly pages: number;
  readonly bytes: number;
  /** Log index of the newest published change. */
  readonly index: LogIndex;
  /** Last index appended for it, committed or not. */
  readonly tip: LogIndex;
  /** Everything up to here is in the `.db` file. */
  readonly checkpointIndex: LogIndex;
  /** Log index at which it came as a whole, by an upload or a restore. Missing when it began empty. */
  readonly uploadedIndex?: LogIndex;
  /** Set if a rollback kept this database when it gave its name to another one. */
  readonly isUndone?: true;
  /** How far back reads of the past reach on the node that answers. Missing where a member of an older version does. */
  readonly history?: { readonly index: LogIndex; readonly wallMs: Milliseconds | undefined };
}

/**
 * - `passive`: copies what no open view and no retention window still needs in the log; never waits for either.
 * - `full`: copies everything published; waits for older views to close and gives up the history before it.
 */
export type CheckpointMode = "passive" | "full";

export interface CheckpointAnswer {
  /** Everything up to here is in the `.db` file of this node. */
  readonly index: LogIndex;
  /** Nothing published is left out. */
  readonly complete: boolean;
}
