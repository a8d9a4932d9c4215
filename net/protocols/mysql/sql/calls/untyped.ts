/** Gives result types to the functions that `functions.ts` rewrites as text. */
import { ASCII_TEXT, BIGINT, BINARY, DOUBLE, type MysqlType, UNKNOWN } from "../../values/types.ts";
import { asString, forSqlite, textTypeOf } from "../expressions/conversions.ts";
import { builtIn, type Context, Level, type Value } from "../expressions/value.ts";
import { CALLS, FUNCTIONS, rewritten } from "../functions.ts";
import { type CallForms, form, typesOf } from "./call_form.ts";

const RESULTS: readonly (readonly [MysqlType, string])[] = [
  [BIGINT, "LENGTH CHAR_LENGTH LOCATE INSTR"],
  [ASCII_TEXT, "MD5 SHA1 HEX UUID"],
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
    (isString || name === "LENGTH") && at === 0 ? asString(context, value) : forSqlite(context, value)
  );
  const type = isString ? textTypeOf(typesOf(given)) : TYPES.get(name) ?? UNKNOWN;
  if (values.length === 0 && CALLS.has(name)) return { sql: CALLS.get(name)!, type };
  if (!FUNCTIONS.has(name)) return builtIn(type, name.toLowerCase(), ...values);
  return { sql: rewritten(name, values.map((value) => value.sql)), type, level: Level.or };
}

export const UNTYPED_CALLS: CallForms = {
  ...Object.fromEntries(
    [...FUNCTIONS.keys(), ...CALLS.keys(), ...TYPES.keys(), ...STRINGS]
      .map((name) => [name, form([0, Infinity], (context, values) => translated(name, context, values))]),
  ),
};
