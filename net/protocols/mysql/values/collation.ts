/**
 * Case-insensitive comparison for all of Unicode. Letters that differ only in case are equal. Accents are
 * ignored for ordering but break ties, so `Émile` sorts before `Emma` and does not equal `Emile`.
 */
import { Buffer } from "node:buffer";
import type { AddedCollation } from "../../../../core/sql/engine.ts";
import { isAscii } from "./types.ts";

/** Returns a string in which letters that differ only in case are identical. The number of characters is unchanged. */
export function foldCase(text: string): string {
  if (isAscii(text)) return text.toLowerCase();
  // `toLowerCase` expands İ to two characters, and chooses between two forms of sigma by position.
  return text.replaceAll("İ", "i").toLowerCase().replaceAll("ς", "σ");
}

/** Letters that Unicode does not decompose, with the letters that they sort next to. */
const BASES: Readonly<Record<string, string>> = {
  ß: "ss",
  æ: "ae",
  œ: "oe",
  ø: "o",
  đ: "d",
  ð: "d",
  ł: "l",
  ı: "i",
};

/** @param symbol the ASCII character that other symbols sort next to */
export function withoutAccents(folded: string, symbol = "/"): string {
  // The Cyrillic й is a letter of its own, although Unicode decomposes it.
  return folded.replace(
    /[^\0-\x7fй]+/g,
    (run) =>
      run.normalize("NFD").replace(/\p{Mn}|[ßæœøđðłı]/gu, (each) => BASES[each] ?? "")
        // Symbols such as emoji sort before digits and letters.
        .replace(/[\p{P}\p{S}\p{Z}]/gu, `${symbol}$&`),
  );
}

function compareUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** The ASCII characters that precede the digits in MySQL's Unicode collations, in order. */
const PUNCTUATION = " _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$";

/** Defines the order of strings that differ in more than case and accents. */
interface Weights {
  /** The weight of each ASCII character. */
  readonly ranks: Uint8Array;
  /** Replaces each character of a case-folded string with its weights. */
  keyOf(folded: string): string;
}

