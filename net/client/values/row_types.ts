import type { WalraftError } from "../walraft_error.ts";

/** The client's value, option and result types. */

/**
 * A SQLite value. An INTEGER is a number, or a bigint if it is outside ±(2^53 - 1). A REAL is a number, TEXT
 * is a string, a BLOB is a Uint8Array, and NULL is null.
 */
export type SqlValue = null | number | bigint | string | Uint8Array;

/**
 * A value to bind. Safe integers are bound as INTEGER and other numbers as REAL; use `{ real: 3 }` to force
 * REAL. Booleans become 1 and 0. A bigint must fit in 64 bits. A Float32Array becomes a vector, which
 * is a BLOB of its bytes.
 */
export type SqlParameter = SqlValue | boolean | Float32Array | { readonly real: number };

/** A parameter, or a `Date` if the client has the option `dates`. */
export type SqlArgument = SqlParameter | Date;

/** Positional or named parameters. Names may omit the `:`, `@` or `$` prefix. */
export type SqlParameters = readonly SqlParameter[] | { readonly [name: string]: SqlParameter };

/** A row as an object. If columns share a name, the last one wins; use `rows: "arrays"` to get them all. */
export type SqlRow = { readonly [column: string]: SqlValue };

/** A row as an array, in column order. */
export type SqlRowArray = readonly SqlValue[];

/**
 * The consistency level of a read.
 *
 * - `linearizable` sees every write that was acknowledged before the read started.
 * - `index` sees at least a given log index.
 * - `stale` sees the node's local data, which may be out of date.
 * - `as_of` sees the database at an earlier point in time.
 */
export type ReadLevel = "linearizable" | "index" | "stale" | "as_of";

/**
 * A point in time. A number is always a log index, never a timestamp. A Date or an ISO 8601 string with a
 * time zone (`2026-11-21T10:00:00Z`) selects the last change made at or before that time.
 */
export type AsOf = number | Date | string;

/** SQL with its parameters, as created by the `sql` tag. `Row` is used only for type checking. */
export interface SqlQuery<Row extends object = SqlRow> {
  readonly sql: string;
  readonly params: readonly SqlParameter[];
  /** Carries the row type for the type checker. It is never set at run time. */
  readonly rowType?: Row;
}

/** One statement of a batch. */
export interface SqlStatement {
  readonly sql: string;
  readonly params?: SqlParameters;
}

export interface CallOptions {
  /** The timeout for the whole call, including retries, in milliseconds. */
  readonly timeoutMs?: number;
  /** Aborts the call immediately, including during the delay between retries. */
  readonly signal?: AbortSignal;
}

export interface QueryOptions extends CallOptions {
  /** The consistency level. Defaults to the level of the client. */
  readonly level?: ReadLevel;
  /**
   * At level `index`, the minimum log index to read at. Defaults to the highest index that this client has
   * seen.
   */
  readonly index?: number;
  /** At level `stale`, the maximum acceptable age of the data, in milliseconds. */
  readonly maxAgeMs?: number;
  /**
   * Reads the database as it was at this point in time, which implies level `as_of`. Any node whose history
   * goes back far enough can serve the query. If no node can, the query fails with `view_expired`. To read
   * the same state again, pass the result's `index` as `asOf`.
   */
  readonly asOf?: AsOf;
  /** Whether to return rows as objects (the default) or arrays. */
  readonly rows?: "objects" | "arrays";
  /**
   * With `bigint`, every INTEGER is returned as a bigint, so a JavaScript number always represents a REAL. By
   * default, only integers outside ±(2^53 - 1) are bigints.
   */
  readonly integers?: "number" | "bigint";
}

export interface BackupOptions extends CallOptions {
  /**
   * `linearizable`, the default, includes all committed changes. `stale` uses the responding node's data and
   * works without a leader.
   */
  readonly level?: "linearizable" | "stale";
  /** The point in time to back up: a log index, a `Date` or an ISO 8601 time with a time zone. */
  readonly asOf?: AsOf;
  /** Receives the backup's log index before its first bytes. Pass it as `asOf` to back up another database with it. */
  readonly onIndex?: (index: number) => void;
}

export interface ListOptions extends Omit<BackupOptions, "asOf" | "onIndex"> {
  /** Lists only names that start with this prefix. */
  readonly prefix?: string | undefined;
  /** Lists only names that sort after this one. To paginate, pass the last name on the previous page. */
  readonly after?: string | undefined;
  /** The maximum number of results. A page with fewer results is the last page. */
  readonly limit?: number | undefined;
}

export interface CheckpointOptions extends CallOptions {
  /**
   * `passive`, the default, skips any changes that must stay in the Raft log because of an open query or the
   * retention window. `full` waits for older queries to finish, copies all committed changes and discards the
   * earlier history.
   */
  readonly mode?: "passive" | "full";
}

