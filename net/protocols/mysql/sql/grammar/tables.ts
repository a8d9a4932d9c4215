import { syntaxFailure } from "../../failure.ts";
import { inBackticks } from "../literals.ts";
import { isNext, NO_TOKENS } from "./clauses.ts";
import type { Token } from "./statement.ts";

/** A table reference in FROM, UPDATE or DELETE. */
export interface TableItem {
  /** The comma or join keywords before the table. Empty for the first table. */
  readonly join: readonly Token[];
  readonly database: Token | undefined;
  /** The table name, or a parenthesized subquery or join. */
  readonly table: Token;
  /** The arguments of a table-valued function such as `json_each(a)`. */
  readonly values: Token | undefined;
  /** Whether the table is a subquery that can refer to earlier tables. */
  readonly isLateral?: boolean;
  readonly alias: Token | undefined;
  /** The trailing `ON …` or `USING (…)` clause. */
  readonly rest: readonly Token[];
}

/** A table name and the token position after it. */
export interface TableName {
  readonly database: Token | undefined;
  readonly table: Token;
  readonly end: number;
}

/** Keywords that can follow a table and are not aliases. */
const AFTER_TABLE: ReadonlySet<string> = new Set(
  ("CROSS EXCEPT FOR FORCE FULL GROUP HAVING IGNORE INDEXED INNER INTERSECT JOIN LEFT LIMIT LOCK NATURAL NOT ON ORDER OUTER " +
    "PARTITION RIGHT SET STRAIGHT_JOIN UNION USE USING VALUES WHERE WINDOW").split(" "),
);
const JOINS: ReadonlySet<string> = new Set([",", "JOIN", "INNER", "CROSS", "NATURAL", "STRAIGHT_JOIN"]);
/** These join keywords may also be function names. */
const SIDES: ReadonlySet<string> = new Set(["LEFT", "RIGHT", "FULL"]);
const JOIN_WORDS: ReadonlySet<string> = new Set([...JOINS, ...SIDES, "OUTER"]);
const HINTS: ReadonlySet<string> = new Set(["USE", "FORCE", "IGNORE"]);

/** @throws MysqlFailure if there is no table name at `at` */
export function tableNameAt(tokens: readonly Token[], at: number): TableName {
  const first = tokens[at];
  if (first === undefined || (first.kind !== "group" && !isName(first))) {
    throw syntaxFailure(`A table name is missing before ${first?.text ?? "the end"}`);
  }
  if (tokens[at + 1]?.word !== ".") return { database: undefined, table: first, end: at + 1 };
  const table = tokens[at + 2];
  if (table === undefined) throw syntaxFailure(`A table name is missing after ${first.text}.`);
  return { database: first, table: nameToken(table), end: at + 3 };
}

/** @param tokens the tokens after FROM, or between UPDATE and SET */
export function tablesOf(tokens: readonly Token[]): readonly TableItem[] {
  const items: TableItem[] = [];
  let at = 0;
  while (at < tokens.length) {
    const start = at;
    if (items.length > 0) { while (JOIN_WORDS.has(tokens[at]?.word ?? "")) at += 1; }
    const join = at === start ? NO_TOKENS : tokens.slice(start, at);
    const isLateral = tokens[at]?.word === "LATERAL" && tokens[at + 1]?.kind === "group";
    const { database, table, end } = tableNameAt(tokens, isLateral ? at + 1 : at);
    at = end;
    const values = table.kind !== "group" && tokens[at]?.kind === "group" ? tokens[at++] : undefined;
    const hasAs = tokens[at]?.word === "AS";
    const next = tokens[hasAs ? at + 1 : at];
    const isAlias = next !== undefined && (isName(next) || next.kind === "string") &&
      (hasAs || !AFTER_TABLE.has(next.word));
    if (isAlias) at += hasAs ? 2 : 1;
    at = skipHints(tokens, at);
    const restStart = at;
    while (at < tokens.length && !isJoin(tokens, at)) at += 1;
    const rest = at === restStart ? NO_TOKENS : tokens.slice(restStart, at);
    items.push({
      join,
      database,
      table,
      values,
      isLateral,
      alias: isAlias ? nameToken(next) : undefined,
      rest,
    });
  }
  return items;
}

/** Skips index hints such as `FORCE INDEX FOR JOIN (i)`, leaving the choice of index to SQLite. */
function skipHints(tokens: readonly Token[], start: number): number {
  let at = start;
  while (HINTS.has(tokens[at]?.word ?? "") && /^(?:INDEX|KEY)$/.test(tokens[at + 1]?.word ?? "")) {
    while (at < tokens.length && tokens[at]!.kind !== "group") at += 1;
    at += 1;
    if (isNext(tokens, at, ",") && HINTS.has(tokens[at + 1]?.word ?? "")) at += 1;
  }
  return at;
}

function isJoin(tokens: readonly Token[], at: number): boolean {
  const { word } = tokens[at]!;
  return JOINS.has(word) || (SIDES.has(word) && /^(?:JOIN|OUTER)$/.test(tokens[at + 1]?.word ?? ""));
}

/** Turns a string into a quoted name, as SQLite does where it expects one. A string's `text` has no quotes. */
export function nameToken(token: Token): Token {
  return token.kind === "string" ? { ...token, kind: "name", text: inBackticks(token.text) } : token;
}

export function isName({ kind }: Token): boolean {
  return kind === "name" || kind === "word";
}
