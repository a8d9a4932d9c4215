/** Rejects the arguments for which a function's portable SQL differs from MySQL. See `expressions/guards.ts`. */
import { isTemporal, scaleOf } from "../../values/types.ts";
import { guardedDate } from "../expressions/conversion_guards.ts";
import { guarded, inexact } from "../expressions/guards.ts";
import { type Context, operand, type Value } from "../expressions/value.ts";
import { isSqliteDate } from "./date_arguments.ts";

const ADDS_INTERVAL = /^(?:DATE_ADD|DATE_SUB|ADDDATE|SUBDATE|TIMESTAMPADD)$/;
/** The functions whose portable SQL parses a string itself. */
const PARSES = /^(?:STR_TO_DATE|TIMEDIFF|TIME_FORMAT|HOUR|MINUTE|SECOND)$/;
/** The functions whose portable SQL returns whole seconds or milliseconds. */
const DROPS_FRACTION = /^(?:TIMEDIFF|UNIX_TIMESTAMP|FROM_UNIXTIME|CONVERT_TZ)$/;

export function guardedCall(context: Context, name: string, values: readonly Value[], result: Value): Value {
  const [first] = name === "TIMESTAMPADD" ? values.slice(2) : values;
  if (context.guards === undefined || first === undefined || values.some(isSqliteDate)) return result;
  const isMoved = ADDS_INTERVAL.test(name);
  const hasFraction = values.some((value) => value !== first && scaleOf(value.type) > 0);
  const tests: string[] = [];
  if (isMoved || PARSES.test(name) || /^(?:LAST_DAY|DATE_FORMAT|UNIX_TIMESTAMP)$/.test(name)) {
    tests.push(
      [`${operand(result)} IS NULL`, ...values.map((value) => `${operand(value)} IS NOT NULL`)].join(" AND "),
    );
  }
  if (DROPS_FRACTION.test(name) || (isMoved && (!isTemporal(first.type) || hasFraction))) {
    const fractional = values.filter(({ type }) =>
      scaleOf(type) > 0 || type.kind === "text" || type.kind === "double"
    );
    for (const value of fractional) tests.push(`${operand(value)} GLOB '*.*[1-9]*'`);
  }
  if (name === "CONVERT_TZ") tests.push(`${operand(first)} NOT BETWEEN '1970-01-02' AND '3001'`);
  if (name === "QUOTE") tests.push(`${operand(first)} GLOB '*[''\\]*'`);
  if (name === "TIMEDIFF") {
    const isDate = values.map((value) => `(${operand(value)} GLOB '????-??-??')`);
    tests.push(`abs(CAST(${result.sql} AS INTEGER)) > 838`, isDate.join(" <> "));
  }
  const own = isMoved || name === "STR_TO_DATE" ? guardedDate(context, first, result, "datetime") : result;
  return tests.length === 0
    ? own
    : guarded(context, own, tests.join(" OR "), inexact(`${name} of this value`));
}
