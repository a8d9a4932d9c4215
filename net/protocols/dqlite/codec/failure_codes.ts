/**
 * Maps errors to dqlite failure codes. When go-dqlite receives certain codes, it discards its connection,
 * finds the leader and lets `database/sql` silently retry the statement. The server may send those codes only
 * if nothing was written. The same holds for code 5 and the text `database is locked`, on which applications retry.
 */
import {
  ERROR_CODES,
  type ErrorCode,
  type ErrorRecord,
  toErrorRecord,
} from "../../../../core/base/errors.ts";
import { MessageError } from "../../../common/tcp/message_stream.ts";
import { TupleError } from "../tuple/tuple_error.ts";
import { type Failure, FailureError } from "./failure.ts";

/** SQLite's codes (https://www.sqlite.org/rescode.html), dqlite's codes, and one walraft-specific code. */
export const FailureCode = {
  error: 1,
  internal: 2,
  busy: 5,
  readOnly: 8,
  interrupt: 9,
  corrupt: 11,
  /** The connection has no such statement or database. go-dqlite reconnects and retries. */
  notFound: 12,
  full: 13,
  /** dqlite returns this code (SQLITE_PROTOCOL) for a Describe request with an unknown format. */
  protocol: 15,
  tooBig: 18,
  constraint: 19,
  notAuthorized: 23,
  range: 25,
  notADatabase: 26,
  abortRollback: 516,
  busySnapshot: 517,
  /** dqlite's own range begins at 1000. */
  objectNotFound: 1_002,
  malformed: 1_005,
  /** SQLITE_IOERR with dqlite's subcode 40. On this code, go-dqlite connects to the leader and retries. */
  notLeader: 10 + (40 << 8),
  /**
   * Reports a write that reached the Raft log but may not have committed. The code is SQLITE_IOERR with
   * subcode 200, which neither SQLite nor dqlite uses. Applications see an I/O error, and no client retries
   * I/O errors automatically.
   */
  commitUnknown: 10 + (200 << 8),
} as const;

/**
 * When go-dqlite receives one of these codes, it discards its connection and the statement is silently
 * retried.
 */
const RETRIED_CODES: ReadonlySet<number> = new Set([
  0,
  FailureCode.notFound,
  // dqlite's codes for "not leader" and "leadership lost": first the current pair, then the pair used before
  // 2020. SQLite now uses the older values (8202 and 8458) for other errors.
  FailureCode.notLeader,
  10 + (41 << 8),
  10 + (32 << 8),
  10 + (33 << 8),
]);

/** SQLite's message for code 5 and its extended codes. */
const LOCKED = "database is locked";

/**
 * Protocol-level failures. Where dqlite has an equivalent failure, the message is identical, because
 * applications compare messages.
 */
export const FAILURE = {
  requestTypeUnknown: { code: FailureCode.malformed, message: "unrecognized request type" },
  schemaUnknown: { code: FailureCode.error, message: "unrecognized schema version" },
  schemaMalformed: { code: FailureCode.malformed, message: "unrecognized schema version" },
  clusterFormatUnknown: { code: FailureCode.malformed, message: "unrecognized cluster format" },
  describeFormatUnknown: { code: FailureCode.protocol, message: "bad format version" },
  roleUnknown: { code: FailureCode.malformed, message: "unrecognized role" },
  parametersTooMany: { code: FailureCode.range, message: "column index out of range" },
  parametersRejected: { code: FailureCode.error, message: "bind parameters" },
  /**
   * Unlike dqlite, walraft does not return code 0 for an empty statement. Code 0 makes go-dqlite retry twice
   * and then report "bad connection".
   */
  statementEmpty: { code: FailureCode.error, message: "empty statement" },
  statementTail: { code: FailureCode.error, message: "nonempty statement tail" },
  queryOnly: { code: FailureCode.readOnly, message: "attempt to write a readonly database" },
  rowsFromExec: {
    code: FailureCode.error,
    message: "rows yielded when none expected for EXEC request",
  },
  /**
   * This failure is also returned after a leader change. Nothing was written, so the client can safely
   * reconnect and reopen the database.
   */
  databaseNotOpen: { code: FailureCode.notFound, message: "no database opened" },
  statementNotFound: { code: FailureCode.notFound, message: "no statement with the given id" },
  databaseAlreadyOpen: {
    code: FailureCode.busy,
    message: "a database for this connection is already open",
  },
  notLeader: { code: FailureCode.notLeader, message: "not leader" },
} as const satisfies Record<string, Failure>;

/**
 * Failure codes for errors that have no SQLite code. An error maps to `notLeader` if another node could serve
 * the request immediately, and to `busy` if waiting would help.
 */
