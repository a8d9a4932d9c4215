import { MysqlFailure } from "../../failure.ts";
import type { Token } from "./statement.ts";

/** A clause, from a keyword such as WHERE up to the next clause keyword. */
export interface Clause {
  /** The uppercase first keyword, or empty for the tokens before the first clause. */
  readonly name: string;
  /** The leading keywords, such as `ORDER BY`, as the client wrote them. */
  readonly head: readonly Token[];
  readonly body: readonly Token[];
}

export const NO_TOKENS: readonly Token[] = [];

/**
 * Keywords that begin a clause in a query or write. A keyword that maps to a list begins a clause only if one
 * of the listed words follows it.
 */
const HEADS: ReadonlyMap<string, readonly string[] | undefined> = new Map([
  ...("SELECT FROM WHERE HAVING LIMIT UNION EXCEPT INTERSECT SET VALUES VALUE INTO RETURNING WINDOW DEFAULT " +
    "PROCEDURE").split(" ").map((word) => [word, undefined] as const),
  ["GROUP", ["BY"]],
  ["ORDER", ["BY"]],
  ["FOR", ["UPDATE", "SHARE"]],
  ["LOCK", ["IN"]],
  ["ON", ["DUPLICATE", "CONFLICT"]],
]);

/**
 * Splits a statement into clauses. A parenthesized group is a single token, so subqueries are not split.
 * @param names the keywords that begin a clause in this kind of statement
 */
export function clausesOf(tokens: readonly Token[], names: ReadonlySet<string>): readonly Clause[] {
  const clauses: Clause[] = [];
  let name = "";
  let [start, bodyStart] = [0, 0];
  for (let at = 0; at <= tokens.length; at += 1) {
    const word = tokens[at]?.word;
    if (word === "" || (word !== undefined && !(names.has(word) && isHead(tokens, at)))) continue;
    if (at > 0) {
      clauses.push({ name, head: tokens.slice(start, bodyStart), body: tokens.slice(bodyStart, at) });
    }
    if (word === undefined) break;
    name = word;
    start = at;
    bodyStart = at + (word === "GROUP" || word === "ORDER" ? 2 : 1);
    at = bodyStart - 1;
  }
  return clauses;
}

function isHead(tokens: readonly Token[], at: number): boolean {
  const word = tokens[at]!.word;
  const next = HEADS.get(word);
  // The ORDER BY in `USE INDEX FOR ORDER BY (i)` does not begin a clause.
  if (next !== undefined) return next.includes(tokens[at + 1]?.word ?? "") && tokens[at - 1]?.word !== "FOR";
  // The FROM in `a IS DISTINCT FROM b` does not begin a clause.
  if (word === "FROM") {
    return tokens[at - 1]?.word !== "DISTINCT" || !/^(?:IS|NOT)$/.test(tokens[at - 2]?.word ?? "");
  }
  return true;
}

/** Splits a list at each separator. An empty list has no parts. */
export function listOf(tokens: readonly Token[], separator = ","): readonly (readonly Token[])[] {
  if (tokens.length === 0) return [];
  const parts: (readonly Token[])[] = [];
  let start = 0;
  for (let at = 0; at < tokens.length; at += 1) {
    if (tokens[at]!.word !== separator) continue;
    parts.push(tokens.slice(start, at));
    start = at + 1;
  }
  parts.push(tokens.slice(start));
  return parts;
}

/** An InnoDB table has at most 1,017 columns and 64 keys. */
const DEFINITIONS_MAX = 1_200;

/**
 * Splits a list of columns, keys or alterations. The length of the list is limited because its items are
 * compared pairwise.
 */
export function definitionsOf(tokens: readonly Token[]): readonly (readonly Token[])[] {
  const parts = listOf(tokens);
  if (parts.length > DEFINITIONS_MAX) throw new MysqlFailure(1117, "42000", "Too many columns");
  return parts;
}

/** Returns the tokens before and after the first occurrence of `word`. */
export function cutAt(
  tokens: readonly Token[],
  word: string,
): readonly [before: readonly Token[], behind: readonly Token[] | undefined] {
  const at = tokens.findIndex((token) => token.word === word);
  return at < 0 ? [tokens, undefined] : [tokens.slice(0, at), tokens.slice(at + 1)];
}

/** Whether the tokens starting at `at` are the given uppercase words. */
export function isNext(tokens: readonly Token[], at: number, ...words: readonly string[]): boolean {
  return words.every((word, offset) => tokens[at + offset]?.word === word);
}
