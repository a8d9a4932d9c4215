import { LIMITS } from "../../../../core/base/limits.ts";
import { RecentMap } from "../../../../core/base/collections/recent_map.ts";
import type { AddedFunction } from "../../../../core/sql/engine.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { flag, type Functions, type Given, strict, textOf, wholeOf } from "./arguments.ts";
import { foldCase, plainLetters, type PlainOrder } from "../values/collation.ts";
import { type Match, RegularExpression } from "./regular_expression.ts";
import { byteLetters, lengthOf, offsetOf } from "./text_functions.ts";

type ShouldStop = () => boolean;

/** Compiled patterns are cached because a query usually applies the same pattern to every row. */
const KEPT_MAX = 50;
const kept = new RecentMap<string, RegularExpression>(KEPT_MAX);

/** Rewrites each wildcard and literal of a LIKE pattern. An escape character at the very end stands for itself. */
function rewritten(
  pattern: string,
  escape: string,
  write: (letter: string, isWildcard: boolean) => string,
): string {
  let result = "";
  let isEscaped = false;
  for (const letter of pattern) {
    if (isEscaped || letter !== escape) {
      result += write(letter, !isEscaped && (letter === "%" || letter === "_"));
    }
    isEscaped = !isEscaped && letter === escape;
  }
  return isEscaped ? result + write(escape, false) : result;
}

/**
 * Converts a LIKE pattern to a GLOB pattern.
 * @param variantsOf returns all the letters that a letter matches
 */
export function globOf(pattern: string, escape: string, variantsOf?: (letter: string) => string): string {
  return rewritten(pattern, escape, (letter, isWildcard) => {
    if (isWildcard) return letter === "%" ? "*" : "?";
    const variants = variantsOf?.(letter) ?? letter;
    return variants !== letter || "*?[".includes(letter) ? `[${variants}]` : letter;
  });
}

/**
 * Rewrites a LIKE pattern to use a backslash as its escape character. The result never ends in an incomplete
 * escape.
 */
export function withBackslashes(pattern: string, escape: string): string {
  if (escape === "\\" && !pattern.endsWith(escape)) return pattern;
  return rewritten(
    pattern,
    escape,
    (letter, isWildcard) => !isWildcard && "%_\\".includes(letter) ? `\\${letter}` : letter,
  );
}

export const PATTERN_FUNCTIONS: Functions = {
  glob_of: strict(2, "executor", ([pattern, escape]) => globOf(textOf(pattern), textOf(escape))),
  /** Returns a string with one character per byte. NUL is replaced, because GLOB would treat it as the end. */
  byte_letters: strict(1, "executor", ([bytes]) => byteLetters(bytes!).replaceAll("\0", "\u0100")),
  fold_case: strict(1, "executor", ([text]) => foldCase(textOf(text))),
  plain_letters: strict(
    2,
    "executor",
    ([text, order]) => plainLetters(textOf(text), textOf(order) as PlainOrder),
  ),
  regexp_like: strict([2, 3], "executor", ([text, pattern, type], stop) => {
    return flag(expression(pattern!, text!, type).find(textOf(text), 0, stop) !== undefined);
  }),
  regexp_instr: strict(
    [2, 6],
    "executor",
    ([text, pattern, position = 1, occurrence = 1, isEnd = 0, type], stop) => {
      const match = matchAt(text!, pattern!, wholeOf(position), wholeOf(occurrence), type, stop);
      if (match === undefined) return 0;
      return lengthOf(textOf(text).slice(0, match[wholeOf(isEnd) === 0 ? 0 : 1])) + 1;
    },
  ),
  regexp_substr: strict([2, 5], "executor", ([text, pattern, position = 1, occurrence = 1, type], stop) => {
    const match = matchAt(text!, pattern!, wholeOf(position), wholeOf(occurrence), type, stop);
    return match === undefined ? null : textOf(text).slice(match[0], match[1]);
  }),
  regexp_replace: strict(
    [3, 6],
    "executor",
    ([text, pattern, by, position = 1, occurrence = 0, type], stop) => {
      const whole = textOf(text);
      let [written, last, count] = ["", 0, 0];
      for (const match of matches(text!, pattern!, wholeOf(position), type, stop)) {
        count += 1;
        if (wholeOf(occurrence) !== 0 && count !== wholeOf(occurrence)) continue;
        written += whole.slice(last, match[0]) + replacement(textOf(by), whole, match);
        if (written.length > LIMITS.valueBytesMax) return null;
        last = match[1]!;
      }
      return written + whole.slice(last);
    },
  ),
};

/** SQLite calls this function for `text REGEXP pattern`, on every protocol. It respects case. */
export const REGEXP_OPERATOR: AddedFunction = {
  isDeterministic: true,
  place: "executor",
  run: ([pattern = null, text = null], stop) => {
    if (pattern === null || text === null) return null;
    return flag(expression(pattern, text, "c").find(textOf(text), 0, stop) !== undefined);
  },
};

/**
 * Unless a match-type flag overrides it, matching is case-insensitive for strings and case-sensitive for
 * blobs.
 */
function expression(pattern: Given, text: Given, type: SqlValue | undefined): RegularExpression {
  const letters = textOf(type);
  const isBinary = pattern instanceof Uint8Array || text instanceof Uint8Array;
  const ignoresCase = letters.lastIndexOf("i") > letters.lastIndexOf("c") ||
    (!isBinary && !letters.includes("c"));
  const key = `${ignoresCase}${letters}/${textOf(pattern)}`;
  const known = kept.get(key);
  if (known !== undefined) return known;
  const made = new RegularExpression(textOf(pattern), {
    ignoresCase,
    isMultiline: letters.includes("m"),
    dotMatchesNewline: letters.includes("n"),
  });
  kept.set(key, made);
  return made;
}

function* matches(
  text: Given,
  pattern: Given,
  position: number,
  type: SqlValue | undefined,
  stop: ShouldStop,
): Generator<Match> {
  const whole = textOf(text);
  const own = expression(pattern, text, type);
  let from = offsetOf(whole, Math.max(position - 1, 0));
  while (from <= whole.length) {
    const match = own.find(whole, from, stop);
    if (match === undefined) return;
    yield match;
    // After an empty match, advance by one character.
    from = match[1]! > match[0]!
      ? match[1]!
      : match[1]! + ((whole.codePointAt(match[1]!) ?? 0) > 0xffff ? 2 : 1);
  }
}

function matchAt(
  text: Given,
  pattern: Given,
  position: number,
  occurrence: number,
  type: SqlValue | undefined,
  stop: ShouldStop,
): Match | undefined {
  let count = 0;
  for (const match of matches(text, pattern, position, type, stop)) {
    if (++count >= occurrence) return match;
  }
  return undefined;
}

/** Expands group references, which are written `$1` in MySQL and `\1` in MariaDB. */
function replacement(by: string, text: string, match: Match): string {
  return by.replace(/[\\$](\d)|\\(.)/gs, (_, group?: string, letter?: string) => {
    if (group === undefined) return letter!;
    const [start = -1, end = -1] = match.slice(Number(group) * 2, Number(group) * 2 + 2);
    return start < 0 ? "" : text.slice(start, end);
  });
}