const CODES: Record<ErrorCode, number> = {
  bad_request: FailureCode.error,
  unauthorized: FailureCode.notAuthorized,
  forbidden: FailureCode.notAuthorized,
  not_found: FailureCode.error,
  method_not_allowed: FailureCode.error,
  unsupported_media_type: FailureCode.error,
  body_too_large: FailureCode.tooBig,
  request_timeout: FailureCode.busy,
  too_many_connections: FailureCode.busy,
  sql_error: FailureCode.error,
  constraint_failed: FailureCode.constraint,
  statement_refused: FailureCode.notAuthorized,
  read_only: FailureCode.readOnly,
  statement_timeout: FailureCode.interrupt,
  result_too_large: FailureCode.tooBig,
  transaction_too_large: FailureCode.tooBig,
  parameter_mismatch: FailureCode.range,
  cancelled: FailureCode.interrupt,
  transaction_conflict: FailureCode.busySnapshot,
  engine_failed: FailureCode.internal,
  procedure_failed: FailureCode.error,
  archive_failed: FailureCode.error,
  idempotency_mismatch: FailureCode.error,
  response_not_stored: FailureCode.commitUnknown,
  database_not_found: FailureCode.objectNotFound,
  database_exists: FailureCode.error,
  database_mounted: FailureCode.busy,
  mount_lost: FailureCode.error,
  database_moving: FailureCode.busy,
  database_moved: FailureCode.error,
  fleet_unavailable: FailureCode.busy,
  fleet_refused: FailureCode.error,
  database_full: FailureCode.full,
  database_file_invalid: FailureCode.notADatabase,
  view_expired: FailureCode.busySnapshot,
  data_damaged: FailureCode.corrupt,
  wrong_cluster: FailureCode.error,
  not_leader: FailureCode.notLeader,
  no_leader: FailureCode.notLeader,
  // Do not use `notLeader` here. A leader without a quorum still reports itself as leader, so the client
  // would immediately retry on the same node.
  no_quorum: FailureCode.busy,
  commit_unknown: FailureCode.commitUnknown,
  timeout: FailureCode.busy,
  index_not_reached: FailureCode.busy,
  too_stale: FailureCode.busy,
  queue_full: FailureCode.busy,
  rate_limited: FailureCode.busy,
  membership_change_refused: FailureCode.error,
  member_not_found: FailureCode.error,
  disk_full: FailureCode.full,
  stopping: FailureCode.notLeader,
  internal: FailureCode.internal,
};

/**
 * The prefix that walraft adds to SQLite's messages. It is removed because applications match on the start of
 * the message.
 */
const SQL_MESSAGE_PREFIX = /^(?:Statement \d+ of \d+: )?Cannot run the statement: /;

/** Converts any error thrown while reading or serving a request to a Failure. */
export function failureOf(error: unknown): Failure {
  if (error instanceof FailureError) return error.failure;
  if (error instanceof MessageError) return { code: FailureCode.malformed, message: error.message };
  if (error instanceof TupleError) {
    if (error.reason === "type") return FAILURE.parametersRejected;
    return { code: FailureCode.malformed, message: error.message };
  }
  return failureOfRecord(toErrorRecord(error));
}

/** Like `failureOf`, for an error received from another thread or node. */
function failureOfRecord({ code, message, details }: ErrorRecord): Failure {
  // Test `mayHaveCommitted` instead of listing error codes, so that future errors with an unknown outcome are
  // covered too.
  if (ERROR_CODES[code].mayHaveCommitted) return unknownOutcome(message);
  if (CODES[code] === FailureCode.notLeader) return FAILURE.notLeader;
  const failure = details.sqlite_code === undefined ? { code: CODES[code], message } : {
    code: sqliteFailureCode(details.sqlite_code, CODES[code]),
    message: message.replace(SQL_MESSAGE_PREFIX, ""),
  };
  // No retry can succeed in this cluster.
  if (code === "database_moved") return failure;
  const isRetryable = ERROR_CODES[code].retry === "safe" || failure.code === FailureCode.abortRollback;
  return isRetryable ? { code: failure.code, message: `${LOCKED}: ${failure.message}` } : failure;
}

/**
 * Returns the failure to send instead of a retryable one if earlier statements in the request were committed, because
 * a retry would run them again. Returns undefined for other errors.
 */
export function failureAfterCommit(error: unknown): Failure | undefined {
  const { code, message } = failureOf(error);
  if (!isRetriedByClients(code) && !message.startsWith(LOCKED)) return undefined;
  const reason = message.replace(`${LOCKED}: `, "");
  return unknownOutcome(`${reason}, after earlier statements in the request were committed`);
}

/** The message may quote another error, which must not make the application retry. */
function unknownOutcome(message: string): Failure {
  return { code: FailureCode.commitUnknown, message: message.replaceAll(LOCKED, "database is busy") };
}

/**
 * Returns a code that go-dqlite does not retry. The function tries `sqliteCode` first, then its primary
 * result code, and finally `fallback`.
 */
function sqliteFailureCode(sqliteCode: number, fallback: number): number {
  if (!Number.isSafeInteger(sqliteCode) || sqliteCode < 0) return fallback;
  if (!RETRIED_CODES.has(sqliteCode)) return sqliteCode;
  const primaryCode = sqliteCode & 0xff;
  return RETRIED_CODES.has(primaryCode) ? fallback : primaryCode;
}

/** Whether go-dqlite silently retries a statement that fails with `code`. */
export function isRetriedByClients(code: number): boolean {
  return RETRIED_CODES.has(code);
}
