/** Translates LIKE and REGEXP. */
import { bytesOf, textOf } from "../../functions/arguments.ts";
import { globOf, withBackslashes } from "../../functions/pattern_functions.ts";
import { BINARY, BOOLEAN, TEXT } from "../../values/types.ts";
import { asString, cast, stringTypeOf } from "./conversions.ts";
import { added, type Context, infix, Level, notInSchema, operand, precomputed, type Value } from "./value.ts";

const BACKSLASH: Value = { sql: "'\\'", type: TEXT, constant: "\\" };
/** Sorts after every value of a key, which MySQL limits to 3,072 bytes. */
const LAST_BYTES = new Uint8Array(3_073).fill(0xff);

/** Whether a search that involves these strings is case-sensitive. */
export function matchesCase(values: readonly Value[]): boolean {
  const type = stringTypeOf(values.map((value) => value.type));
  return type.kind !== "text" || type.collation === "sensitive";
}

/** @param escape the escape character, which defaults to a backslash in MySQL but to none in SQLite */
export function like(context: Context, subject: Value, given: Value, escape: Value = BACKSLASH): Value {
  const [text, pattern] = [asString(context, subject), asString(context, given)];
  if (!context.isPortable && countsBytes(text, pattern)) return likeBytes(context, text, pattern, escape);
  const rewritten = (rewrite: typeof globOf): Value | undefined =>
    typeof escape.constant !== "string" ? undefined : precomputed(
      context,
      pattern,
      pattern.type.kind === "text" ? pattern.type : TEXT,
      (each) => each === null ? null : rewrite(textOf(each), textOf(escape.constant)),
    );
  if (matchesCase([text, pattern])) {
    // SQLite's LIKE ignores case, but its GLOB does not.
    const glob = rewritten(globOf) ??
      (context.isPortable ? undefined : added(TEXT, "glob_of", pattern, escape));
    const own = text.type.kind === "binary" ? cast(text, "TEXT", TEXT) : text;
    if (glob !== undefined) return infix(BOOLEAN, own, "GLOB", glob, Level.comparison);
  }
  const known = rewritten(withBackslashes);
  // SQLite's LIKE folds only ASCII letters, which is enough for an ASCII pattern. It can also use an index.
  const isEnough = context.isPortable || (pattern.type.kind === "text" && pattern.type.isAscii === true);
  const [a, b] = [text, known ?? pattern].map((value) => isEnough ? value : added(TEXT, "fold_case", value));
  const test = infix(BOOLEAN, a!, "LIKE", b!, Level.comparison);
  const isUnescaped = known === undefined
    ? escape.constant === ""
    : typeof known.constant === "string" && !known.constant.includes("\\");
  return isUnescaped ? test : { ...test, sql: `${test.sql} ESCAPE ${operand(known ? BACKSLASH : escape)}` };
}

/**
 * Whether LIKE must compare bytes instead of characters. For valid UTF-8, this matters only for the wildcard
 * `_`.
 */
function countsBytes(text: Value, pattern: Value): boolean {
  if (text.type.kind === "binary" || pattern.type.kind === "binary") return true;
  const hasWildcard = typeof pattern.constant !== "string" || /(?<!\\)_/.test(pattern.constant);
  return hasWildcard && (text.isBinary === true || pattern.isBinary === true);
}

function likeBytes(context: Context, text: Value, pattern: Value, escape: Value): Value {
  const glob = added(TEXT, "glob_of", added(TEXT, "byte_letters", pattern), escape);
  const exact = infix(BOOLEAN, added(TEXT, "byte_letters", text), "GLOB", glob, Level.comparison);
  const { column, type } = text;
  const isBlob = type.kind === "binary" && column?.isMarked === true;
  const isExact = type.kind === "text" && type.collation === "sensitive" && pattern.type.kind === "text";
  if (column?.isIndexed !== true || !(isBlob || isExact) || escape !== BACKSLASH) return exact;
  const [low, high] = [0, 1].map((at) =>
    precomputed(context, pattern, BINARY, (each) => each === null ? null : prefixRange(bytesOf(each))[at]!)
  ).map((bound) => bound && (isBlob ? bound : cast(bound, "TEXT", TEXT)));
  if (low === undefined) return exact;
  return {
    sql: `${text.sql} BETWEEN ${low.sql} AND ${high!.sql} AND ${exact.sql}`,
    type: BOOLEAN,
    level: Level.and,
  };
}

/** Returns a range that contains every string that starts with the pattern's literal prefix. */
function prefixRange(pattern: Uint8Array): readonly Uint8Array[] {
  const end = pattern.findIndex((byte) => "%_\\".includes(String.fromCharCode(byte)));
  const prefix = end < 0 ? pattern : pattern.subarray(0, end);
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  return [prefix, last < 0 ? LAST_BYTES : prefix.subarray(0, last + 1).with(last, prefix[last]! + 1)];
}

export function regexp(context: Context, subject: Value, given: Value): Value {
  if (context.isDefinition) throw notInSchema("REGEXP");
  const values = [asString(context, subject), asString(context, given)];
  return added(BOOLEAN, "regexp_like", ...values, matchesCase(values) ? "'c'" : "'i'");
}
