import { type ErrorDetails, NodeError } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import { ResultCode, SqliteError } from "./engine.ts";
import { withSchemaAdvice } from "./everyday/schema_calls.ts";
import { isLoweredByBudget } from "./session_limits.ts";

/** https://sqlite.org/rescode.html#corrupt_index */
export const CORRUPT_INDEX = 779;
const PATTERN_TOO_LONG = "LIKE or GLOB pattern too complex";
/** A vector index created by 0.4.0 raises its errors as invalid JSON paths. */
const VECTOR_INDEX_ERROR = /^bad JSON path: '(vector index.*)'$/;
/** SQLite's own advice, to use single quotes, would turn the lost column into a string. */
const QUOTED_COLUMN_LOST =
  /^(error in (view|trigger) .* after .*: no such column: ".*") - should this be a string.*/s;

export interface ExceededLimit {
  readonly name: string;
  readonly value: number;
  /** Why the limit applied, and the fix. It replaces the usual advice. */
  readonly reason?: string | undefined;
}

/** Session state that explains why SQLite failed. */
interface FailureContext {
  /** The reason why the statement policy denied an access, if it did. */
  readonly rejection: string | undefined;
  readonly stopped: "timeout" | "cancelled" | undefined;
  /** The first table from which the statement deletes rows, if any. */
  readonly deletesFrom: string | undefined;
  /** The limit that caused SQLite to report "full" or "out of memory", if any. */
  readonly exceeded: ExceededLimit | undefined;
}

export function toSqlError(error: SqliteError, context: FailureContext): NodeError {
  const details: ErrorDetails = {
    sqlite_code: error.resultCode,
    ...(error.sqlOffset === undefined ? {} : { sql_offset: error.sqlOffset }),
  };
  if (context.rejection !== undefined) {
    // SQLite authorizes the valid start of a statement, such as `BEGIN` in `BEGIN DELETE`, before it reads the rest.
    const reason = error.message.endsWith(": syntax error") ? error.message : context.rejection;
    return new NodeError("statement_refused", `Cannot run the statement: ${reason}`, details);
  }
  if (context.stopped !== undefined || error.primaryCode === ResultCode.interrupt) {
    return interrupted(context);
  }
  if (context.exceeded !== undefined) return exceeded(context.exceeded, details, context.deletesFrom);
  switch (error.primaryCode) {
    case ResultCode.constraint:
      return new NodeError("constraint_failed", `Cannot run the statement: ${error.message}`, details);
    case ResultCode.readOnly:
      return readOnlyError();
    default:
      if (error.message === PATTERN_TOO_LONG) return patternTooLong(details);
      if (missingFunction(error)?.toLowerCase() === "call") return misusedCall(error, details);
      if (error.resultCode === CORRUPT_INDEX) return indexOutdated(error, details);
      return new NodeError(
        "sql_error",
        `Cannot run the statement: ${withSchemaAdvice(reworded(error.message))}`,
        details,
      );
  }
}

function reworded(message: string): string {
  return message.replace(VECTOR_INDEX_ERROR, "$1").replace(
    QUOTED_COLUMN_LOST,
    "$1; change or drop that $2 first",
  );
}

function indexOutdated({ message }: SqliteError, details: ErrorDetails): NodeError {
  const text =
    `Cannot run the statement: ${message}: an index does not match its table, which can happen after a change of ` +
    "SQLite build. Run REINDEX, then try again; any open transaction was rolled back";
  return new NodeError("sql_error", text, details);
}

/** See `net/protocols/hrana/select_call.ts`. */
function misusedCall({ message }: SqliteError, details: ErrorDetails): NodeError {
  const text = `Cannot run the statement: ${message}; a procedure call must be a whole statement: ` +
    "CALL module.procedure(?), or from a libSQL client, SELECT call('module.procedure', ?) with a literal name and no alias";
  return new NodeError("sql_error", text, details);
}

function patternTooLong(details: ErrorDetails): NodeError {
  const limit = { name: "like_pattern_bytes", value: LIMITS.likePatternBytesMax };
  const message = `Cannot run the statement: a LIKE or GLOB pattern exceeds ${limit.value} bytes; ` +
    "use instr() to search for longer strings";
  return new NodeError("sql_error", message, { ...details, limit });
}

