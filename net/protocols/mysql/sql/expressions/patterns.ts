/** Translates LIKE and REGEXP. */
import { BOOLEAN, TEXT } from "../../values/types.ts";
import { asString, stringTypeOf } from "./conversions.ts";
import { textOf } from "../../functions/arguments.ts";
import { globOf } from "../../functions/pattern_functions.ts";
import { added, type Context, infix, Level, notInSchema, operand, precomputed, type Value } from "./value.ts";

const BACKSLASH: Value = { sql: "'\\'", type: TEXT, constant: "\\" };

/** @param escape the escape character, which defaults to a backslash in MySQL but to none in SQLite */
export function like(context: Context, subject: Value, given: Value, escape: Value = BACKSLASH): Value {
  const [text, pattern] = [asString(context, subject), asString(context, given)];
  const type = stringTypeOf([text.type, pattern.type]);
  if (type.kind !== "text" || type.collation === "sensitive") {
    // SQLite's LIKE ignores case, but its GLOB does not.
    const mark = escape.constant;
    const known = mark === undefined
      ? undefined
      : precomputed(context, pattern, TEXT, (each) =>
        each === null ? null : globOf(textOf(each), textOf(mark)));
    const glob = known ?? (context.isPortable ? undefined : added(TEXT, "glob_of", pattern, escape));
    const own = text.type.kind === "binary" ? { sql: `CAST(${text.sql} AS TEXT)`, type: TEXT } : text;
    if (glob !== undefined) return infix(BOOLEAN, own, "GLOB", glob, Level.comparison);
  }
  // SQLite's LIKE folds only ASCII letters, which is enough for an ASCII pattern. It can also use an index.
  const isEnough = context.isPortable || (pattern.type.kind === "text" && pattern.type.isAscii === true);
  const [a, b] = [text, pattern].map((value) => isEnough ? value : added(TEXT, "fold_case", value));
  const test = infix(BOOLEAN, a!, "LIKE", b!, Level.comparison);
  const isUnescaped = escape.constant === "" ||
    (escape === BACKSLASH && typeof pattern.constant === "string" && !pattern.constant.includes("\\"));
  return isUnescaped ? test : { ...test, sql: `${test.sql} ESCAPE ${operand(escape)}` };
}

export function regexp(context: Context, subject: Value, given: Value): Value {
  if (context.isDefinition) throw notInSchema("REGEXP");
  const [text, pattern] = [asString(context, subject), asString(context, given)];
  const type = stringTypeOf([text.type, pattern.type]);
  return added(
    BOOLEAN,
    "regexp_like",
    text,
    pattern,
    type.kind !== "text" || type.collation === "sensitive" ? "'c'" : "'i'",
  );
}
