/**
 * Parses calls whose arguments are separated by keywords: `EXTRACT(MONTH FROM a)`, `TRIM(BOTH 'x' FROM a)`,
 * `CAST(a AS CHAR)`.
 */
import { syntaxFailure } from "../../failure.ts";
import { cutAt, listOf, NO_TOKENS } from "./clauses.ts";
import { made, type Token } from "./statement.ts";

type Tokens = readonly Token[];

export interface Call {
  /** The uppercase function name. */
  readonly name: string;
  readonly values: readonly Tokens[];
}

const FORMS: ReadonlyMap<string, (inner: Tokens) => Call> = new Map<string, (inner: Tokens) => Call>([
  ["CAST", (inner) => ({ name: "CAST", values: around("AS", inner) })],
  ["CHAR", characters],
  ["CONVERT", convert],
  ["EXTRACT", extract],
  ["GROUP_CONCAT", groupConcat],
  ["MID", (inner) => ({ name: "SUBSTRING", values: chunks(inner) })],
  ["POSITION", (inner) => ({ name: "LOCATE", values: around("IN", inner) })],
  ["SUBSTR", (inner) => ({ name: "SUBSTRING", values: chunks(inner) })],
  ["SUBSTRING", (inner) => ({ name: "SUBSTRING", values: chunks(inner) })],
  ["TRIM", trim],
]);

/**
 * Normalizes a call with keyword-separated arguments to a function name and an argument list. Returns
 * undefined for ordinary functions.
 * @param name the uppercase function name
 */
export function callOf(name: string, inner: Tokens): Call | undefined {
  return FORMS.get(name)?.(inner);
}

function around(word: string, inner: Tokens): readonly Tokens[] {
  const [before, behind] = cutAt(inner, word);
  return behind === undefined ? listOf(inner) : [before, behind];
}

/**
 * The character set in `CONVERT(a USING utf8mb4)` is ignored unless it is `binary`. `CONVERT(a, CHAR)` is a
 * CAST.
 */
function convert(inner: Tokens): Call {
  const [value, charset] = cutAt(inner, "USING");
  const values = charset === undefined ? listOf(inner) : [value];
  if (values.length === 2) return { name: "CAST", values };
  return { name: "CONVERT", values: /^binary$/i.test(charset?.[0]?.text ?? "") ? [value, charset!] : values };
}

/**
 * In `CHAR(77, 121 USING utf8mb4)`, the numbers are bytes. Without USING, `CHAR(…)` could be a type name
 * rather than a call.
 */
function characters(inner: Tokens): Call {
  const [numbers, charset] = cutAt(inner, "USING");
  return { name: charset === undefined ? "CHAR" : "CHAR_OF_BYTES", values: listOf(numbers) };
}

/** `EXTRACT(MONTH FROM a)` is `MONTH(a)`. */
function extract(inner: Tokens): Call {
  const [unit, value] = cutAt(inner, "FROM");
  if (value === undefined || unit.length !== 1) throw syntaxFailure("EXTRACT needs a unit, FROM and a value");
  const { word } = unit[0]!;
  if (word.includes("_")) return { name: "EXTRACT", values: [[made("sqlite", `'${word}'`)], value] };
  return { name: word, values: [value] };
}

/**
 * Splits a GROUP_CONCAT call into three arguments: the values (including DISTINCT, if present), the ordering
 * and the separator. The last two may be empty.
 */
function groupConcat(inner: Tokens): Call {
  const [all, separator = NO_TOKENS] = cutAt(inner, "SEPARATOR");
  const [texts, order = NO_TOKENS] = cutAt(all, "ORDER");
  return { name: "GROUP_CONCAT", values: [texts, order.slice(1), separator] };
}

/** Splits the arguments of `SUBSTRING(a FROM 2 FOR 3)`. */
function chunks(inner: Tokens): readonly Tokens[] {
  const [text, start] = cutAt(inner, "FROM");
  if (start === undefined) return listOf(inner);
  const [from, count] = cutAt(start, "FOR");
  return count === undefined ? [text, from] : [text, from, count];
}

const SIDES: Readonly<Record<string, string>> = { LEADING: "LTRIM", TRAILING: "RTRIM", BOTH: "TRIM" };

function trim(inner: Tokens): Call {
  const [what, text] = cutAt(inner, "FROM");
  if (text === undefined) return { name: "TRIM", values: listOf(inner) };
  const side = SIDES[what[0]?.word ?? ""];
  const removed = side === undefined ? what : what.slice(1);
  if (removed.length === 0) return { name: side ?? "TRIM", values: [text] };
  // Use SQLite's trim() only to remove a single character, because trim() treats a longer string as a set of
  // characters.
  const isOne = removed.length === 1 && removed[0]!.kind === "string" && removed[0]!.text.length === 1;
  if (!isOne) return { name: "TRIM_TEXT", values: [[made("sqlite", `'${side ?? "TRIM"}'`)], removed, text] };
  return { name: side ?? "TRIM", values: [text, removed] };
}
