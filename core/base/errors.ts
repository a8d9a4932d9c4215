/**
 * All error codes that clients and peers can receive. `net/common/error_body.ts` maps each code to an HTTP
 * status. Each code specifies whether a retry is safe and whether the write may have committed despite the
 * error (promise 5).
 */
import { truncate, truncateStrings } from "./text/truncate.ts";

/**
 * - `safe`: the request had no effect and can be retried on any node.
 * - `with_key`: the outcome is unknown, so a retry is safe only with the same idempotency key.
 * - `never`: a retry fails again unless the request or the configuration changes, or the request was
 * canceled.
 */
export type Retry = "safe" | "with_key" | "never";

interface ErrorInfo {
  readonly retry: Retry;
  readonly mayHaveCommitted: boolean;
  readonly meaning: string;
}

const never = (meaning: string): ErrorInfo => ({ retry: "never", mayHaveCommitted: false, meaning });
const safe = (meaning: string): ErrorInfo => ({ retry: "safe", mayHaveCommitted: false, meaning });

export const ERROR_CODES = {
  // Request errors.
  /** The request is malformed. Correct the part that `field` names. */
  bad_request: never("The request is malformed."),
  /** The token is missing or invalid. Send a valid token. */
  unauthorized: never("The token is missing or invalid."),
  /** The token does not permit this operation. Use a token that has the required permission. */
  forbidden: never("The token does not permit this operation."),
  /** The path or object does not exist. Check the URL. */
  not_found: never("The path or object does not exist."),
  /** The path does not support this HTTP method. Use a method listed for the route. */
  method_not_allowed: never("The path does not support this HTTP method."),
  /** The request body is neither JSON nor MessagePack. Set the Content-Type header to one of these formats. */
  unsupported_media_type: never("The request body is neither JSON nor MessagePack."),
  /** The request body exceeds the size limit. Split the request into smaller ones. */
  body_too_large: never("The request body exceeds the size limit."),
  /** The node did not receive the complete request in time. Check the network and retry. */
  request_timeout: safe("The node did not receive the complete request in time."),
  /** The node has reached its connection limit. Close idle connections, or retry on another node. */
  too_many_connections: safe("The node has reached its connection limit."),
  // Statement errors.
  /** SQLite rejected the statement. Correct the SQL; `sqlite_code` and `statement_index` identify the cause. */
  sql_error: never("SQLite rejected the statement."),
  /** The write violated a constraint and was rolled back. Correct the data; `constraint` identifies the constraint. */
  constraint_failed: never("The write violated a constraint and was rolled back."),
  /**
   * The statement is unsafe to replicate, reaches outside its database, or is forbidden by a request option. Rewrite it as
   * the message suggests.
   */
  statement_refused: never(
    "The statement is unsafe to replicate, reaches outside its database, or is forbidden by a request option.",
  ),
  /** A statement tried to write in a read-only request. Send it as a write instead of a query. */
  read_only: never("A statement tried to write in a read-only request."),
  /**
   * The statement exceeded its time limit and was stopped. Make it faster, for example with an index, or raise the timeout.
   */
  statement_timeout: never("The statement exceeded its time limit and was stopped."),
  /** The result exceeds the row or size limit. Select fewer rows or columns, or paginate. */
  result_too_large: never("The result exceeds the row or size limit."),
  /** The transaction changes more data than the limit allows. Split it into smaller transactions. */
  transaction_too_large: never("The transaction changes more data than the limit allows."),
  /** The parameters do not match the statement's placeholders. Check their number and names. */
  parameter_mismatch: never("The parameters do not match the statement's placeholders."),
  /** The statement was canceled and had no effect. Send it again only if it is still needed. */
  cancelled: never("The statement was canceled and had no effect."),
  /** Another write changed data that this transaction read, or its executor was lost. Retry the whole transaction. */
  transaction_conflict: safe(
    "Another write changed data that this transaction read, or its executor was lost.",
  ),
  /**
   * SQLite crashed or overran the timeout, or the request is blocked after doing so twice. Change the statement or raise the
   * timeout, and check the server log for the cause.
   */
  engine_failed: never(
    "SQLite crashed or overran the timeout, or the request is blocked after doing so twice.",
  ),
  /** The procedure threw an error, and its changes were rolled back. See `thrown` for the error and its stack trace. */
  procedure_failed: never("The procedure threw an error, and its changes were rolled back."),
  /** The idempotency key was already used for a different request. Use a new key for each distinct request. */
  idempotency_mismatch: never("The idempotency key was already used for a different request."),
  /** An earlier request with this idempotency key committed. Do not repeat the write; query for the rows that it returned. */
  response_not_stored: {
    retry: "never",
    mayHaveCommitted: true,
    meaning: "The write has already committed, but its response was too large or too old to keep.",
  },
  // Database errors.
  /** The database does not exist. Check the name, or create the database. */
  database_not_found: never("The database does not exist."),
  /** A database with this name already exists. Choose another name, or drop the existing database. */
  database_exists: never("A database with this name already exists."),
  /** Another client has mounted the database for writing; the write had no effect. Retry after that client unmounts it. */
  database_mounted: safe("Another client has mounted the database for writing; the write had no effect."),
  /** The mount's lease has ended, so another machine may own its databases. Stop the application and mount again. */
  mount_lost: never("The mount's lease has ended, so another machine may own its databases."),
  /** The database is being moved to another cluster; the request had no effect. Retry shortly. */
  database_moving: safe("The database is being moved to another cluster; the request had no effect."),
  /** Another cluster of the fleet has the database; the request had no effect. Send it to a URL in `location`. */
  database_moved: safe("Another cluster of the fleet has the database; the request had no effect."),
  /** The write would exceed the database's size quota and was rolled back. Delete data or raise the quota. */
  database_full: never("The write would exceed the database's size quota and was rolled back."),
  /** The uploaded file is not a valid SQLite database. Check it with `PRAGMA integrity_check` and upload it again. */
  database_file_invalid: never("The uploaded file is not a valid SQLite database."),
  /**
   * The requested index or time is older than the retained history. Read a more recent state, or restore from the archive.
   */
  view_expired: safe("The requested index or time is older than the retained history."),
  /** The archive's object store is unreachable or rejected the request. Check its address and credentials, and retry. */
  archive_failed: safe("The archive's object store is unreachable or rejected the request."),
  /** The node repairs a corrupt page if another node has an intact copy. Retry shortly, or use another node. */
  data_damaged: safe("This node's copy of the database is corrupt or missing."),
  // Cluster errors.
  /**
   * The node belongs to a different cluster than the nodes that the client used before. Check the client's node addresses.
   */
  wrong_cluster: never("The node belongs to a different cluster than the nodes that the client used before."),
  /**
   * This node is not the leader and could not forward the request, which had no effect. Retry, preferably at the address in
   * `leader`.
   */
  not_leader: safe("This node is not the leader and could not forward the request, which had no effect."),
  /**
   * No leader is known; the request had no effect. Retry after the election. If the error persists, check that a majority of
   * voters is running.
   */
  no_leader: safe("No leader is known; the request had no effect."),
  /**
   * A majority of voters did not respond in time; the request had no effect. Check that the voters are running and
   * connected, and retry.
   */
  no_quorum: safe("A majority of voters did not respond in time; the request had no effect."),
  /** The write may or may not have committed. Retry with the same idempotency key, or check whether the write took effect. */
  commit_unknown: {
    retry: "with_key",
    mayHaveCommitted: true,
    meaning: "The write may or may not have committed.",
  },
  /** The request timed out and had no effect. Retry, with a longer timeout if necessary. */
  timeout: safe("The request timed out and had no effect."),
  /** This node did not reach the requested log index in time. Retry, or use another node. */
  index_not_reached: safe("This node did not reach the requested log index in time."),
  /** This node's data is older than the requested maximum age. Use another node, or raise `max_age_ms`. */
  too_stale: safe("This node's data is older than the requested maximum age."),
  /** Too many requests are waiting on this node; the request had no effect. Retry with backoff, or reduce concurrency. */
  queue_full: safe("Too many requests are waiting on this node; the request had no effect."),
  /** The database exceeded its quota of writes per second. Retry later, or raise the quota. */
  rate_limited: safe("The database exceeded its quota of writes per second."),
  /**
   * The membership change is not possible in the cluster's current state. Resolve the cause that the message gives, then try
   * again.
   */
  membership_change_refused: never("The membership change is not possible in the cluster's current state."),
  /** The cluster has no member with this ID. Look up the ID with `walraft status`. */
  member_not_found: never("The cluster has no member with this ID."),
  /**
   * The fleet's store is unreachable, or this cluster may not serve databases now; the request had no effect. Resolve the cause
   * that the message gives, and retry.
   */
  fleet_unavailable: safe(
    "The fleet's store is unreachable, or this cluster may not serve databases now; the request had no effect.",
  ),
  /**
   * The request is not possible in the fleet's current state, or would cover only one of its clusters. Resolve the cause that
   * the message gives.
   */
  fleet_refused: never(
    "The request is not possible in the fleet's current state, or would cover only one of its clusters.",
  ),
  /** The leader's disk is full; the write had no effect. Free disk space and retry. */
  disk_full: safe("The leader's disk is full; the write had no effect."),
  /** The node is shutting down; the request had no effect. Retry on another node. */
  stopping: safe("The node is shutting down; the request had no effect."),
  /** An unexpected error occurred in walraft. Check the server log for details, and report the bug. */
  internal: never("An unexpected error occurred in walraft."),
} as const satisfies Record<string, ErrorInfo>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** Details of an error. The field names appear unchanged in the JSON error body. */
export interface ErrorDetails {
  /** Path of the offending field, such as `statements[2].params`. */
  readonly field?: string;
  /** For a rejected libSQL baton, whether this process may have run an earlier request with it. */
  readonly baton_used?: boolean;
  /** Which part of the request this version does not recognize. A newer node may accept it. */
  readonly unrecognized?: "route" | "field" | "query_parameter";
  /** Name and value of the limit that was hit, such as `{name: "result_bytes", value: 67108864}`. */
  readonly limit?: { readonly name: string; readonly value: number };
  /** SQLite's extended result code. */
  readonly sqlite_code?: number;
  /**
   * The violated constraint: its columns as `table.column`, or the name of a CHECK constraint or expression
   * index.
   */
  readonly constraint?: {
    readonly kind: "unique" | "not_null" | "check" | "foreign_key" | "datatype";
    readonly columns: readonly string[];
    readonly name?: string;
  };
  /** The error that a procedure threw. `stack` refers to lines in the procedure's source. */
  readonly thrown?: {
    readonly name?: string;
    readonly code?: string | number;
    readonly stack?: string;
    /** The message of a `ProcedureError`, without the procedure's name or a source location. */
    readonly message?: string;
    /** The data of a `ProcedureError`, encoded like a procedure's result. */
    readonly data?: unknown;
    /** `data` as JSON text. Nodes use this form internally, because MessagePack cannot carry every JSON value. */
    readonly data_json?: string;
  };
  /** The output that the procedure printed before it failed. */
  readonly printed?: string;
  /** Hash of the shared module code that the call needed but did not find. */
  readonly module_code?: string;
  /**
   * `changes()`, `last_insert_rowid()` and `total_changes()` after a failed write. Clients receive only the first two,
   * and only with a rowid.
   */
  readonly counters?: { readonly changes: number; readonly rowid: string; readonly total?: number };
  /** Byte offset of the error in the statement, as reported by SQLite. */
  readonly sql_offset?: number;
  /** Offset of the error in the statement in UTF-16 code units, as JavaScript and Java index strings. */
  readonly offset?: number;
  /** Zero-based index of the failing statement in a batch. */
  readonly statement_index?: number;
  /** One-based number of the migration that failed. If set, `statement_index` is relative to that migration. */
  readonly migration?: number;
  /** Log index at which the database was created, if a diff asked for an earlier time. */
  readonly created_index?: number;
  /** HTTP address of the last leader known to this node. */
  readonly leader?: string;
  /** The database that another cluster has. It differs from the request's if that names a second one. */
  readonly database?: string;
  /** The name of the cluster that has the database. */
  readonly cluster?: string;
  /** That cluster's URLs, separated by commas. */
  readonly location?: string;
}

