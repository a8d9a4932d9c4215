/**
 * All error codes that clients and peers can receive. `net/common/error_body.ts` maps each code to an HTTP
 * status. Each code specifies whether a retry is safe and whether the write may have committed despite the
 * error (promise 5).
 */
import { truncate, truncateStrings } from "./truncate.ts";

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
  bad_request: never("The request is malformed; `field` names the part that is wrong."),
  unauthorized: never("The token is missing or wrong."),
  forbidden: never("The token does not give the right to this."),
  not_found: never("There is no such path or object."),
  method_not_allowed: never("The path exists, the method does not."),
  unsupported_media_type: never("The body is neither JSON nor msgpack."),
  body_too_large: never("The request body is larger than the limit."),
  request_timeout: safe("The request did not arrive completely in time."),
  too_many_connections: safe("The node serves as many connections as it may."),
  // Statement errors.
  sql_error: never("SQLite refused the statement; `sqlite_code` and `statement_index` say more."),
  constraint_failed: never("A constraint of the schema was violated; nothing was changed."),
  statement_refused: never(
    "The statement would break replication or leave its database, or an option of its request forbids it.",
  ),
  read_only: never("A statement that writes was sent to the query call."),
  statement_timeout: never("The statement ran longer than its time limit and was stopped."),
  result_too_large: never("The result has more rows or bytes than the limit."),
  transaction_too_large: never("The transaction changes more bytes than the limit."),
  parameter_mismatch: never("The parameters do not fit the statement."),
  cancelled: never("The caller or somebody else stopped the statement; nothing of it was logged."),
  transaction_conflict: safe(
    "What the transaction has read was changed by others: retry the whole transaction.",
  ),
  engine_failed: never(
    "SQLite was lost while it ran this request, or the request is refused after two such losses.",
  ),
  procedure_failed: never("The procedure has thrown an error, `thrown`; nothing was changed."),
  idempotency_mismatch: never("The idempotency key was used before with a different request."),
  // Database errors.
  database_not_found: never("There is no database of that name."),
  database_exists: never("A database of that name exists."),
  database_mounted: safe("Another program has mounted the database to write; nothing was logged."),
  database_full: never("The database would be larger than its quota; nothing was changed."),
  database_file_invalid: never("The uploaded file is not a sound SQLite database."),
  view_expired: safe("The index asked for is older than the retained history."),
  archive_failed: safe("The object store of the archive could not be reached, or refused."),
  data_damaged: safe("A page of this node's copy is damaged; it is being repaired."),
  // Cluster errors.
  wrong_cluster: never("The node belongs to another cluster than those the client has spoken to."),
  not_leader: safe("This node does not lead and could not pass the request on; nothing was logged."),
  no_leader: safe("No leader is known; nothing was logged."),
  no_quorum: safe("No majority of the voters has answered in time; nothing was logged."),
  commit_unknown: {
    retry: "with_key",
    mayHaveCommitted: true,
    meaning: "The write was logged, but whether it was committed is not known.",
  },
  timeout: safe("The request could not be served in time; nothing was logged."),
  index_not_reached: safe("This node has not reached the index asked for in time."),
  too_stale: safe("This node's data is older than the age allowed."),
  queue_full: safe("More requests wait than the node may hold; nothing was logged."),
  rate_limited: safe("The database has had the writes a second that its quota allows; try again later."),
  membership_change_refused: never("The change of members is not possible in this state."),
  member_not_found: never("There is no member of that id."),
  disk_full: safe("The disk of the leader is full; nothing was logged."),
  stopping: safe("The node is stopping; nothing was logged."),
  internal: never("A defect of walraft; the node's log says more."),
} as const satisfies Record<string, ErrorInfo>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** Details of an error. The field names appear unchanged in the JSON error body. */
export interface ErrorDetails {
  /** Path of the offending field, such as `statements[2].params`. */
  readonly field?: string;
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
  readonly thrown?: { readonly name?: string; readonly code?: string | number; readonly stack?: string };
  /** The output that the procedure printed before it failed. */
  readonly printed?: string;
  /** Hash of the shared module code that the call needed but did not find. */
  readonly module_code?: string;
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