export interface CheckpointResult {
  /** The responding node's `.db` file contains all changes up to this log index. */
  readonly checkpointIndex: number;
  /** Whether the checkpoint includes every change that the node had applied when the call arrived. */
  readonly complete: boolean;
}

export interface WriteOptions extends CallOptions {
  /**
   * The key that makes retrying this write safe. By default, each call gets a random one. Pass your own to
   * retry a write after your program restarts. With `false`, no key is sent, and a write with an unknown
   * outcome is not retried.
   */
  readonly idempotencyKey?: string | false;
  /**
   * Whether to fail with `statement_refused` if an UPDATE or DELETE has no WHERE clause. Write `WHERE true`
   * to change every row.
   */
  readonly guard?: boolean;
  /**
   * Runs the write without committing it. The result's `wouldChange` gives the number of affected rows per
   * table.
   */
  readonly dryRun?: boolean;
  /** Whether to return RETURNING rows as objects (the default) or arrays. */
  readonly rows?: "objects" | "arrays";
  /**
   * With `bigint`, every INTEGER is returned as a bigint. By default, only integers outside ±(2^53 - 1) are
   * bigints.
   */
  readonly integers?: "number" | "bigint";
}

/** Options for `Database.queue`. `timeoutMs` also limits how long the write may wait in the queue. */
export interface QueueOptions extends CallOptions, Pick<WriteOptions, "guard"> {
  /** Defaults to a random key. */
  readonly idempotencyKey?: string;
}

/** The outcome of a write, as returned by `Database.outcome`. */
export type WriteOutcome<Row extends object = SqlRow> =
  /** The write committed. `results` has the original result of each statement. */
  | { readonly state: "committed"; readonly results: StatementResult<Row>[]; readonly index: number }
  /** The write failed. The error is available only until the leader changes. */
  | { readonly state: "failed"; readonly error: WalraftError }
  /** `not_done` means that the write has not taken effect, and will not take effect unless it is sent again. */
  | { readonly state: "waiting" | "not_done" };

export interface ForeignKeyOptions {
  /**
   * Foreign key enforcement. Default: `on`. `off` disables actions such as cascades, but the batch still fails if
   * it leaves dangling references. `unchecked` is like `off` but allows dangling references.
   */
  readonly foreignKeys?: "on" | "off" | "unchecked";
}

export interface BatchOptions extends WriteOptions, ForeignKeyOptions {}

export interface MigrateOptions extends CallOptions, ForeignKeyOptions {}

/** Options for `Database.run`. Query options are ignored for a write, and write options are ignored for a read. */
export interface RunOptions extends QueryOptions, WriteOptions {}

export interface QueryResult<Row extends object = SqlRow> {
  readonly rows: Row[];
  readonly columns: string[];
  /** The declared type of each column, or null for an expression. */
  readonly types: (string | null)[];
  /** The log index at which the rows were read. At level `as_of`, it identifies the historical state. */
  readonly index: number;
  readonly level: ReadLevel;
  /**
   * An upper bound on staleness: the result includes everything committed at least this many milliseconds
   * before the query. Undefined if unknown.
   */
  readonly ageMs: number | undefined;
  readonly timeMs: number;
}

export interface StatementResult<Row extends object = SqlRow> {
  /** The number of rows inserted, updated or deleted. */
  readonly changes: number;
  readonly lastInsertRowid: number | bigint;
  /** The rows from a RETURNING clause, or an empty array. */
  readonly rows: Row[];
  readonly columns: string[];
  readonly types: (string | null)[];
}

/** The number of rows that a dry run would change in one table, including changes by triggers and foreign keys. */
export interface TableChanges {
  /**
   * The table name. Changes to the definitions of tables, indexes, views and triggers are counted under
   * `sqlite_schema`.
   */
  readonly table: string;
  readonly added: number;
  readonly changed: number;
  readonly removed: number;
}

/** Fields common to all write results. */
export interface WriteFacts {
  /**
   * The changes that a dry run would make. Changes cannot be counted in UTF-16 databases or on nodes with
   * `--engine wa-sqlite`, so the field is absent there.
   */
  readonly wouldChange?: readonly TableChanges[];
  /**
   * Present if a new default, trigger or view calls a function that a schema cannot call.
   */
  readonly warnings?: readonly string[];
}

export interface ExecuteResult<Row extends object = SqlRow> extends StatementResult<Row>, WriteFacts {
  /** The write's log index. A read at level `index` with this value sees the write on any node. */
  readonly index: number;
  /**
   * True if the idempotency key had already been used. In that case, nothing was written again, and this is
   * the result of the original write.
   */
  readonly replayed: boolean;
  readonly timeMs: number;
}

export interface BatchResult<Row extends object = SqlRow> extends WriteFacts {
  /** One result for each statement, in order. */
  readonly results: StatementResult<Row>[];
  readonly index: number;
  readonly replayed: boolean;
  readonly timeMs: number;
}