/** An error with one of the `ERROR_CODES`. A message states the failure, the values involved and a fix. */
export class NodeError extends Error {
  override name = "NodeError";
  readonly details: ErrorDetails;

  constructor(
    readonly code: ErrorCode,
    message: string,
    details: ErrorDetails = {},
    options?: ErrorOptions,
  ) {
    super(truncate(message), options);
    // Printed output has its own limit.
    const { printed, ...others } = details;
    this.details = { ...truncateStrings(others), ...printed !== undefined && { printed } };
  }

  get retry(): Retry {
    return ERROR_CODES[this.code].retry;
  }

  get mayHaveCommitted(): boolean {
    return ERROR_CODES[this.code].mayHaveCommitted;
  }
}

/** Whether a write or sync failed for lack of disk space. It can be retried once space is available. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof NodeError && error.code === "disk_full";
}

/** A serializable NodeError, as sent from an executor to the main process or between nodes. */
export interface ErrorRecord {
  readonly code: ErrorCode;
  readonly message: string;
  readonly details: ErrorDetails;
}

export function toErrorRecord(error: unknown): ErrorRecord {
  if (error instanceof NodeError) return { code: error.code, message: error.message, details: error.details };
  const message = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  return { code: "internal", message: truncate(message), details: {} };
}

export function fromErrorRecord(record: ErrorRecord): NodeError {
  return new NodeError(record.code, record.message, record.details);
}

/** Returns the stack trace of a thrown value, or else its text, for the server log. */
export function stackOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.stack ?? thrown.message : String(thrown);
}
