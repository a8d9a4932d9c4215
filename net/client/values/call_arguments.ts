/** Validates and converts the arguments of database methods. */
import { parseControl } from "../../../core/sql_text/control.ts";
import { keywordOf } from "../../../core/sql_text/statements.ts";
import type { AsOf, SqlParameters, SqlQuery, SqlStatement } from "./row_types.ts";
import { invalidArgument } from "../walraft_error.ts";

/** A SQL string, with parameters passed separately, or a `sql` template. */
export type SqlText<Row extends object> = string | SqlQuery<Row>;

/** The longest timeout that a node accepts for every request and token. */
const NODE_TIMEOUT_MS_MAX = 600_000;

/** Converts a timeout to whole milliseconds within the range that nodes accept. */
export function toNodeTimeoutMs(ms: number, max: number = NODE_TIMEOUT_MS_MAX): number {
  return Math.min(max, Math.max(1, Math.floor(ms)));
}

/** @throws WalraftError invalid_argument */
export function positive(name: string, value: number): number {
  if (Number.isFinite(value) && value > 0) return value;
  throw invalidArgument(`Cannot use ${value} as ${name}: it must be a finite number above 0`);
}

/** @throws WalraftError invalid_argument if parameters are passed along with a `sql` template */
export function toStatement(text: SqlText<object>, params: SqlParameters | undefined): SqlStatement {
  if (typeof text === "string") return { sql: text, params: params ?? [] };
  if (params !== undefined && params !== null) {
    throw invalidArgument(
      "Cannot pass parameters with the sql tag: its interpolated values are already the parameters",
    );
  }
  return text;
}

/** Converts `asOf` to a log index or an ISO 8601 time. Throws `invalid_argument` if it is invalid. */
export function toPointInTime(asOf: AsOf): number | string {
  const isUsable = typeof asOf === "number"
    ? Number.isSafeInteger(asOf) && asOf >= 0
    : typeof asOf === "string" || (asOf instanceof Date && !Number.isNaN(asOf.getTime()));
  if (!isUsable) {
    throw invalidArgument(
      `Cannot read as of ${String(asOf)}: pass a log index, a Date or an ISO 8601 time with a time zone`,
    );
  }
  return asOf instanceof Date ? asOf.toISOString() : asOf;
}

/** Whether a statement could be read-only. False means that it certainly writes. */
export function mayRead(sql: string): boolean {
  return /^(?:SELECT|VALUES|WITH|EXPLAIN|PRAGMA|CALL)$/.test(keywordOf(sql));
}

/** Whether a statement begins or ends a transaction. */
export function isTransactionControl(sql: string): boolean {
  return /^(?:BEGIN|COMMIT|END|ROLLBACK)$/.test(keywordOf(sql)) && parseControl(sql)?.kind !== "savepoint";
}

/**
 * Detects VACUUM, which is sent without an idempotency key. A key must be stored in the statement's
 * transaction, but VACUUM cannot run in a transaction. Running VACUUM twice is harmless.
 */
export function vacuums(sql: string): boolean {
  return keywordOf(sql) === "VACUUM";
}
