import { MysqlFailure } from "../../failure.ts";
import type { Token } from "./statement.ts";

/** What a word such as WHERE begins, up to the next one. */
export interface Clause {
  /** Its first word, in capitals; empty for what stands in front of all clauses. */
  readonly name: string;
  /** `ORDER BY`, as the client wrote it. */
  readonly head: readonly Token[];
  readonly body: readonly Token[];
}

export const NO_TOKENS: readonly Token[] = [];

/** Words that begin a clause in any statement that reads or writes rows, with the words that must follow some of them. */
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
 * The clauses of one statement, in their order. Parentheses are one token, so those of a subquery are not among them.
 *
 * @param names the words that begin a clause in such a statement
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
  // `USE INDEX FOR ORDER BY (i)`
  if (next !== undefined) return next.includes(tokens[at + 1]?.word ?? "") && tokens[at - 1]?.word !== "FOR";
  // `a IS DISTINCT FROM b`
  if (word === "FROM") {
    return tokens[at - 1]?.word !== "DISTINCT" || !/^(?:IS|NOT)$/.test(tokens[at - 2]?.word ?? "");
  }
  return true;
}

/** The parts between the commas of a list; none for an empty list. */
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

/** Tables of InnoDB have up to 1,017 columns and 64 keys. */
const DEFINITIONS_MAX = 1_200;

/** The columns and keys of a table, or its changes. They are compared with each other, so there may not be any number of them. */
export function definitionsOf(tokens: readonly Token[]): readonly (readonly Token[])[] {
  const parts = listOf(tokens);
  if (parts.length > DEFINITIONS_MAX) throw new MysqlFailure(1117, "42000", "Too many columns");
  return parts;
}

/** What is in front of a word, and behind it. */
export function cutAt(
  tokens: readonly Token[],
  word: string,
): readonly [before: readonly Token[], behind: readonly Token[] | undefined] {
  const at = tokens.findIndex((token) => token.word === word);
  return at < 0 ? [tokens, undefined] : [tokens.slice(0, at), tokens.slice(at + 1)];
}

/** Whether the words are next, which are given in capitals. */
export function isNext(tokens: readonly Token[], at: number, ...words: readonly string[]): boolean {
  return words.every((word, offset) => tokens[at + offset]?.word === word);
}
