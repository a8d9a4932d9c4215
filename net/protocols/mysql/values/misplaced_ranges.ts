/**
 * Finds the parts of a NOCASE index that may hold strings on the wrong side of a given string, compared with one of
 * MySQL's orders. Such a string shares a prefix with the given one, and continues with punctuation that the orders rank
 * differently, or with a non-ASCII character.
 */
import { ASCII_RANKS } from "./collation.ts";

/** The end is excluded. Null stands for the end of all strings. */
type Range = readonly [start: string, end: string | null];
type Order = keyof typeof ASCII_RANKS;

/** Stands for DEL and every non-ASCII character. */
const OTHER = 0x7f;
/** The codes that NOCASE distinguishes, in its order. */
const CODES = Array.from({ length: OTHER + 1 }, (_, code) => code).filter((code) =>
  code < 0x41 || code > 0x5a
);
/** Only this many characters get ranges of their own, which bounds the index lookups for a long string. */
const PREFIX = /^[ -~]{0,128}/;

/** The runs of misplaced codes, by order, side and character. */
const RUNS = new Map<string, readonly Range[]>();

function runsAt(order: Order, isAfter: boolean, character: string): readonly Range[] {
  const key = `${order}${isAfter}${character}`;
  const known = RUNS.get(key);
  if (known !== undefined) return known;
  const [ranks, own] = [ASCII_RANKS[order], character.charCodeAt(0)];
  const isMisplaced = (code: number | undefined): boolean =>
    code !== undefined &&
    (isAfter
      ? code > own && (code === OTHER || ranks[code]! < ranks[own]!)
      : code < own && ranks[code]! > ranks[own]!);
  const runs = CODES.flatMap((code, at): Range[] => {
    if (!isMisplaced(code) || isMisplaced(CODES[at - 1])) return [];
    const end = CODES.slice(at).find((each) => !isMisplaced(each));
    return [[String.fromCharCode(code), end === undefined ? null : String.fromCharCode(end)]];
  });
  RUNS.set(key, runs);
  return runs;
}

/** Returns the first string after all those with a lowercase prefix. */
function endOf(prefix: string): string | null {
  if (prefix === "") return null;
  return prefix.slice(0, -1) +
    (prefix.endsWith("@") ? "[" : String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1));
}

/** @param sharedMax no string on that side shares a longer prefix with `text` */
function rangesOf(order: Order, isAfter: boolean, text: string, sharedMax: number): Range[] {
  const plain = PREFIX.exec(text)![0].toLowerCase();
  const ranges: Range[] = plain.length < text.length ? [[plain, endOf(plain)]] : [];
  for (let at = 0; at < plain.length && at <= sharedMax; at++) {
    const prefix = plain.slice(0, at);
    for (const [start, end] of runsAt(order, isAfter, plain[at]!)) {
      ranges.push([prefix + start, end === null ? endOf(prefix) : prefix + end]);
    }
  }
  return ranges;
}

/**
 * Returns the ranges as a JSON object that maps each start to its end. An argument that is not a string has none.
 * @param above the ranges include every string that follows this one in the index, but not in `order`
 * @param next the value that follows `above` in the index
 * @param below the ranges include every string that precedes this one in the index, but not in `order`
 */
export function misplacedRanges(order: Order, above: unknown, next: unknown, below: unknown): string {
  const ranges = typeof below === "string" ? rangesOf(order, false, below, Infinity) : [];
  if (typeof above === "string") {
    const [a, b] = [above, typeof next === "string" ? next : ""].map((text) =>
      PREFIX.exec(text)![0].toLowerCase()
    );
    let shared = 0;
    while (shared < a!.length && a![shared] === b![shared]) shared++;
    for (const range of rangesOf(order, true, above, shared)) ranges.push(range);
  }
  return `{${ranges.map(([start, end]) => `${JSON.stringify(start)}:${JSON.stringify(end)}`)}}`;
}
