/**
 * Infers the types of computed result columns. SQLite does not report types for these columns, but clients
 * need the types to convert strings to dates or JSON.
 */
import { listOf } from "../grammar/clauses.ts";
import { asJson } from "../grammar/json_values.ts";
import type { Token } from "../grammar/statement.ts";

type Tokens = readonly Token[];

const NAMES: readonly (readonly [type: string, functions: string])[] = [
  [
    "datetime",
    "NOW CURRENT_TIMESTAMP LOCALTIME LOCALTIMESTAMP SYSDATE UTC_TIMESTAMP FROM_UNIXTIME CONVERT_TZ TIMESTAMP",
  ],
  // These return a datetime or a date, depending on their arguments.
  ["datetime", "ADDDATE DATE_ADD DATE_SUB STR_TO_DATE SUBDATE TIMESTAMPADD"],
  ["date", "CURDATE CURRENT_DATE DATE FROM_DAYS LAST_DAY MAKEDATE UTC_DATE"],
  ["time", "CURRENT_TIME CURTIME MAKETIME SEC_TO_TIME TIME TIMEDIFF UTC_TIME"],
  [
    "json",
    "JSON_ARRAY JSON_ARRAYAGG JSON_KEYS JSON_MERGE_PATCH JSON_MERGE_PRESERVE JSON_OBJECT JSON_OBJECTAGG JSON_REMOVE JSON_SET",
  ],
];
const TYPES: ReadonlyMap<string, string> = new Map(
  NAMES.flatMap(([type, functions]) => functions.split(" ").map((name) => [name, type] as const)),
);
/** Functions that return the same type as their first argument. */
const PASSES_THROUGH: ReadonlySet<string> = new Set(
  "ANY_VALUE COALESCE GREATEST IFNULL LEAST MAX MIN NULLIF".split(" "),
);
const CAST_TYPE = /^(?:DATE|DATETIME|TIME|JSON|DECIMAL)$/;

/** @returns the column types separated by `|`, or an empty string if none is known */
export function expressionTypes(columns: readonly Tokens[]): string {
  const types = columns.map(typeOf);
  return types.some((type) => type !== "") ? types.join("|") : "";
}

function typeOf(column: Tokens): string {
  const [name, values, alias] = column;
  if (column.some(({ word }) => word === "INTERVAL")) return "datetime";
  if (asJson(column) !== undefined) return "json";
  if (name?.kind === "group" && (values === undefined || values.word === "AS")) return typeOf(name.inner);
  if (name === undefined || values?.kind !== "group") {
    // `CURRENT_TIMESTAMP` needs no parentheses.
    return values === undefined || values.word === "AS"
      ? /^CURRENT_/.test(name?.word ?? "") ? TYPES.get(name!.word) ?? "" : ""
      : "";
  }
  const isWhole = alias === undefined || alias.word === "AS" ||
    (column.length === 3 && alias.kind !== "symbol");
  if (!isWhole) return "";
  if (name.word === "CAST") return castType(values.inner);
  if (!PASSES_THROUGH.has(name.word)) {
    const isFormatted = name.word === "FROM_UNIXTIME" && listOf(values.inner).length > 1;
    return isFormatted ? "" : TYPES.get(name.word) ?? "";
  }
  const [first = []] = listOf(values.inner);
  // If the argument is a plain column, its type is unknown, so assume datetime. That type is reported only if
  // the actual values turn out to be datetimes.
  return first.some(({ kind }) => kind === "group") ? typeOf(first) : "datetime";
}

function castType(inner: Tokens): string {
  const type = inner.slice(inner.findLastIndex(({ word }) => word === "AS") + 1);
  const [name, size] = type;
  if (name === undefined || !CAST_TYPE.test(name.word)) return "";
  return name.word.toLowerCase() +
    (size?.kind === "group" ? `(${size.inner.map(({ text }) => text).join("")})` : "");
}
