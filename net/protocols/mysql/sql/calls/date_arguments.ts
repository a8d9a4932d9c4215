/** Converts the arguments and results of date and time functions. */
import { MysqlFailure } from "../../failure.ts";
import { leadingTime } from "../../functions/date_times.ts";
import {
  ASCII_TEXT,
  DATE,
  hasAnyForm,
  isTemporal,
  type MysqlType,
  scaleOf,
  TEMPORAL_SCALE_MAX,
  type TemporalType,
} from "../../values/types.ts";
import { convert } from "../expressions/conversions.ts";
import { added, type Context, precomputed, type Value } from "../expressions/value.ts";
import { guardedDate } from "../expressions/conversion_guards.ts";

/** Matches the fraction after the seconds, but not the dots in `2026.01.02`. */
const FRACTION = /(?::\d\d?|^\s*-?\d+)\.(\d{1,6})(?!\d*\.)/;

/**
 * Whether a value may be in any format that SQLite's date functions accept. Such a value is passed to those
 * functions unchanged, so queries can still use existing indexes on expressions such as `date(at)`.
 */
export function isSqliteDate({ type, column, constant }: Value): boolean {
  if (type.kind === "unknown" || (typeof constant === "string" && /^now$/i.test(constant))) return true;
  return hasAnyForm(type) || (column?.isMarked === false && type.kind === "text");
}

export function hasDate({ kind }: MysqlType): boolean {
  return kind === "date" || kind === "datetime";
}

/** Returns the number of fractional digits that a value has when it is interpreted as seconds. */
export function secondsScale({ type }: Value): number {
  const isUnlimited = ["double", "text", "binary", "json"].includes(type.kind);
  return isUnlimited ? TEMPORAL_SCALE_MAX : Math.min(scaleOf(type), TEMPORAL_SCALE_MAX);
}

/**
 * Returns the largest number of fractional digits among the values. For a string literal, counts the digits
 * as written.
 */
export function timeScale(...values: readonly Value[]): number {
  return values.map((value) => value.unchecked ?? value).reduce((most, value) => {
    const own = value.type.kind === "text" && value.constant !== undefined
      ? FRACTION.exec(String(value.constant))?.[1]?.length ?? 0
      : secondsScale(value);
    return Math.max(most, own);
  }, 0);
}

/** Returns the scale of TIME or TIMESTAMP with one argument. In a view, MySQL does not count a literal's digits. */
export function castScale(context: Context, value: Value): number {
  return context.isView ? secondsScale(value) : timeScale(value);
}

/** Parses the precision in `NOW(3)` or `CAST(a AS TIME(3))`. */
export function precision(digits: number): number {
  if (digits <= TEMPORAL_SCALE_MAX) return digits;
  throw new MysqlFailure(1426, "42000", `Too-big precision ${digits} specified. Maximum is 6.`);
}

export function asDate(context: Context, value: Value): Value {
  return isSqliteDate(value) ? value : convert(context, value, DATE);
}

/** Converts a value to a datetime without rounding. A date stays a date. */
export function asDateTime(context: Context, value: Value): Value {
  if (isSqliteDate(value) || hasDate(value.type)) return value;
  // walraft's functions and SQLite's both parse strings, and the portable conversion would only lose information.
  if (context.isPortable && value.type.kind === "text" && value.constant === undefined) {
    return guardedDate(context, value, value, "datetime");
  }
  return convert(context, value, { kind: "datetime", scale: timeScale(value) });
}

/** Converts a value to a time without rounding. */
export function asTime(context: Context, value: Value): Value {
  const isParsedLater = value.type.kind === "text" || value.type.kind === "unknown";
  return isParsedLater
    ? timePrefix(context, value)
    : convert(context, value, temporal("time", timeScale(value)));
}

/** Applies `leadingTime` to a literal or parameter. */
function timePrefix(context: Context, value: Value): Value {
  if (value.type.kind !== "text") return value;
  return precomputed(context, value, value.type, leadingTime) ?? value;
}

/** Performs an explicit cast. If the precision changes, the result is no longer treated as a column reference. */
export function castToTemporal(context: Context, value: Value, type: TemporalType): Value {
  const converted = convert(context, type.kind === "time" ? timePrefix(context, value) : value, type);
  return converted.column === undefined || scaleOf(value.type) === type.scale
    ? converted
    : { sql: converted.sql, type };
}

/**
 * Calls a walraft function. These functions return either zero or six fractional digits, so a result that may
 * have a fraction is converted to the stored form.
 */
export function called(
  context: Context,
  type: MysqlType,
  name: string,
  ...values: readonly (Value | string | number)[]
): Value {
  return isTemporal(type) && type.scale > 0 && !context.isPortable
    ? convert(context, added(ASCII_TEXT, name, ...values), type)
    : added(type, name, ...values);
}

export function temporal(kind: TemporalType["kind"], scale: number): TemporalType {
  return { kind, scale };
}
