/**
 * Implements `time_zone`. Expressions work with local times. A TIMESTAMP column of a marked table holds UTC, and is
 * converted when it is read or written. SQL that is stored in a schema always runs in UTC.
 */
import { realDateTime } from "../../functions/date_times.ts";
import { inZone, UTC } from "../../values/time_zones.ts";
import { DATETIME, isNumeric } from "../../values/types.ts";
import { quoted, toBinary } from "../literals.ts";
import { settingOf, unsupportedMode } from "../setting_effects.ts";
import type { Column } from "../table_facts.ts";
import { added, type Context, isGiven, precomputed, row, type Value } from "./value.ts";

/** Matches a string, or a keyword with which SQLite reads the clock. */
const CLOCK_OR_STRING = /'[^']*'|\bCURRENT_(TIMESTAMP|DATE|TIME)\b/gi;
export const USES_ZONE = /\bCURRENT_(?:TIMESTAMP|DATE|TIME)\b|'now'\)|'unixepoch'\)/i;

/** Returns the client's time zone, or undefined for UTC. */
export function zoneOf({ facts, isDefinition }: Context): string | undefined {
  return isDefinition ? undefined : settingOf(facts, "time_zone") as string | undefined;
}

/** Whether the session's zone has a name. A local time can then occur twice, and may convert to the wrong instant. */
export function hasNamedZone(context: Context): boolean {
  return /^[^+-]/.test(zoneOf(context) ?? "");
}

/** Whether the values can be compared in UTC without guessing an instant. */
export function convertsExactly(context: Context, values: readonly Value[]): boolean {
  return !hasNamedZone(context) || values.every(({ utc }) => utc !== undefined);
}

export function holdsUtc(column: Column | undefined): boolean {
  return column?.isMarked === true && column.declared.startsWith("timestamp");
}

export function toLocal(context: Context, utc: Value): Value {
  const zone = zoneOf(context);
  return zone === undefined ? utc : { ...moved(context, utc, UTC, zone), typedAs: utc.typedAs, utc };
}

export function toUtc(context: Context, local: Value): Value {
  const zone = zoneOf(context);
  return zone === undefined ? local : local.utc ?? moved(context, local, zone, UTC);
}

function moved(context: Context, value: Value, from: string, to: string): Value {
  const type = value.type.kind === "date" || isNumeric(value.type) ? DATETIME : value.type;
  return precomputed(context, value, type, (given) => inZone(given, from, to)) ??
    added(type, "in_zone", value, quoted(from), quoted(to));
}

/** Returns a column's value as the client's settings present it. */
export function asRead(context: Context, stored: Value, column = stored.column): Value {
  if (column?.declared.startsWith("char(") && context.hasMode("PAD_CHAR_TO_FULL_LENGTH")) {
    throw unsupportedMode("PAD_CHAR_TO_FULL_LENGTH", `Reading the CHAR column ${column.name}`);
  }
  return holdsUtc(column) ? toLocal(context, stored) : stored;
}

/** Puts the operands of a comparison in one zone. That is UTC for a TIMESTAMP column, so that its indexes apply. */
export function inCommonZone(context: Context, values: readonly Value[]): readonly Value[] {
  const width = values[0]!.items?.length;
  if (
    width !== undefined && values.every(({ items }) => items?.length === width) &&
    zoneOf(context) !== undefined
  ) {
    const columns = Array.from({ length: width }, (_, at) => {
      const column = values.map(({ items }) => items![at]!);
      return convertsExactly(context, column) ? inCommonZone(context, column) : column;
    });
    return values.map((_, at) => row(columns.map((column) => column[at]!)));
  }
  const zone = values.some(({ type }) => type.kind === "datetime") ? zoneOf(context) : undefined;
  if (zone === undefined) return values;
  const isString = (value: Value): boolean => isGiven(value) && value.type.kind === "text";
  const isIndexed = values.some(({ utc }) => utc?.column?.isIndexed);
  const isMovable = ({ type, column, constant }: Value): boolean =>
    column === undefined
      ? /^(?:date|text|null)/.test(type.kind) ||
        (type.kind === "integer" && realDateTime(constant ?? 0) !== undefined)
      : isIndexed && column.isMarked && !column.isIndexed && type.kind.startsWith("date");
  const isTimeOrString = (value: Value): boolean =>
    isString(value) || (/^(?:date|null)/.test(value.type.kind) && value.column === undefined);
  const isUtc = values.some(({ utc }) => (context.zoneTrial ? utc : utc?.column) !== undefined) &&
    values.every(hasNamedZone(context) ? isTimeOrString : isMovable);
  // A string may end with an offset of its own.
  return values.map((value) =>
    isUtc ? toUtc(context, value) : isString(value) ? moved(context, value, zone, zone) : value
  );
}

