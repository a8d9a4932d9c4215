/**
 * Maps node errors to MySQL error numbers and SQLSTATEs. Drivers use these to choose an exception type and to
 * decide whether to retry.
 */
import { ERROR_CODES, type ErrorCode, type ErrorRecord, toErrorRecord } from "../../../core/base/errors.ts";
import { MessageError } from "../../common/tcp/message_stream.ts";
import { MysqlFailure } from "./failure.ts";

type Code = readonly [number: number, state: string];

const GENERAL: Code = [1105, "HY000"];
const SYNTAX: Code = [1064, "42000"];
/** MySQL's "try restarting transaction" error, which means that nothing was committed. */
const DEADLOCK: Code = [1213, "40001"];
const BUSY: Code = [1205, "HY000"];
/** With `rejectReadOnly` set, the Go driver reconnects to another server after this error. */
const READ_ONLY: Code = [1290, "HY000"];
const TOO_BIG: Code = [1153, "08S01"];
/** MySQL's "Aborted connection". The server closes the connection after it, and pools discard theirs. */
export const ABORTED: Code = [1152, "08S01"];

const CODES: Partial<Record<ErrorCode, Code>> = {
  unauthorized: [1045, "28000"],
  forbidden: [1044, "42000"],
  too_many_connections: [1040, "08004"],
  sql_error: SYNTAX,
  constraint_failed: [3819, "23000"],
  statement_refused: [1235, "42000"],
  // The error that SIGNAL raises in a MySQL stored procedure.
  procedure_failed: [1644, "45000"],
  archive_failed: GENERAL,
  not_found: [1305, "42000"],
  read_only: READ_ONLY,
  statement_timeout: [3024, "HY000"],
  body_too_large: TOO_BIG,
  result_too_large: TOO_BIG,
  transaction_too_large: [1197, "HY000"],
  parameter_mismatch: [1210, "HY000"],
  cancelled: [1317, "70100"],
  transaction_conflict: DEADLOCK,
  view_expired: DEADLOCK,
  database_not_found: [1049, "42000"],
  database_exists: [1007, "HY000"],
  database_moved: ABORTED,
  database_moving: BUSY,
  fleet_unavailable: BUSY,
  not_leader: READ_ONLY,
  no_leader: READ_ONLY,
  stopping: [1053, "08S01"],
  no_quorum: BUSY,
  timeout: BUSY,
  request_timeout: BUSY,
  index_not_reached: BUSY,
  queue_full: BUSY,
  disk_full: [1021, "HY000"],
  database_full: [1114, "HY000"],
  rate_limited: [1226, "42000"],
};

/** Keyed by SQLite extended result code (https://www.sqlite.org/rescode.html). */
const SQLITE_CODES: ReadonlyMap<number, Code> = new Map([
  [516, DEADLOCK],
  [517, DEADLOCK],
  [787, [1452, "23000"]],
  [1299, [1048, "23000"]],
  [1555, [1062, "23000"]],
  [2067, [1062, "23000"]],
  [2579, [1062, "23000"]],
]);

/** Errors that have no distinct SQLite result code are recognized by their message. */
const SQLITE_WORDS: readonly (readonly [RegExp, Code])[] = [
  [/no such table|no such view/, [1146, "42S02"]],
  [/use DROP VIEW to delete view/, [1051, "42S02"]],
  [/use DROP TABLE to delete table/, [1347, "HY000"]],
  [/no such column|has no column named/, [1054, "42S22"]],
  [/has \d+ columns but \d+ values were supplied|\d+ values for \d+ columns/, [1136, "21S01"]],
  [/row value misused|sub-select returns \d+ columns/, [1241, "21000"]],
  [/integer overflow/, [1690, "22003"]],
  [/foreign key mismatch/, [1822, "HY000"]],
  [/ambiguous column name/, [1052, "23000"]],
  [/index .* already exists/, [1061, "42000"]],
  [/(?:table|view) .* already exists|already another table or index/, [1050, "42S01"]],
  [/no such savepoint/, [1305, "42000"]],
  [/no such function/, [1305, "42000"]],
  [/no such index/, [1091, "42000"]],
];

/** The prefix that walraft adds to SQLite's error messages. */
const SQL_MESSAGE_PREFIX = /^(?:Statement \d+ of \d+: )?Cannot run the statement: /;

/** Matches the failure of a guard in a check or generated column. See `sql/expressions/guards.ts`. */
const GUARD_MESSAGE = /bad JSON path: '(MySQL error [^]*)'/;

/** Converts any error thrown while reading or running a command to a MySQL error. */
export function failureOf(error: unknown): MysqlFailure {
  if (error instanceof MysqlFailure) return error;
  if (error instanceof MessageError) return new MysqlFailure(...TOO_BIG, error.message);
  const record = toErrorRecord(error);
  const [number, state] = codeOf(record);
  const message = record.message.replace(SQL_MESSAGE_PREFIX, "");
  // Use the generic code so that drivers do not retry a write that may have committed.
  if (ERROR_CODES[record.code].mayHaveCommitted) return new MysqlFailure(...GENERAL, message);
  const guarded = GUARD_MESSAGE.exec(message)?.[1]?.replaceAll("''", "'");
  return MysqlFailure.decode(guarded ?? message) ?? new MysqlFailure(number, state, message);
}

/** Whether a foreign key's RESTRICT action failed. It has the result code of a trigger or a function. */
export function isRestricted({ message, details }: ErrorRecord): boolean {
  return (details.sqlite_code === 1811 || details.sqlite_code === 1) &&
    message.replace(SQL_MESSAGE_PREFIX, "") === "FOREIGN KEY constraint failed";
}

function codeOf(record: ErrorRecord): Code {
  const { code, message, details: { sqlite_code: sqliteCode } } = record;
  const known = sqliteCode === undefined ? undefined : SQLITE_CODES.get(sqliteCode);
  if (known !== undefined) return known;
  if (record.details.limit?.name === "preparedStatementsMax") return [1461, "42000"];
  if (isRestricted(record)) return [1451, "23000"];
  if (code === "sql_error") {
    const found = SQLITE_WORDS.find(([words]) => words.test(message));
    if (found !== undefined) return found[1];
  }
  return CODES[code] ?? GENERAL;
}
