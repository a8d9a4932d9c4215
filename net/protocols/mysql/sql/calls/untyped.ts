/** Gives result types to the functions that `functions.ts` rewrites as text. */
import {
  ASCII_TEXT,
  BIGINT,
  BINARY,
  DATE,
  DATETIME,
  DOUBLE,
  type MysqlType,
  TIME,
  UNKNOWN,
} from "../../values/types.ts";
import { asString, forSqlite, textTypeOf } from "../expressions/conversions.ts";
import { builtIn, type Context, Level, type Value } from "../expressions/value.ts";
import { CALLS, FUNCTIONS, rewritten } from "../functions.ts";
import { type CallForms, form, typesOf } from "./call_form.ts";

const RESULTS: readonly (readonly [MysqlType, string])[] = [
  [DATETIME, "NOW CURRENT_TIMESTAMP LOCALTIME LOCALTIMESTAMP SYSDATE UTC_TIMESTAMP CONVERT_TZ TIMESTAMP"],
  [DATE, "CURDATE CURRENT_DATE DATE FROM_DAYS LAST_DAY MAKEDATE UTC_DATE"],
  [TIME, "CURRENT_TIME CURTIME MAKETIME SEC_TO_TIME TIME TIMEDIFF UTC_TIME"],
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
};