/** Returns the weights that sort the printable ASCII characters in `first` before the others. */
function unicodeWeights(first: string): Weights {
  const ranks = Uint8Array.from(
    { length: 0x80 },
    (_, code) => code >= 0x41 && code <= 0x5a ? code + 0x20 : code,
  );
  for (const [at, character] of [...first].entries()) ranks[character.charCodeAt(0)] = 0x20 + at;
  const keyOf = (folded: string): string =>
    withoutAccents(folded, first === "" ? "/" : "~").replace(
      /[!-`{-~]/g,
      (each) => String.fromCharCode(ranks[each.charCodeAt(0)]!),
    );
  return { ranks, keyOf };
}

/** Returns the weights of an order in which each character has one weight, and ASCII sorts as if in uppercase. */
function simpleWeights(weightOf: (folded: string) => string): Weights {
  return {
    ranks: Uint8Array.from({ length: 0x80 }, (_, code) => code >= 0x61 && code <= 0x7a ? code - 0x20 : code),
    keyOf: (folded) =>
      folded.replace(/[a-z]+|[^\0-\x7f]/gu, (run) => run < "\x80" ? run.toUpperCase() : weightOf(run)),
  };
}

/** A Latin, Greek or Cyrillic letter sorts as its uppercase form without accents. Other characters sort by code. */
function generalWeight(folded: string): string {
  if (folded.length > 1) return "\ufffd";
  if (folded === "ß") return "S";
  const isLetter = folded !== "й" && /(?=\p{L})[\xc0-\u04ff\u1e00-\u1fff]/u.test(folded);
  const base = isLetter ? folded.normalize("NFD")[0]! : folded;
  const upper = base.toUpperCase();
  return upper.length === 1 ? upper : base;
}

/** MySQL's `latin1` has these characters at the codes from 0x80. */
export const LATIN1_SYMBOLS = "€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ";
/** The weights of the characters from `à` to `ÿ` in the Swedish alphabet, which ends in Å, Ä and Ö. */
const SWEDISH_WEIGHTS = "AAAA\\[\\CEEEEIIIIDNOOOO]÷ØUUUYYÞÿ";

/** Encodes a string in MySQL's `latin1`. A character that it lacks stays in UTF-8, so that no text is lost. */
export function latin1Bytes(text: string): Uint8Array {
  const codes = text.replace(/[^\0-\xff]/gu, (character) => {
    const symbol = LATIN1_SYMBOLS.indexOf(character);
    return symbol < 0 ? Buffer.from(character).toString("latin1") : String.fromCharCode(0x80 + symbol);
  });
  return Buffer.from(codes, "latin1");
}

function latin1Weight(folded: string): string {
  const symbol = LATIN1_SYMBOLS.indexOf(folded);
  if (symbol >= 0) return String.fromCharCode(0x80 + symbol);
  return SWEDISH_WEIGHTS[folded.charCodeAt(0) - 0xe0] ?? folded;
}

/** @param hasAccents whether accents break ties */
function collation(weights: Weights, hasAccents = true): AddedCollation {
  return { compare: comparison(weights, hasAccents), asciiRanks: weights.ranks };
}

/** Returns a comparison of UTF-8 strings. */
function comparison({ ranks, keyOf }: Weights, hasAccents: boolean): AddedCollation["compare"] {
  /** The first code unit of each character's key. It is 0 until it is needed, and for an accent. */
  const firstUnits = new Uint16Array(0x10000);
  const firstUnit = (code: number): number =>
    code === 0 ? 0 : firstUnits[code] ||= keyOf(foldCase(String.fromCharCode(code))).charCodeAt(0) || 0;
  return (bytes, a, aLength, b, bLength) => {
    const length = Math.min(aLength, bLength);
    for (let at = 0; at < length; at += 1) {
      const left = bytes[a + at]!;
      const right = bytes[b + at]!;
      if (left === right) continue;
      if ((left | right) >= 0x80) {
        while (at > 0 && (bytes[a + at]! & 0xc0) === 0x80) at -= 1;
        // The first characters that differ usually decide the order.
        const [p, q] = [
          firstUnit(codeAt(bytes, a + at, a + aLength)),
          firstUnit(codeAt(bytes, b + at, b + bLength)),
        ];
        if (p !== q && p !== 0 && q !== 0) return p - q;
        const [x, y] = [foldedAt(bytes, a, aLength), foldedAt(bytes, b, bLength)];
        return x === y ? 0 : compareUnits(keyOf(x), keyOf(y)) || (hasAccents ? compareUnits(x, y) : 0);
      }
      const difference = ranks[left]! - ranks[right]!;
      if (difference !== 0) return difference;
    }
    return aLength - bLength;
  };
}

const UNICODE = unicodeWeights(`${PUNCTUATION}0123456789`);
const GENERAL = simpleWeights(generalWeight);
const LATIN1 = simpleWeights(latin1Weight);
/** The weights of the ASCII characters in the default order, and in every `TextOrder`. */
export const ASCII_RANKS: Readonly<Record<"unicode" | "general", Uint8Array>> = {
  unicode: UNICODE.ranks,
  general: GENERAL.ranks,
};

/** Sorts ASCII strings like SQLite's NOCASE. */
export const NOCASE_ORDER: AddedCollation = collation(unicodeWeights(""));
/** Sorts punctuation like MySQL 8. */
export const UNICODE_ORDER: AddedCollation = collation(UNICODE);
/** Sorts like `utf8mb4_general_ci`. */
export const GENERAL_ORDER: AddedCollation = collation(GENERAL);
/** Sorts like `latin1_swedish_ci`. */
export const LATIN1_ORDER: AddedCollation = collation(LATIN1);

/** The control and formatting characters that MySQL's Unicode collations ignore. Whitespace is not among them. */
const IGNORABLE = /(?![\t-\r\x85])[\p{Cc}\u200b-\u200f\u202a-\u202e\u2060-\u2064\ufeff]/gu;

function withoutIgnorable(compare: AddedCollation["compare"]): AddedCollation["compare"] {
  return (bytes, a, aLength, b, bLength) => {
    const [x, y] = [bytes.subarray(a, a + aLength), bytes.subarray(b, b + bLength)];
    if (!x.some(mayBeIgnorable) && !y.some(mayBeIgnorable)) return compare(bytes, a, aLength, b, bLength);
    const [left, right] = [x, y].map((own) => Buffer.from(UTF8.decode(own).replace(IGNORABLE, "")));
    return compare(Buffer.concat([left!, right!]), 0, left!.length, left!.length, right!.length);
  };
}

/** Whether a byte can start one of the `IGNORABLE` characters in UTF-8. */
function mayBeIgnorable(byte: number): boolean {
  return byte < 0x20 || byte === 0x7f || byte === 0xc2 || byte === 0xe2 || byte === 0xef;
}

/** An order in which a comparison can ignore accents. */
export type PlainOrder = "unicode" | "general" | "latin1";
/** The collations in which strings that differ only in accents are equal. */
export const PLAIN_ORDERS: Readonly<Record<PlainOrder, AddedCollation>> = {
  unicode: { compare: withoutIgnorable(comparison(UNICODE, false)) },
  general: collation(GENERAL, false),
  latin1: collation(LATIN1, false),
};

/** Replaces NUL, at which SQLite's LIKE and GLOB stop, with a noncharacter. */
export function visibleNuls(text: string): string {
  return text.replaceAll("\0", "\ufdd0");
}

/** Removes case and accents for LIKE, which compares one character at a time. So `ß` does not become `ss`. */
export function plainLetters(text: string, order: PlainOrder): string {
  return foldCase(visibleNuls(text)).replace(/(?![\0-\x7f])\p{L}/gu, (letter) => {
    const base = order === "unicode"
      ? withoutAccents(letter)
      : (order === "general" ? generalWeight : latin1Weight)(letter);
    return /^\p{L}$/u.test(base) ? foldCase(base) : letter;
  });
}

/** Decodes a UTF-8 character of up to three bytes. Returns 0 for anything else. */
function codeAt(bytes: Uint8Array, at: number, end: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return first;
  const length = first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first >= 0xf0 || at + length > end) return 0;
  let code = first & 0x1f;
  for (let next = at + 1; next < at + length; next += 1) {
    if ((bytes[next]! & 0xc0) !== 0x80) return 0;
    code = (code << 6) | (bytes[next]! & 0x3f);
  }
  return code;
}

function foldedAt(bytes: Uint8Array, start: number, length: number): string {
  return foldCase(UTF8.decode(bytes.subarray(start, start + length)));
}

/** Returns a NOCASE lower bound for the strings that `UNICODE_ORDER` puts between two ASCII bounds. */
export function rangeStart(low: string, high: string): string {
  let end = 0;
  while (end < low.length && low[end] === high[end]) end += 1;
  return low.slice(0, end) + /^[ a-z\d]*/i.exec(low.slice(end))![0];
}

/** Returns the lowest code that NOCASE may sort after `high[at]` although the string is within the bounds. */
export function misplacedCode(low: string, high: string, at: number): number {
  if (at >= high.length || low.startsWith(high.slice(0, at + 1))) return 0x80;
  return (/[a-z]/i.test(high[at]!) ? "{" : /\d/.test(high[at]!) ? ":" : high[at]!).charCodeAt(0);
}

/**
 * In each `TextOrder`, the characters from `[` to the backtick follow the letters, but in NOCASE they precede them. A
 * string within two ASCII bounds can therefore precede `low` in NOCASE if it has such a character where `low` has a letter.
 * @returns the part of `low` before such a letter, after skipping `count` of them, or null if there is none
 */
export function beforeLetter(low: string, high: string, count: number): string | null {
  for (const { index } of low.matchAll(/[a-z]/gi)) {
    if (!high.startsWith(low.slice(0, index + 1)) && count-- === 0) return low.slice(0, index);
  }
  return null;
}

/** Like `misplacedCode`, for a `TextOrder`. */
export function misplacedGeneralCode(low: string, high: string, at: number): number {
  return /[[-`]/.test(high[at] ?? "") && !low.startsWith(high.slice(0, at + 1)) ? 0x61 : 0x80;
}

/**
 * Spells the first non-ASCII letter after `done` characters in each of its cases.
 * @returns the resulting strings, each with the number of characters up to and including that letter
 */
export function nextSpellings(text: string, done: number): Readonly<Record<string, number>> {
  const letters = [...text];
  for (let at = Math.max(done, 0); at < letters.length; at += 1) {
    if (isAscii(letters[at]!)) continue;
    const folded = foldCase(letters[at]!);
    const cases = [...new Set([letters[at]!, folded, folded.toUpperCase(), "ς", "ẞ"])]
      .filter((each) => !isAscii(each) && foldCase(each) === folded);
    if (cases.length > 1) {
      return Object.fromEntries(cases.map((each) => [letters.with(at, each).join(""), at + 1]));
    }
  }
  return {};
}
