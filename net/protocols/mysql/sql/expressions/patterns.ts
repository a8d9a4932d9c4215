/** Translates LIKE and REGEXP. */
import { bytesOf, textOf } from "../../functions/arguments.ts";
import { globOf, withBackslashes } from "../../functions/pattern_functions.ts";
import { BINARY, BOOLEAN, TEXT } from "../../values/types.ts";
import { asString, cast, stringTypeOf, textTypeOf } from "./conversions.ts";
import {
  added,
  builtIn,
  classified,
  type Context,
  infix,
  isGiven,
  Level,
  notInSchema,
  operand,
  precomputed,
  type Value,
} from "./value.ts";
import { ignoresAccents } from "./comparisons.ts";
import { foldedGlob, withAsciiCase, withoutAccentedText } from "./portable_text.ts";
import { hasUnicode } from "./spellings.ts";
import { plainLetters, visibleNuls } from "../../values/collation.ts";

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
  const hasPrefix = classified(context, pattern, (each) => /^[^%_\0][^\0]*$/.test(textOf(each)));
  // An index can also serve an expression, such as `BINARY name`.
  const isSearched = text.column === undefined
    ? hasPrefix === true && !isGiven(text)
    : text.column.isIndexed && hasPrefix !== false;
  if (context.isPortable || isSearched) return likeText(context, text, text, pattern, escape);
  return likeText(context, text, withVisibleNuls(context, text), withVisibleNuls(context, pattern), escape);
}

/** Like `visibleNuls`. SQLite's `replace` cannot find a NUL, except as a JSON escape. */
function withVisibleNuls(context: Context, value: Value): Value {
  const { type, column } = value;
  if (type.kind !== "text" || type.isAscii === true) return value;
  const json = `json_quote(${operand(value)} || '')`;
  const sql = String.raw`(replace(replace(${json}, '\\', '\u005c'), '\u0000', '\ufdd0') ->> '$')`;
  return precomputed(context, value, type, (each) => each && visibleNuls(textOf(each))) ??
    (column === undefined ? { sql, type } : builtIn(type, "iif", `instr(${value.sql}, char(0))`, sql, value));
}

/** @param whole the form of `text` for SQLite's own operators */
function likeText(context: Context, text: Value, whole: Value, pattern: Value, escape: Value): Value {
  const rewritten = (rewrite: typeof withBackslashes): Value | undefined =>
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
    const own = text.type.kind === "binary" ? cast(text, "TEXT", TEXT) : whole;
    if (glob !== undefined) return infix(BOOLEAN, own, "GLOB", glob, Level.comparison);
  }
  const known = rewritten(withBackslashes);
  const type = textTypeOf([text.type, pattern.type]);
  const test = (fold: (value: Value) => Value): Value => {
    const own = infix(BOOLEAN, fold(text), "LIKE", fold(known ?? pattern), Level.comparison);
    const isUnescaped = known === undefined
      ? escape.constant === ""
      : typeof known.constant === "string" && !known.constant.includes("\\");
    return isUnescaped ? own : { ...own, sql: `${own.sql} ESCAPE ${operand(known ? BACKSLASH : escape)}` };
  };
  const [isAsciiText, isAsciiPattern] = [text, pattern].map(({ type }) =>
    type.kind === "text" && type.isAscii === true
  );
  // SQLite's LIKE folds only ASCII letters, which is enough for an ASCII pattern. It can also use an index.
  const accented = test((value) => {
    const own = value === text ? whole : value;
    return context.isPortable || isAsciiPattern ? own : added(TEXT, "fold_case", own);
  });
  if (isAsciiText && isAsciiPattern) return accented;
  // An index serves only a given pattern that starts with a fixed prefix. Such a pattern keeps accents, as the index does.
  const hasPrefix = classified(
    context,
    known ?? pattern,
    (each) => each !== null && !/^[%_]/.test(textOf(each)),
  );
  const isSearch = type.collation === "insensitive" && (hasPrefix !== true || ignoresAccents(type));
  const plainOrder = isSearch && type.order !== "accents" ? type.order ?? "unicode" : undefined;
  if (context.isPortable) {
    if (context.guards === undefined || (isAsciiPattern && plainOrder === undefined)) return accented;
    const glob = rewritten((each, escape) => foldedGlob(each, escape, plainOrder));
    if (glob !== undefined) return infix(BOOLEAN, text, "GLOB", glob, Level.comparison);
    const unsure = plainOrder === undefined
      ? withAsciiCase(context, accented, [text, pattern], "both")
      : withoutAccentedText(context, accented, [text, pattern]);
    return builtIn(BOOLEAN, "iif", accented, 1, unsure);
  }
  if (plainOrder === undefined) return accented;
  return test((value) => {
    if (value !== text && isAsciiPattern) return value;
    const own = added(TEXT, "plain_letters", value, `'${plainOrder}'`);
    if (value !== text) {
      return precomputed(context, value, TEXT, (each) => each && plainLetters(textOf(each), plainOrder)) ??
        own;
    }
    // Built-in SQL is much faster for the ASCII strings in a column.
    return value.column === undefined ? own : builtIn(TEXT, "iif", hasUnicode(value.sql), own, value);
  });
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
