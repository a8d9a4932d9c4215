/** Handles non-ASCII letters in built-in SQL, which knows the case of only A to Z. */
import { globOf } from "../../functions/pattern_functions.ts";
import { foldCase, plainLetters, type PlainOrder } from "../../values/collation.ts";
import { isAscii } from "../../values/types.ts";
import { inBackticks, quoted, toBinary } from "../literals.ts";
import { textTypeOf } from "./conversions.ts";
import { guarded, inexact } from "./guards.ts";
import { builtIn, constant, type Context, operand, type Value } from "./value.ts";

/** GLOB ranges for the two cases of Latin-1, Greek and Russian letters. */
const UPPER = "\xc0-\xd6\xd8-\xde\u0391-\u03a9\u0400-\u042f";
const LOWER = "\xb5\xe0-\xf6\xf8-\xff\u03b1-\u03c9\u0430-\u045f";
/** GLOB ranges that contain the other non-ASCII letters with two cases. */
const MIXED = "\u0100-\u02af\u0370-\u0390\u03aa-\u03b0\u03ca-\u03ff\u0460-\u0587\u10a0-\u10ff\u1e00-\u1ffc" +
  "\u2126-\u2184\u24b6-\u24e9\u2c00-\u2d2d\ua640-\ua7ff\uff21-\uff3a\uff41-\uff5a";
/** The letters that LOWER changes, that UPPER changes, and that a comparison must fold. */
const LETTERS = { lower: UPPER + MIXED, upper: LOWER + MIXED, both: UPPER + LOWER + MIXED };

function hasLetter(value: Value, letters: keyof typeof LETTERS): string {
  return `${operand(value)} GLOB ${quoted(toBinary(`*[${LETTERS[letters]}]*`))}`;
}

const mayBeUnicode = ({ type }: Value): boolean => type.kind === "text" && type.isAscii !== true;

/** Rejects a result that would be wrong if all the strings have such letters. */
export function withAsciiCase(
  context: Context,
  result: Value,
  strings: readonly Value[],
  letters: keyof typeof LETTERS,
): Value {
  if (!strings.every(mayBeUnicode)) return result;
  const condition = strings.map((value) => hasLetter(value, letters)).join(" AND ");
  return guarded(context, result, condition, inexact("Changing or ignoring the case of non-ASCII letters"));
}

/** The letters that have accents or two cases precede this code point, except in rare alphabets. */
const LETTERS_END = 0x2000;
/** For each order, the letters that match each folded letter. Without an order, only case is folded. */
const variantGroups = new Map<PlainOrder | undefined, ReadonlyMap<string, readonly string[]>>();

function variantsOf(letter: string, order?: PlainOrder): readonly string[] {
  const fold = (each: string): string => order === undefined ? foldCase(each) : plainLetters(each, order);
  if (!variantGroups.has(order)) {
    const letters = Array.from({ length: LETTERS_END }, (_, code) => String.fromCharCode(code));
    variantGroups.set(order, Map.groupBy(letters.filter((each) => /\p{L}/u.test(each)), fold));
  }
  return variantGroups.get(order)!.get(fold(letter)) ?? [letter];
}

/** Converts a LIKE pattern to a GLOB pattern that ignores case, and also accents if it has an order. */
export function foldedGlob(pattern: string, escape: string, order: PlainOrder | undefined): string {
  return globOf(pattern, escape, (letter) => variantsOf(letter, order).join(""));
}

/** Rejects a result that would be wrong if a string has accents. */
export function withoutAccentedText(context: Context, result: Value, strings: readonly Value[]): Value {
  const tests = strings.filter(mayBeUnicode).map((value) => hasLetter(value, "both"));
  return tests.length === 0
    ? result
    : guarded(context, result, tests.join(" OR "), inexact("Ignoring accents"));
}

/** The usual punctuation, in the order of MySQL's Unicode collations. It follows the space and precedes the slash. */
const PUNCTUATION = "_-,:.@";
const ORDERED = `0123456789abcdefghijklmnopqrstuvwxyz /${PUNCTUATION}`;

