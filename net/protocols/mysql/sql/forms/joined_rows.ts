/** UPDATE and DELETE of rows that a join, an order or a limit finds: a query finds the numbers of the rows first. */
import { syntaxFailure, unsupported } from "../../failure.ts";
import type { Clause } from "../grammar/clauses.ts";
import type { Token } from "../grammar/statement.ts";
import type { TableItem } from "../grammar/tables.ts";
import { inBackticks, plainName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { tableText, wordsOf } from "./query.ts";

/** Keeps the rows of several tables until all of them are written; it is gone when the statement has ended. */
export const FOUND_ROWS_TABLE = inBackticks("walraft found rows");

const nameOf = (token: Token): string => plainName(token.text).toLowerCase();

/** What a statement calls a table. */
export function calledAs({ table, alias }: TableItem): string {
  return inBackticks(plainName((alias ?? table).text));
}

/** A table to write to, under its name. @param name without it, the first one that is a table */
export function targetOf(items: readonly TableItem[], name: Token | undefined): TableItem {
  const tables = items.filter(({ table }) => table.kind !== "group");
  const found = name === undefined
    ? tables[0]
    : tables.find((item) => nameOf(item.alias ?? item.table) === nameOf(name)) ??
      tables.find(({ table }) => nameOf(table) === nameOf(name));
  if (found === undefined) throw syntaxFailure(`Unknown table '${name?.text ?? ""}' to write to`);
  return found;
}

/** `main.t AS x`, without what joins it to others. */
export function aloneText(writer: SqlWriter, item: TableItem): string {
  return tableText(writer, { ...item, join: [], rest: [] }).trim();
}

/** The query's clauses behind SELECT: its tables, and what says which of their rows. */
export function foundText(
  writer: SqlWriter,
  items: readonly TableItem[],
  clauses: readonly Clause[],
): string {
  let text = ` FROM ${items.map((item) => tableText(writer, item)).join("").trim()}`;
  for (const { name, head, body } of clauses) {
    if (name === "WHERE" || name === "ORDER" || name === "LIMIT") {
      text += wordsOf(head) + writer.expression(body);
    }
  }
  return text;
}

/** @throws MysqlFailure for RETURNING, which is SQLite's, with what is MySQL's */
export function mustNotReturn(clauses: readonly Clause[]): void {
  if (clauses.some(({ name }) => name === "RETURNING")) throw unsupported("RETURNING with several tables");
}
