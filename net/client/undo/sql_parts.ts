/** Builds the pieces of SQL that an undo's steps share. */
import { LIMITS } from "../../../core/base/limits.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import type { Write } from "./steps.ts";

/** The length at which a statement is full. A character takes up to three bytes, so this is within the limit. */
export const STATEMENT_LENGTH = LIMITS.statementBytesMax / 8;
/** A query for this many rows has a result that fits in a response, even if the rows are wide. */
const VALUES_MAX = 5_000;

/** Returns names such as `k0` and `k1`, one for each item. */
export function numbered(prefix: string, items: readonly unknown[]): string[] {
  return items.map((_, at) => prefix + at);
}

/** Joins expressions in a balanced tree, because a table can have more columns than an expression has levels. */
export function joined(parts: readonly string[], operator: string): string {
  if (parts.length <= 8) return `(${parts.join(` ${operator} `)})`;
  const half = parts.length >> 1;
  return joined([joined(parts.slice(0, half), operator), joined(parts.slice(half), operator)], operator);
}

/** Compares a temporary table's columns with other values, in a way that can use that table's index. */
export function pairsEqual(columns: readonly string[], values: readonly string[]): string {
  return columns.map((column, at) => `${column} = +${values[at]} COLLATE BINARY`).join(" AND ");
}

/** Returns the condition that two lists have the same values and types. */
export function areIdentical(one: readonly string[], other: readonly string[]): string {
  const typed = (values: readonly string[]): string =>
    values.map((value) => `${value} COLLATE BINARY, typeof(${value})`).join(", ");
  return `(${typed(one)}) IS (${typed(other)})`;
}

/** Returns an expression for the values as a list of literals. */
export function quotedList(values: readonly string[]): string {
  return values.map((value) => `quote(${value})`).join(" || ',' || ");
}

/** Returns an expression for text such as `ticket (id = 7)`. */
export function rowLabel(table: string, columns: readonly string[], values: readonly string[]): string {
  const parts = columns.map((name, at) =>
    `${sqlLiteral(`${name} = `)} || substr(quote(${values[at]}), 1, 100)`
  );
  return `${sqlLiteral(`${table} (`)} || ${parts.join(" || ', ' || ")} || ')'`;
}

/**
 * Divides rows among VALUES clauses that each fit in a statement.
 * @param rows each a list of literals
 */
export function* valueLists(rows: Iterable<string>): Generator<string> {
  let [part, length] = [[] as string[], 0];
  for (const row of rows) {
    part.push(`(${row})`);
    length += row.length;
    if (length < STATEMENT_LENGTH && part.length < VALUES_MAX) continue;
    yield `VALUES ${part.join()}`;
    [part, length] = [[], 0];
  }
  if (part.length > 0) yield `VALUES ${part.join()}`;
}

export function insertions(table: string, rows: Iterable<string>): Write[] {
  return Array.from(valueLists(rows), (list) => ({ sql: `INSERT INTO ${table} ${list}` }));
}

/** @param name begins with `temp.` */
export function temporaryTable(
  name: string,
  columns: readonly string[],
  indexed: readonly string[],
  filling: readonly Write[],
): Write[] {
  return [
    { sql: `CREATE TABLE ${name} (${columns.join(", ")})` },
    ...filling,
    { sql: `CREATE INDEX ${name}_key ON ${name.slice("temp.".length)} (${indexed.join(", ")})` },
  ];
}
