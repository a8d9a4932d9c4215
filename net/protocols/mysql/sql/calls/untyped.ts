/** Gives result types to the functions that `functions.ts` rewrites as text. */
import {
  ASCII_TEXT,
  BIGINT,
  BINARY,
  DATE,
  DATETIME,
  DOUBLE,
  JSON_TYPE,
  type MysqlType,
  TIME,
  UNKNOWN,
} from "../../values/types.ts";
import { asString, forSqlite, JSON_TEXT, textTypeOf } from "../expressions/conversions.ts";
import { added, builtIn, type Context, Level, operand, type Value } from "../expressions/value.ts";
import { CALLS, FUNCTIONS, rewritten } from "../functions.ts";
import { type CallForms, form, typesOf } from "./call_form.ts";

const RESULTS: readonly (readonly [MysqlType, string])[] = [
  [DATETIME, "NOW CURRENT_TIMESTAMP LOCALTIME LOCALTIMESTAMP SYSDATE UTC_TIMESTAMP CONVERT_TZ TIMESTAMP"],
  [DATE, "CURDATE CURRENT_DATE DATE FROM_DAYS LAST_DAY MAKEDATE UTC_DATE"],
  [TIME, "CURRENT_TIME CURTIME MAKETIME SEC_TO_TIME TIME TIMEDIFF UTC_TIME"],
  [JSON_TYPE, "JSON_ARRAY JSON_KEYS JSON_MERGE_PATCH JSON_MERGE_PRESERVE JSON_OBJECT JSON_REMOVE JSON_SET"],
  [BIGINT, "YEAR MONTH DAY HOUR MINUTE SECOND LENGTH CHAR_LENGTH DATEDIFF LOCATE INSTR UNIX_TIMESTAMP"],
  [ASCII_TEXT, "DATE_FORMAT TIME_FORMAT MD5 SHA1 HEX UUID"],
  [DOUBLE, "RAND"],
  [BINARY, "UNHEX"],
];
const STRINGS = "TRIM LTRIM RTRIM TRIM_TEXT LOWER UPPER LCASE UCASE LEFT RIGHT SUBSTRING REPLACE CONCAT_WS"
  .split(" ");
const TYPES = new Map(
  RESULTS.flatMap(([type, names]) => names.split(" ").map((name) => [name, type] as const)),
);

function translated(name: string, context: Context, given: readonly Value[]): Value {
  const isString = STRINGS.includes(name);
  const values = given.map((value, at) =>
    isString && at === 0 ? asString(context, value) : forSqlite(context, value)
  );
  const type = isString ? textTypeOf(typesOf(given)) : TYPES.get(name) ?? UNKNOWN;
  if (values.length === 0 && CALLS.has(name)) return { sql: CALLS.get(name)!, type };
  if (name.startsWith("JSON_") && name !== "JSON_TYPE" && !FUNCTIONS.has(name)) {
    return builtIn(
      type,
      name.toLowerCase(),
      ...values.map((value) => value.type.kind === "json" ? `json(${value.sql})` : value),
    );
  }
  if (!FUNCTIONS.has(name)) return builtIn(type, name.toLowerCase(), ...values);
  return { sql: rewritten(name, values.map((value) => value.sql)), type, level: Level.or };
}

function moved(name: string): CallForms[string] {
  return form([2, 3], (context, [date, amount, unit]) => {
    const interval = ` INTERVAL ${forSqlite(context, amount!).sql} ${unit?.constant ?? "DAY"}`;
    const isDays = /^(?:DAY|WEEK|MONTH|QUARTER|YEAR)$/.test(String(unit?.constant ?? "DAY"));
    const { kind } = date!.type;
    const type = kind === "date" && isDays
      ? DATE
      : kind === "date" || kind === "datetime"
      ? DATETIME
      : ASCII_TEXT;
    return { sql: rewritten(name, [date!.sql, interval]), type };
  });
}

export const UNTYPED_CALLS: CallForms = {
  ...Object.fromEntries(
    [...FUNCTIONS.keys(), ...CALLS.keys(), ...TYPES.keys(), ...STRINGS]
      .map((name) => [name, form([0, Infinity], (context, values) => translated(name, context, values))]),
  ),
  FROM_UNIXTIME: form(
    [1, 2],
    (context, values) => ({
      ...translated("FROM_UNIXTIME", context, values),
      type: values.length === 1 ? DATETIME : ASCII_TEXT,
    }),
  ),
  ADDDATE: moved("DATE_ADD"),
  DATE_ADD: moved("DATE_ADD"),
  DATE_SUB: moved("DATE_SUB"),
  SUBDATE: moved("DATE_SUB"),
  JSON_EXTRACT: form(
    [2, Infinity],
    (_, [document, ...paths]) =>
      paths.length > 1 ? builtIn(JSON_TYPE, "json_extract", document!, ...paths) : {
        sql: `${operand(document!)} -> ${operand(paths[0]!)}`,
        type: JSON_TYPE,
        level: Level.concatenation,
      },
  ),
  JSON_UNQUOTE: form(1, (context, [value]) => {
    // Use the plain operator, so that SQLite can use an index on this expression.
    const at = value!.level === Level.concatenation ? value!.sql.lastIndexOf(" -> '") : -1;
    if (at < 0) return added(JSON_TEXT, "json_unquote", value!);
    const plain = {
      ...value!,
      sql: `${value!.sql.slice(0, at)} ->>${value!.sql.slice(at + 3)}`,
      type: UNKNOWN,
    };
    return context.isDefinition
      ? plain
      : { ...added(JSON_TEXT, "json_unquote", value!), intermediate: plain };
  }),
};