/** Rejects a result that depends on the order of two strings, unless their first difference is one that NOCASE orders correctly. */
export function withAsciiOrder(context: Context, result: Value, strings: readonly Value[]): Value {
  if (context.guards === undefined || strings.length < 2) return result;
  const isUnicode = (textTypeOf(strings.map(({ type }) => type)).order ?? "accents") === "accents";
  const keyOf = (sql: string): string =>
    isUnicode
      ? [...PUNCTUATION].reduce(
        (key, each, at) => `replace(${key}, '${each}', char(${0x21 + at}))`,
        `lower(${sql})`,
      )
      : `upper(${sql})`;
  const known = isUnicode ? ORDERED : `${ORDERED}!"#$%&''()+;<=>\\]^\`{|}~`;
  // In every order, the punctuation before the digits also precedes the letters.
  const reachesUnknown = (own: string, other: string): string => {
    const rest = `ltrim(lower(${own}), '${known}')`;
    const prefix = `lower(substr(${own}, 1, length(${own}) - length(${rest})))`;
    return `${rest} <> '' AND lower(${other}) GLOB ${prefix} || iif(${rest} GLOB '[!-/]*', '[^0-9a-z]*', '?*')`;
  };
  const sqls = strings.map((value) => operand(value));
  const tests = sqls.slice(1).map((b) => {
    const a = sqls[0]!;
    const isReversed = `(${keyOf(a)} COLLATE BINARY < ${keyOf(b)}) <> (${a} COLLATE NOCASE < ${b})`;
    return `${a} COLLATE NOCASE <> ${b} AND (${isReversed} OR ${reachesUnknown(a, b)} OR ${
      reachesUnknown(b, a)
    })`;
  });
  return guarded(
    context,
    result,
    tests.join(" OR "),
    inexact("Ordering strings by this punctuation or non-ASCII letter"),
  );
}

/** Whether the value is an indexed column of a table, rather than of NEW or OLD. */
export function isSearchedColumn({ column, source }: Value): boolean {
  return column?.isIndexed === true && source?.isQualified !== true;
}

/** Prepares case-insensitive strings for NOCASE, which compares the first one with the others. */
export function comparableLetters(
  context: Context,
  values: readonly Value[],
  isOrdered: boolean,
  ignoresAccents: boolean,
): readonly Value[] {
  const [subject, ...others] = values as readonly [Value, ...Value[]];
  if (ignoresAccents) return values.with(0, withoutAccentedText(context, subject, values));
  if (isOrdered) return values.with(0, withAsciiOrder(context, subject, values));
  if (!mayBeUnicode(subject) || !others.some(mayBeUnicode)) return values;
  const computed = values.filter(({ constant }) => constant === undefined);
  if (computed.length > 1) {
    const failure = inexact("Ignoring the case of non-ASCII letters");
    const indexed = values.findIndex(isSearchedColumn);
    if (indexed < 0 || values.length > 2 || !context.isTrigger) {
      const tests = others.filter(mayBeUnicode).map((other) => mayDifferInCase(subject.sql, other.sql));
      return values.with(0, guarded(context, subject, tests.join(" OR "), failure));
    }
    // The column stays bare, so that its index applies. Only a string with such a letter causes a scan.
    const [{ name, table }, other] = [values[indexed]!.column!, values[1 - indexed]!];
    const rows = `SELECT ${inBackticks(toBinary(name))} AS walraft_stored FROM ${
      inBackticks(toBinary(table))
    }`;
    const isMissed = `EXISTS (SELECT 1 FROM (${rows}) WHERE ${mayDifferInCase("walraft_stored", other.sql)})`;
    return values.with(
      1 - indexed,
      guarded(context, other, `${hasLetter(other, "both")} AND ${isMissed}`, failure),
    );
  }
  const letters = new Set(foldCase(values.map(({ constant }) => String(constant ?? "")).join("")));
  const pairs = [...letters].filter((letter) => !isAscii(letter)).flatMap((letter) =>
    variantsOf(letter).filter((each) => each !== letter).map((each) =>
      [each, letter].map((own) => quoted(toBinary(own)))
    )
  );
  return values.map((value) =>
    typeof value.constant === "string"
      ? constant(context, foldCase(value.constant), value.type)
      : pairs.reduce((text, pair) => builtIn(value.type, "replace", text, ...pair), value)
  );
}

/**
 * Returns a condition for strings that NOCASE finds different, although they may differ only in case. It takes the first
 * character of one string that the other lacks, and tests whether the other string has its other case in that place.
 */
function mayDifferInCase(a: string, b: string): string {
  const tests = [[a, b], [b, a]].map(([own, other]) => {
    const rest = `ltrim(lower(${own}), lower(${other}))`;
    const code = `unicode(${rest})`;
    // The distance between a letter's two cases depends on its alphabet.
    const distance = `unicode(substr(${other}, -length(${rest}))) - ${code}`;
    const isOtherCase =
      `CASE WHEN ${rest} GLOB ${quoted(toBinary(`[${UPPER}]*`))} THEN ${distance} IN (32, 80) ` +
      `WHEN ${code} < 0x370 THEN ${distance} = 1 ELSE ${distance} IN (1, 37, 38, 48, 63, 64) END`;
    return `${rest} GLOB ${quoted(toBinary(`[${LETTERS.lower}]*`))} AND ${isOtherCase}`;
  });
  return `length(${a}) = length(${b}) AND (${tests.join(" OR ")})`;
}