/**
 * Whether SQLite failed because it mistook a double-quoted string in a trigger or view for a column name.
 * Such errors have no SQL offset, unlike most errors in the statement itself. Errors in a RETURNING clause
 * also lack an offset, because SQLite implements that clause as a trigger. The name therefore must not occur
 * in `sql`.
 */
export function isQuotedTextOfSchema(error: unknown, sql: string): boolean {
  if (!(error instanceof SqliteError) || error.sqlOffset !== undefined) return false;
  const [, name] = /^no such column: (".*") - should this be a string literal/s.exec(error.message) ?? [];
  return name !== undefined && !sql.includes(name);
}

export function isMissingColumn(error: unknown): boolean {
  return error instanceof SqliteError && error.message.includes("no such column: ");
}

/** @returns the function name, if this is a "no such function" error */
export function missingFunction(error: unknown): string | undefined {
  return error instanceof SqliteError
    ? /^no such (?:function|collation sequence): (\w+)$/.exec(error.message)?.[1]
    : undefined;
}

/**
 * Whether SQLite cannot load an imported schema because it calls an added function, such as REGEXP. A new
 * connection can, because functions are added on first use.
 */
export function needsNewConnection({ message, details }: NodeError): boolean {
  return details.sqlite_code === ResultCode.corrupt &&
    /malformed database schema .* unsafe use of/s.test(message);
}

export function nestedTooDeeply(): NodeError {
  return new NodeError(
    "sql_error",
    "Cannot run the statement: it is nested too deeply to compile; reduce the depth of its common table " +
      "expressions, views or triggers. Any open transaction was rolled back",
  );
}

export function readOnlyError(): NodeError {
  return new NodeError("read_only", "Cannot run the statement as a query: it writes; use execute or batch");
}

export function rejected(reason: string): NodeError {
  return new NodeError("statement_refused", `Cannot run the statement: ${reason}`);
}

/** Adds the failing statement's position in its batch to an error. */
export function inBatch(error: NodeError, index: number, count: number): NodeError {
  const message = `Statement ${index + 1} of ${count}: ${error.message}`;
  return new NodeError(error.code, message, { ...error.details, statement_index: index }, { cause: error });
}

function interrupted(context: FailureContext): NodeError {
  if (context.stopped === "cancelled") {
    return new NodeError("cancelled", "Cannot finish the statement: the caller canceled it");
  }
  return new NodeError(
    "statement_timeout",
    "Cannot finish the statement: it exceeded its time limit; make it faster or raise the timeout",
  );
}

function exceeded(
  { reason, ...limit }: ExceededLimit,
  details: ErrorDetails,
  deletesFrom?: string,
): NodeError {
  const isBudget = isLoweredByBudget(limit);
  if (limit.name === "transaction_bytes") {
    const message =
      `Cannot run the statement: its transaction changes more than ${limit.value} bytes of pages` +
      (reason === undefined ? "; split it into smaller ones" : `, and ${reason}`);
    return new NodeError("transaction_too_large", message, { ...details, limit });
  }
  if (limit.name === "size_bytes") {
    const message =
      `Cannot run the statement: the database is full (its quota is ${limit.value} bytes); delete data or raise the quota`;
    return new NodeError("database_full", message, { ...details, limit });
  }
  const message = `Cannot run the statement: it needs more than ${limit.value} bytes (limit ${limit.name})` +
    (reason !== undefined
      ? ` of memory, and ${reason}`
      : limit.name === "engine_heap_bytes" && deletesFrom !== undefined
      ? `; SQLite may keep the ID of every deleted row in memory, so delete the rows of ${deletesFrom} in key ranges ` +
        `(WHERE rowid BETWEEN ? AND ?), which can share one transaction${
          isBudget ? ", or raise the node's --memory" : ""
        }`
      : isBudget
      ? "; process fewer rows at a time, add an index that avoids the sort, or raise the node's --memory"
      : "; process fewer rows at a time");
  return new NodeError("sql_error", message, { ...details, limit });
}

export function tooManyStatements(count: number): NodeError {
  const limit = { name: "statements_per_batch", value: LIMITS.statementsPerBatchMax };
  const message = `Cannot run ${count} statements in one batch: the limit is ${limit.value}`;
  return new NodeError("bad_request", message, { limit });
}
