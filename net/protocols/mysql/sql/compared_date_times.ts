/**
 * Normalizes values that are compared with date columns. In MySQL, `at = '2026-01-02'` matches midnight in a
 * DATETIME column, and `day = '2026-01-02 00:00:00'` matches that day in a DATE column. SQLite compares
 * strings, so the value is converted to the column's stored format. The column is left unchanged so that its
 * indexes still apply.
 */
import type { Token } from "./grammar/statement.ts";
import { isName, type TableName, tablesOf } from "./grammar/tables.ts";
import { plainName, toText } from "./literals.ts";
import { comparedDateTime, type DateTimeKind, mayBeDateTime } from "./stored_date_times.ts";

type Tokens = readonly Token[];
/** The date and datetime columns of one table, keyed by lowercase name. */
export type DateTimeColumns = ReadonlyMap<string, DateTimeKind>;

const COMPARES: ReadonlySet<string> = new Set([
  "=",
  "<",
  ">",
  "<=",
  ">=",
  "<>",
  "!=",
  "<=>",
  "BETWEEN",
  "IN",
]);
const COUNTS: ReadonlySet<string> = new Set(["+", "-", "*", "/", "%", "||", "."]);
/** `TIMESTAMP '2026-01-02 03:04:05'` */
const BEFORE_TEXTS: ReadonlySet<string> = new Set(["DATE", "TIMESTAMP"]);
const READS_ROWS: ReadonlySet<string> = new Set(["SELECT", "DELETE", "UPDATE"]);
const BEFORE_TABLE = /^(?:LOW_PRIORITY|IGNORE)$/;
const AFTER_TABLES =
  /^(?:WHERE|GROUP|HAVING|WINDOW|ORDER|LIMIT|SET|UNION|EXCEPT|INTERSECT|FOR|LOCK|INTO|PROCEDURE|RETURNING)$/;

type NamedTable = readonly [name: string, table: TableName];

export class ComparedDateTimes {
  readonly #statement: Tokens;
  readonly #queries: ReadonlySet<string>;
  readonly #columnsOf: (table: TableName) => DateTimeColumns;
  #tables: readonly NamedTable[] | undefined;

  /**
   * @param queries the lowercase names defined by WITH
   * @param columnsOf may throw if the table's columns are not loaded yet
   */
  constructor(
    statement: Tokens,
    queries: ReadonlySet<string>,
    columnsOf: (table: TableName) => DateTimeColumns,
  ) {
    this.#statement = statement;
    this.#queries = queries;
    this.#columnsOf = columnsOf;
  }

  /** Returns the tokens with each compared value converted to the format of its column. */
  fitted(tokens: Tokens): Tokens {
    let out: Token[] | undefined;
    for (let at = 1; at + 1 < tokens.length; at += 1) {
      if (!COMPARES.has(tokens[at]!.word)) continue;
      for (const [place, token] of this.#compared(tokens, at)) (out ??= [...tokens])[place] = token;
    }
    return out ?? tokens;
  }

  /** Returns the token replacements for the operands of the operator at `at`. */
  #compared(tokens: Tokens, at: number): readonly (readonly [place: number, token: Token])[] {
    const { word } = tokens[at]!;
    const left = tokens[at - 1]!.word === "NOT" ? at - 2 : at - 1;
    const right = skipType(tokens, at + 1);
    if (word === "IN") {
      const { inner } = tokens[right]!;
      const kind = inner.some((_, place) => isValue(inner, place)) ? this.#kindAt(tokens, left) : undefined;
      if (kind === undefined) return [];
      const own = inner.map((token, place) => isValue(inner, place) ? asKind(token, kind) : token);
      return [[right, { ...tokens[right]!, inner: own }]];
    }
    const and = word === "BETWEEN"
      ? tokens.findIndex((token, place) => place > at && token.word === "AND")
      : -1;
    const values = [right, and < 0 ? -1 : skipType(tokens, and + 1)].filter((each) => isValue(tokens, each));
    if (values.length > 0) {
      const kind = this.#kindAt(tokens, left);
      return kind === undefined ? [] : values.map((place) => [place, asKind(tokens[place]!, kind)]);
    }
    if (!isValue(tokens, left)) return [];
    const kind = this.#kindAt(tokens, tokens[right + 1]?.word === "." ? right + 2 : right);
    return kind === undefined ? [] : [[left, asKind(tokens[left]!, kind)]];
  }

