/** Ignores the case of non-ASCII letters with recursive queries in built-in SQL, which only a trigger can store. */
import { foldCase } from "../../values/collation.ts";
import { quoted, toBinary } from "../literals.ts";

/** Like `hasUnicode`, whose function needs SQLite 3.43. */
export function hasPortableUnicode(sql: string): string {
  return `length(${sql}) < length(CAST(${sql} AS BLOB))`;
}

let letterPairs: string | undefined;

/** Returns a table with one string, in which each lowercase letter is followed by its non-ASCII uppercase form. */
function lettersTable(): string {
  letterPairs ??= Array.from({ length: 0x10000 - 0x80 }, (_, at) => String.fromCharCode(0x80 + at))
    .filter((letter) =>
      letter === "İ" || (foldCase(letter) !== letter && foldCase(letter).toUpperCase() === letter)
    )
    .map((letter) => foldCase(letter) + letter).join("");
  return `(SELECT ${quoted(toBinary(letterPairs))} AS walraft_pairs)`;
}

const NEXT = "substr(walraft_rest, 1, 1)";
const SIGMAS = quoted(toBinary("σςΣ"));
const POSITION = `instr(walraft_pairs, ${NEXT})`;
/** The cases of the next character, lowercase first. Only sigma has three. */
const CASES = `CASE WHEN walraft_rest = '' THEN '' WHEN instr(${SIGMAS}, ${NEXT}) THEN ${SIGMAS} ` +
  `WHEN ${POSITION} = 0 THEN ${NEXT} ELSE substr(walraft_pairs, ${POSITION} - 1 | 1, 2) END`;
const PREFIX = "walraft_text || substr(walraft_cases, walraft_case, 1)";

/**
 * Returns a query that copies a string, one character at a time. It nests as little as possible, because SQLite before
 * 3.46 cannot open a database whose schema overflows its small parser stack.
 * @param positions a query for `walraft_case`, which selects the cases of a character to continue with
 * @param keeps the condition under which the query continues with `PREFIX`
 */
function respelled(string: string, positions: string, keeps: string): string {
  return "WITH RECURSIVE walraft_spellings (walraft_text, walraft_cases, walraft_rest) AS " +
    `(SELECT '', '', lower(${string}) UNION ALL SELECT ${PREFIX}, ${CASES}, substr(walraft_rest, 2) ` +
    `FROM walraft_spellings, ${lettersTable()}, (${positions}) ` +
    `WHERE walraft_cases || walraft_rest <> '' AND walraft_case <= max(length(walraft_cases), 1) AND ${keeps}) ` +
    "SELECT walraft_text FROM walraft_spellings WHERE walraft_cases || walraft_rest = ''";
}

/** Like `spellings`, for one string. */
export function portableSpellings(string: string, rows: string, stored: string): string {
  return respelled(
    string,
    "SELECT 1 AS walraft_case UNION ALL SELECT 2 UNION ALL SELECT 3",
    `(SELECT 1 ${rows} AND ${stored} BETWEEN ${PREFIX} AND ${PREFIX} || char(0x10ffff))`,
  );
}

/** Returns an expression that is the same for all strings that differ only in case. */
export function portableFold(string: string): string {
  const folded = respelled(string, "SELECT 1 AS walraft_case", "true");
  return `CASE WHEN ${hasPortableUnicode(string)} THEN (${folded}) ELSE lower(${string}) END`;
}
