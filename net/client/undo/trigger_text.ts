/** Divides a trigger into its condition and its statements. */
import { eventOf } from "../../../core/sql_text/mysql_triggers.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { foldCase, nameOf, type SqlToken, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { type TableUse, tableUsesOf } from "../../../core/sql_text/table_uses.ts";
import type { SchemaObject } from "./schema.ts";

export type Tokens = readonly SqlToken[];

export interface Trigger {
  readonly object: SchemaObject;
  /** In lowercase. */
  readonly table: string;
  readonly event: "INSERT" | "UPDATE" | "DELETE";
  /** The lowercase names after UPDATE OF. */
  readonly columns: readonly string[] | undefined;
  /** The text up to and including BEGIN. */
  readonly head: string;
  /** Empty if the trigger has no WHEN clause. */
  readonly when: Tokens;
  readonly statements: readonly TriggerStatement[];
}

export interface TriggerStatement {
  readonly sql: string;
  readonly tokens: Tokens;
  readonly uses: readonly TableUse[];
  /** The lowercase names of the tables and views that the statement writes. */
  readonly targets: readonly string[];
}

const STARTS_STATEMENT = /^(?:select|insert|update|delete|replace|with|values)$/i;

export function triggersIn(objects: readonly SchemaObject[]): Trigger[] {
  return objects.filter(({ type }) => type === "trigger").map((object) => {
    const { sql } = object;
    const tokens = [...tokensOf(sql)];
    const on = placeOf(tokens, "on");
    const of = tokens.slice(0, on).findIndex((token, at) =>
      isWord(token, "of") && isWord(tokens[at - 1], "update")
    );
    // BEGIN can also be a name.
    const begin = tokens.findIndex((token, at) =>
      at > on && isWord(token, "begin") && STARTS_STATEMENT.test(tokens[at + 1]?.text ?? "")
    );
    const when = placeOf(tokens.slice(0, begin), "when");
    const statements = splitAt(tokens.slice(begin + 1), ";").slice(0, -1).map((part) => {
      const text = sql.slice(part[0]!.start, part.at(-1)!.end);
      const uses = [...tableUsesOf(text)];
      const targets = uses.filter(({ action }) => action !== "read").map(({ name }) => name);
      return { sql: text, tokens: part, uses, targets };
    });
    return {
      object,
      table: foldCase(object.table),
      event: eventOf(sql) as Trigger["event"],
      columns: of < 0 ? undefined : splitAt(tokens.slice(of + 1, on), ",").map((part) => nameAt(part, 0)),
      head: sql.slice(0, tokens[begin]!.end),
      when: when < 0 ? [] : tokens.slice(when + 1, begin),
      statements,
    };
  });
}

/** @param word an unquoted word in lowercase, or a punctuation mark */
export function isWord(token: SqlToken | undefined, word: string): boolean {
  return token?.text.toLowerCase() === word;
}

/** Returns a token without its quotes, and in lowercase. */
export function nameAt(tokens: Tokens, at: number): string {
  return tokens[at] === undefined ? "" : foldCase(nameOf(tokens[at]));
}

/** Returns the position of a keyword outside parentheses, or -1. */
export function placeOf(tokens: Tokens, word: string): number {
  return tokens.findIndex((token) => token.depth === 0 && isWord(token, word));
}

/** Splits a list at the separators that are outside its own parentheses. */
export function splitAt(tokens: Tokens, separator: string): Tokens[] {
  const parts: SqlToken[][] = [[]];
  for (const token of tokens) {
    if (isWord(token, separator) && token.depth === tokens[0]!.depth) parts.push([]);
    else parts.at(-1)!.push(token);
  }
  return parts.filter((part) => part.length > 0);
}

export interface Update {
  /** The names are in lowercase. */
  readonly table: string;
  readonly assignments: readonly { readonly column: string; readonly value: Tokens }[];
  readonly where: Tokens;
}

/** Returns undefined unless the statement is an UPDATE without FROM. */
export function updateOf({ tokens, targets: [table] }: TriggerStatement): Update | undefined {
  if (!isWord(tokens[0], "update") || placeOf(tokens, "from") >= 0) return undefined;
  const end = placeOf(tokens, "where") < 0 ? tokens.length : placeOf(tokens, "where");
  const assignments = splitAt(tokens.slice(placeOf(tokens, "set") + 1, end), ",")
    .filter((part) => isWord(part[1], "="))
    .map((part) => ({ column: nameAt(part, 0), value: part.slice(2) }));
  return { table: table!, assignments, where: tokens.slice(end + 1) };
}

/** Returns the lowercase names of the columns that an UPDATE sets without reading any, as to a constant or the time. */
export function fixedColumns(statement: TriggerStatement, columns: readonly string[]): string[] {
  const names = columns.map(foldCase);
  return (updateOf(statement)?.assignments ?? [])
    .filter(({ value }) =>
      !value.some(({ text }, at) => !text.startsWith("'") && names.includes(nameAt(value, at)))
    )
    .map(({ column }) => column);
}

/** Evaluates a trigger's expressions for many rows, as if it fired for each one. */
export class TriggerRows {
  readonly #rows: string;
  readonly #columns = new Set<string>();

  /** @param rows a table or a subquery */
  constructor(rows: string) {
    this.#rows = rows;
  }

  /** Returns an expression, in which each `new.column` and `old.column` refers to `source`. Without tokens, it is true. */
  expression(tokens: Tokens): string {
    let sql = "";
    for (let at = 0; at < tokens.length; at++) {
      const { text, start } = tokens[at]!;
      // An operator such as `<=` and a blob literal have several tokens, which must stay together.
      if (at > 0 && start > tokens[at - 1]!.end) sql += " ";
      if (!/^(?:new|old)$/.test(nameAt(tokens, at)) || !isWord(tokens[at + 1], ".")) sql += text;
      else {
        const column = nameAt(tokens, at += 2);
        this.#columns.add(column);
        sql += quoteName(`new.${column}`);
      }
    }
    return `(${sql || "1"})`;
  }

  /** Returns a subquery with the columns that the expressions so far have used. */
  source(isDistinct = false): string {
    const columns = [...this.#columns].map((name) => `, ${quoteName(name)} AS ${quoteName(`new.${name}`)}`);
    return `(SELECT ${isDistinct ? "DISTINCT " : ""}1${columns.join("")} FROM ${this.#rows})`;
  }
}
