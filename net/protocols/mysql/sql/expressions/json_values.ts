/** Converts between JSON and SQL values, and compares them. */
import { JSON_COLLATION } from "../../functions/mysql_functions.ts";
import { BOOLEAN, isNumeric, isTemporal, JSON_TYPE, TEXT, UNKNOWN } from "../../values/types.ts";
import { asNumber, asSqliteNumber, asString, convert, forSqlite, textTypeOf } from "./conversions.ts";
import {
  added,
  builtIn,
  type Context,
  infix,
  isGiven,
  Level,
  operand,
  sqlValueOf,
  unrounded,
  type Value,
} from "./value.ts";
import { guarded, inexact } from "./guards.ts";

/** Returns a JSON value in MySQL's printed form, if that is possible in this context. */
export function normalized(context: Context, value: Value): Value {
  return context.isPortable ? { ...value, type: JSON_TYPE } : added(JSON_TYPE, "json_normalize", value);
}

/** Parses a string as JSON. Any other value becomes a JSON scalar. */
export function asDocument(context: Context, value: Value): Value {
  const { kind } = value.type;
  if (kind !== "text" && kind !== "binary" && kind !== "unknown") return convert(context, value, JSON_TYPE);
  // SQLite's own functions may return its binary JSON format.
  const text = kind === "unknown" || context.isPortable ? builtIn(JSON_TYPE, "json", value) : value;
  return context.isPortable ? text : added(JSON_TYPE, "json_normalize", text, 1);
}

/** Converts an argument so that SQLite's JSON functions store it as MySQL would. A string is not parsed. */
export function asMember(context: Context, value: Value): Value {
  const { type } = value;
  if (type.kind === "unknown" || type.kind === "null") return value;
  if (
    type.kind === "integer" && type.isBoolean !== true && (!type.isUnsigned || value.column !== undefined)
  ) return value;
  if (type.kind !== "text") {
    return builtIn(
      JSON_TYPE,
      "json",
      convert(context, context.isPortable ? value : unrounded(value), JSON_TYPE),
    );
  }
  // SQLite would embed a string as JSON if it came from one of its JSON functions. Concatenation hides the origin.
  return isGiven(value) ? value : infix(type, value, "||", { sql: "''", type }, Level.concatenation);
}

export function jsonSortKey(context: Context, value: Value, keepsStrings = false): Value {
  return context.isPortable
    ? sqlValueOf(value)
    : added(UNKNOWN, "json_sort_key", value, Number(keepsStrings));
}

/** Returns the printed value with a collation that compares whole documents. */
export function collatedJson(value: Value): Value {
  return {
    sql: `CAST(${value.sql} AS TEXT) COLLATE ${JSON_COLLATION}`,
    type: JSON_TYPE,
    level: Level.collate,
  };
}

/** Implements `comparable` for values of which at least one is JSON. The others are compared as JSON scalars. */
export function comparableJson(
  context: Context,
  values: readonly Value[],
  isOrdered: boolean,
): readonly Value[] {
  const isJson = ({ type }: Value): boolean => type.kind === "json";
  if (context.isPortable) {
    if (values.every(isJson)) {
      return values.map((value) =>
        context.guards === undefined ? sqlValueOf(value) : documentKey(context, value, isOrdered)
      );
    }
    // SQLite would compare `null` as NULL, `true` as 1, and an array or object as a string.
    const isBoolean = values.some(({ type }) => type.kind === "integer" && type.isBoolean === true);
    const types = `'null', 'array', 'object', ${isBoolean ? "'integer', 'real'" : "'true', 'false'"}`;
    const failure = inexact("Comparing this type of JSON value");
    return values.map((value) =>
      isJson(value)
        ? guarded(context, sqlValueOf(value), `json_type(${value.sql}) IN (${types})`, failure)
        : forSqlite(context, value)
    );
  }
  const others = values.filter((value) => !isJson(value));
  if (others.length > 0 && others.every(({ type }) => isTemporal(type))) {
    return values.map((value) => added(TEXT, "json_temporal_key", convert(context, value, JSON_TYPE)));
  }
  const arePlain = values.length - others.length === 1 &&
    others.every(({ type }) =>
      type.kind === "integer"
        ? type.isBoolean !== true
        : isNumeric(type) || type.kind === "text" || type.kind === "null"
    );
  if (!arePlain) return values.map((value) => collatedJson(convert(context, value, JSON_TYPE)));
  // Numbers stay as they are, so that their indexes are used. A numeric column would convert a string key to a number.
  const hasStrings = others.some(({ type }) => !isNumeric(type));
  return values.map((value) => {
    if (isJson(value)) return jsonSortKey(context, value, hasStrings);
    if (isNumeric(value.type)) return asSqliteNumber(context, value);
    if (isGiven(value) || value.type.kind !== "text") return value;
    // The plus sign removes the column's affinity.
    return { sql: `+${operand(value)} COLLATE BINARY`, type: TEXT, level: Level.collate };
  });
}

/** Returns a key that distinguishes `null` from NULL, `true` from 1, and an array or object from a string. */
function documentKey(context: Context, value: Value, isOrdered: boolean): Value {
  const [type, scalar] = [`json_type(${value.sql})`, sqlValueOf(value)];
  const isOther = `${type} NOT IN ('integer', 'real', 'text')`;
  if (isOrdered) return guarded(context, scalar, isOther, inexact("Ordering this type of JSON value"));
  return builtIn(UNKNOWN, "iif", isOther, `CAST(json(${value.sql}) AS BLOB)`, scalar);
}

/** Converts the operands of BETWEEN, CASE, GREATEST and LEAST, which treat JSON as a number or as printed text. */
export function withoutJson(context: Context, values: readonly Value[]): readonly Value[] {
  if (context.isPortable) return values;
  const to = values.some(({ type }) => isNumeric(type)) ? asNumber : asString;
  return values.map((value) => value.type.kind === "json" ? to(context, value) : value);
}

/** Matches strings that `->>` also returns for JSON values other than strings. */
const PRINTED = /^(?:true$|false$|null$|[-\d[{])/;

/**
 * Returns a condition that can use an index. The condition is false only if `subject = other` is false.
 * Outside views and triggers, `functional_keys.ts` handles keys on JSON.
 */
export function jsonLookup(context: Context, subject: Value, other: Value): Value | undefined {
  const { type, column, extracted } = subject;
  if (type.kind !== "text") return undefined;
  if (other.type.kind === "json" && column?.isIndexed === true && !context.isPortable) {
    return infix(BOOLEAN, subject, "=", jsonSortKey(context, other, true), Level.comparison);
  }
  const isPlain = other.type.kind === "text" && typeof other.constant === "string" &&
    !PRINTED.test(other.constant) &&
    textTypeOf([type, other.type]).collation !== "insensitive";
  return isPlain ? extracted && infix(BOOLEAN, extracted, "=", other, Level.comparison) : undefined;
}
