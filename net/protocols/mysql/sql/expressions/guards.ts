/**
 * Makes the portable SQL of a trigger, check or generated column fail for a value that it cannot compute as MySQL does.
 * Guards use only built-in SQL, so they also protect the writes of other programs.
 */
import { MysqlFailure } from "../../failure.ts";
import { quoted, toBinary } from "../literals.ts";
import type { Context, Value } from "./value.ts";

/** A guard's condition omits this many earlier guards of its operands. The limit bounds the translation time. */
const OMITTED_MAX = 64;
/** Only a trigger can use RAISE. Elsewhere, a guard passes its message as a JSON path, which SQLite quotes in its error. */
export const FAILING_CALL = "json_extract('0', ";

/** Returns the error for a computation that only a statement can perform exactly. */
export function inexact(what: string): MysqlFailure {
  return new MysqlFailure(
    1235,
    "42000",
    `${what} is not supported in a trigger, check or generated column; compute the value in the statement or in a view`,
  );
}

/**
 * Returns the value unchanged if the context has no guards.
 * @param condition SQL that is true if the statement must fail
 */
export function guarded(context: Context, value: Value, condition: string, failure: MysqlFailure): Value {
  const { guards } = context;
  if (guards === undefined) return value;
  // The value evaluates its operands' guards. Repeating them would double the SQL at each level.
  const test = guards.slice(-OMITTED_MAX).reduceRight(
    (text, [sql, plain]) => text.replaceAll(sql, () => plain),
    condition,
  );
  const sql = failingIf(context, value, test, failure);
  guards.push([sql, `(${value.sql})`]);
  return { sql, type: value.type };
}

/** Like `guarded`, for a value that a statement cannot compute either. A new view or key is rejected instead. */
export function rejecting(context: Context, value: Value, condition: string, failure: MysqlFailure): Value {
  if (context.guards !== undefined) return guarded(context, value, condition, failure);
  if (context.isPortable) throw failure;
  return { sql: failingIf(context, value, condition, failure), type: value.type };
}

function failingIf(context: Context, value: Value, condition: string, failure: MysqlFailure): string {
  return `CASE WHEN ${condition} THEN ${raised(context, failure)} ELSE ${value.sql} END`;
}

/** Returns an expression that fails the statement. */
export function raised({ isTrigger }: Context, failure: MysqlFailure): string {
  return `${isTrigger ? "RAISE(ABORT, " : FAILING_CALL}${quoted(toBinary(failure.encoded))})`;
}

/** Calls `translate` with guards enabled. */
export function withGuards<T>(context: Context, translate: () => T): T {
  const { guards } = context;
  context.guards = [];
  const result = translate();
  context.guards = guards;
  return result;
}
