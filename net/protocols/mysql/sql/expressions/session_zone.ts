/**
 * Implements `time_zone`. Expressions work with local times. A TIMESTAMP column of a marked table holds UTC, and is
 * converted when it is read or written. SQL that is stored in a schema always runs in UTC.
 */
import { inZone, UTC } from "../../values/time_zones.ts";
import { DATETIME, isNumeric } from "../../values/types.ts";
import { quoted, toBinary } from "../literals.ts";
import { settingOf, unsupportedMode } from "../setting_effects.ts";
import type { Column } from "../table_facts.ts";
import { addedFor, type Context, isGiven, precomputed, type Value } from "./value.ts";

/** Matches a string, or a keyword with which SQLite reads the clock. */
const CLOCK_OR_STRING = /'[^']*'|\bCURRENT_(TIMESTAMP|DATE|TIME)\b/gi;
export const USES_ZONE = /\bCURRENT_(?:TIMESTAMP|DATE|TIME)\b|'now'\)|'unixepoch'\)/i;

/** Returns the client's time zone, or undefined for UTC. */
export function zoneOf({ facts, isDefinition }: Context): string | undefined {
  return isDefinition ? undefined : settingOf(facts, "time_zone") as string | undefined;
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
    addedFor(context, "time_zone", type, "in_zone", value, quoted(from), quoted(to));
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
  const zone = values.some(({ type }) => type.kind === "datetime") ? zoneOf(context) : undefined;
  if (zone === undefined) return values;
  const isString = (value: Value): boolean => isGiven(value) && value.type.kind === "text";
  const isUtc = values.some(({ utc }) => utc?.column !== undefined) &&
    values.every((value) => isString(value) || (/^date/.test(value.type.kind) && value.column === undefined));
  // A string may end with an offset of its own.
  return values.map((value) =>
    isUtc ? toUtc(context, value) : isString(value) ? moved(context, value, zone, zone) : value
  );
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
