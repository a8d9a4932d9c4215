import { type ErrorRecord, fromErrorRecord, NodeError, toErrorRecord } from "../../../core/base/errors.ts";
import { type ErrorBody, toErrorBody } from "../../common/error_body.ts";

/**
 * An error in libSQL's format. Applications identify the error by its `code`. walraft's own client reads the
 * additional `error` field, which holds the same error in the HTTP API's format.
 */
export interface HranaError extends ErrorBody {
  readonly message: string;
  readonly code: string;
}

/** Names of SQLite's primary result codes (https://sqlite.org/rescode.html). */
const SQLITE_NAMES: Readonly<Record<number, string>> = {
  1: "SQLITE_ERROR",
  2: "SQLITE_INTERNAL",
  3: "SQLITE_PERM",
  4: "SQLITE_ABORT",
  5: "SQLITE_BUSY",
  6: "SQLITE_LOCKED",
  7: "SQLITE_NOMEM",
  8: "SQLITE_READONLY",
  9: "SQLITE_INTERRUPT",
  10: "SQLITE_IOERR",
  11: "SQLITE_CORRUPT",
  13: "SQLITE_FULL",
  14: "SQLITE_CANTOPEN",
  17: "SQLITE_SCHEMA",
  18: "SQLITE_TOOBIG",
  19: "SQLITE_CONSTRAINT",
  20: "SQLITE_MISMATCH",
  21: "SQLITE_MISUSE",
  23: "SQLITE_AUTH",
  25: "SQLITE_RANGE",
  26: "SQLITE_NOTADB",
};

/**
 * The prefix that walraft adds to SQLite's messages. It is replaced with libSQL's prefix, because
 * applications may depend on libSQL's wording.
 */
const SQL_MESSAGE_PREFIX = /^Cannot run the statement: /;

export function toHranaError(error: unknown): HranaError {
  return error instanceof HranaFailure ? error.error : hranaErrorOf(toErrorRecord(error));
}

/** Wraps an error that is already in Hrana format. */
export class HranaFailure extends Error {
  constructor(readonly error: HranaError, options?: ErrorOptions) {
    super(error.message, options);
  }
}

/** The error for a statement that was queued behind a canceled one. */
export function followsCanceled(): NodeError {
  return new NodeError(
    "cancelled",
    "Statement not started: an earlier statement was canceled; roll back any open transaction, and retry",
  );
}

/** The reasons for rejecting a request that have their own codes on the libSQL server. */
export const BAD_REQUESTS = {
  noStatement: "the SQL contains no statement",
  manyStatements: "the SQL contains several statements; send them separately or as a sequence",
  mixedArguments: "pass arguments either by position or by name",
} as const;

/** Converts an error, using SQLite's code name if there is one and the uppercased HTTP API code otherwise. */
function hranaErrorOf(record: ErrorRecord): HranaError {
  const { code, message, details } = record;
  const { sqlite_code: sqliteCode = 0 } = details;
  const name = SQLITE_NAMES[sqliteCode & 0xff];
  const own = toErrorBody(fromErrorRecord(record));
  if (name === undefined) return { message, code: code.toUpperCase(), ...own };
  return { message: message.replace(SQL_MESSAGE_PREFIX, "SQLite error: "), code: name, ...own };
}