  /** Returns the kind of the column or DATE() call that ends at `end`. */
  #kindAt(tokens: Tokens, end: number): DateTimeKind | undefined {
    const [before, last] = [tokens[end - 1], tokens[end]];
    if (last === undefined) return undefined;
    if (last.kind === "group") return before?.word === "DATE" ? "date" : undefined;
    if (!isName(last)) return undefined;
    this.#tables ??= tablesIn(this.#statement).filter(([, { database, table }]) =>
      database !== undefined || !this.#queries.has(nameOf(table))
    );
    const qualifier = before?.word === "." ? nameOf(tokens[end - 2]!) : undefined;
    const named = this.#tables.filter(([name]) => name === qualifier);
    const column = nameOf(last);
    // If the qualifier matches no table, it may be the alias of a subquery, so search all tables.
    for (const [, table] of named.length > 0 ? named : this.#tables) {
      const kind = this.#columnsOf(table).get(column);
      if (kind !== undefined) return kind;
    }
    return undefined;
  }
}

function skipType(tokens: Tokens, at: number): number {
  return BEFORE_TEXTS.has(tokens[at]?.word ?? "") && tokens[at + 1]?.kind === "string" ? at + 1 : at;
}

/** Whether the token is a standalone datetime literal or parameter, rather than part of a larger expression. */
function isValue(tokens: Tokens, at: number): boolean {
  const token = tokens[at];
  const isOne = token?.kind === "parameter" || (token?.kind === "string" && mayBeDateTime(token.text));
  const next = tokens[at + 1];
  return isOne && next?.kind !== "string" && !COUNTS.has(next?.word ?? "") &&
    !COUNTS.has(tokens[at - 1]?.word ?? "");
}

function asKind(token: Token, kind: DateTimeKind): Token {
  return token.kind === "parameter"
    ? { ...token, dateTimeKind: kind }
    : { ...token, text: comparedDateTime(token.text, kind) };
}

function nameOf({ text }: Token): string {
  const plain = plainName(text);
  return (toText(plain) ?? plain).toLowerCase();
}

/** Returns the tables that a statement references at any depth, each with its alias or name. */
function tablesIn(tokens: Tokens): readonly NamedTable[] {
  const found: NamedTable[] = [];
  // The FROM in `EXTRACT(YEAR FROM a)` does not introduce a table.
  const readsRows = tokens.some(({ word }) => READS_ROWS.has(word));
  for (const [at, { kind, word, inner }] of tokens.entries()) {
    if (kind === "group") { for (const table of tablesIn(inner)) found.push(table); }
    // The UPDATE in `FOR UPDATE` and `ON DUPLICATE KEY UPDATE` does not introduce a table.
    const isBefore = word === "FROM" || (word === "UPDATE" && (at === 0 || tokens[at - 1]!.kind === "group"));
    if (!readsRows || !isBefore) continue;
    const start = BEFORE_TABLE.test(tokens[at + 1]?.word ?? "") ? at + 2 : at + 1;
    const length = tokens.slice(start).findIndex((token) => AFTER_TABLES.test(token.word));
    for (const item of tablesOf(tokens.slice(start, length < 0 ? tokens.length : start + length))) {
      if (item.table.kind === "group" || item.values !== undefined) continue;
      found.push([nameOf(item.alias ?? item.table), { ...item, end: 0 }]);
    }
  }
  return found;
}