/** The position of the operand that is a lower bound of the other, or an exclusive upper bound. */
const EARLIEST_AT: Readonly<Record<string, number>> = { "<": 1, ">=": 1, ">": 0, "<=": 0, BETWEEN: 1 };

/**
 * Like `inCommonZone`, for the operands of an operator. Converting a subquery's local time to UTC would give the earlier
 * instant in a repeated hour, so the subquery would not match its own row. As in MySQL, it is compared in local time,
 * unless an index applies.
 */
export function asCompared(context: Context, operator: string, values: readonly Value[]): readonly Value[] {
  if (values.every(({ queriedUtc }) => queriedUtc === undefined)) return inCommonZone(context, values);
  const inLocalTime = (): readonly Value[] =>
    inCommonZone(context, values.map(({ utc: _, ...local }) => local));
  if (operator === "<>" || !values.some(({ utc }) => utc?.column?.isIndexed)) return inLocalTime();
  const exact: Value[] = [];
  for (const [at, value] of values.entries()) {
    const needsInstant = value.queriedUtc !== undefined && at !== EARLIEST_AT[operator];
    const utc = needsInstant ? value.queriedUtc() : undefined;
    if (needsInstant && utc === undefined && holdsUtc(value.typedAs)) return inLocalTime();
    exact.push(utc === undefined ? value : { ...value, utc });
  }
  return inCommonZone(context, exact);
}

/** The functions that return one of their arguments, or compare them. */
const CHOOSES = /^(?:CASE|IF|COALESCE|IFNULL|NULLIF|GREATEST|LEAST|ISNULL)$/;
/** The units whose length is the same on every date, in a zone without daylight saving time. */
const FIXED_UNIT = /SECOND|MINUTE|HOUR|DAY|WEEK/;

/** Translates a call. In a zone trial, it runs in UTC if that gives the same instant. See `zone_trial.ts`. */
export function onInstants(
  context: Context,
  name: string,
  values: readonly Value[],
  translate: (values: readonly Value[]) => Value,
): Value {
  if (context.zoneTrial === undefined) return translate(values);
  const isFixed = (unit: Value | undefined): boolean =>
    !hasNamedZone(context) && FIXED_UNIT.test(String(unit?.constant));
  let times: readonly Value[] = [];
  if (CHOOSES.test(name)) times = values.slice(name === "IF" ? 1 : 0);
  else if (/^(?:DATE_(?:ADD|SUB)|(?:ADD|SUB)DATE)$/.test(name) && isFixed(values[2])) {
    times = values.slice(0, 1);
  } else if (name === "TIMESTAMPADD" && isFixed(values[0])) times = values.slice(2);
  else if (name === "TIMESTAMPDIFF" && isFixed(values[0])) times = values.slice(1);
  if (times.length === 0 || !times.every(({ utc, type }) => utc !== undefined || type.kind === "null")) {
    return translate(values);
  }
  const result = translate(values.map((value) => times.includes(value) ? value.utc ?? value : value));
  return result.type.kind === "datetime" ? toLocal(context, result) : result;
}

/** Makes the SQL of a default or of ON UPDATE read the local time, unless the column holds UTC. */
export function withLocalClock(context: Context, column: Column | undefined, sql: string): string {
  if (!USES_ZONE.test(sql) || holdsUtc(column) || zoneOf(context) === undefined) return sql;
  const now = toLocal(context, { sql: "datetime('now', 'subsec')", type: DATETIME }).sql;
  return sql.replace(CLOCK_OR_STRING, (whole, kind?: string) => {
    if (kind === undefined) return whole === "'now'" ? now : whole;
    return `${kind.toUpperCase() === "TIMESTAMP" ? "datetime" : kind}(${now})`;
  });
}

/** Returns a column's default as a local value. */
export function localDefault(context: Context, column: Column | undefined): string {
  const sql = `(${withLocalClock(context, column, toBinary(column?.defaultSql ?? "NULL"))})`;
  return holdsUtc(column) ? toLocal(context, { sql, type: DATETIME }).sql : sql;
}
