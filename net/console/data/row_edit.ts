/**
 * Builds statements that edit rows. An update or delete matches a row only if it still has the values that
 * the user saw.
 */
import type { SqlParameter, SqlStatement, SqlValue } from "../../client/mod.ts";
import { type Cell, CutValue } from "../grid/cell.ts";
import { cutColumn } from "./cut_columns.ts";
import type { Condition } from "./row_filter.ts";
import { rowKeyOf, type Table } from "./table_schema.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";

export interface Row {
  /** The values of the columns returned by `rowKeyOf`. */
  readonly key: readonly SqlValue[];
  /** The values in column order. */
  readonly cells: readonly Cell[];
  /**
   * The stored bytes, in hexadecimal, of text values that did not decode losslessly. Keyed by quoted column
   * name.
   */
  readonly storedHex: ReadonlyMap<string, string>;
}

/** Invalid UTF-8 or UTF-16 is decoded to U+FFFD, so the decoded text no longer equals the stored value. */
export function isLossyText(cell: Cell | undefined): boolean {
  return typeof cell === "string" && cell.includes("\ufffd");
}

/**
 * Returns the result columns that `toRow` reads: first the row's key, then all table columns. For a table
 * without a rowid, the list ends with the key's bytes in hexadecimal.
 */
export function rowColumns(table: Table): string[] {
  const key = rowKeyOf(table) ?? [];
  const keyBytes = table.hasRowid ? [] : key.map((column) => `hex(${column})`);
  return [...key, ...table.columns.map(({ name }) => cutColumn(quoteName(name))), ...keyBytes];
}

export function toParameter(cell: Cell): SqlParameter {
  if (typeof cell === "number") return { real: cell };
  return cell instanceof CutValue ? cell.mark : cell;
}

interface CellUpdate {
  readonly column: string;
  /** The full previous value. It is set only if the displayed row holds a truncated version of the value. */
  readonly before: SqlValue | undefined;
  readonly after: SqlParameter;
}

/**
 * Builds an UPDATE that returns the updated row. The statement returns no row if another client changed or
 * deleted the row in the meantime.
 */
export function updateRow(table: Table, row: Row, { column, before, after }: CellUpdate): SqlStatement {
  const same = asSeen(table, row);
  const name = quoteName(column);
  // If decoding replaced invalid bytes, the text cannot equal the stored value. In that case, compare only
  // the size and prefix.
  const whole = before === undefined || isLossyText(before) ? [] : [toParameter(before)];
  const isWhole = whole.length === 0 ? "" : ` AND ${name} IS ?`;
  return {
    sql: `UPDATE ${quoteName(table.name)} SET ${name} = ? WHERE ${same.sql}${isWhole} RETURNING ${
      rowColumns(table).join(", ")
    }`,
    params: [after, ...same.params, ...whole],
  };
}

/** Omitted columns get their defaults. */
export function insertRow(table: Table, values: ReadonlyMap<string, SqlParameter>): SqlStatement {
  const marks = Array.from(values, () => "?").join(", ");
  const what = values.size === 0
    ? "DEFAULT VALUES"
    : `(${[...values.keys()].map(quoteName).join(", ")}) VALUES (${marks})`;
  return {
    sql: `INSERT INTO ${quoteName(table.name)} ${what} RETURNING ${rowColumns(table).join(", ")}`,
    params: [...values.values()],
  };
}

/** The maximum number of cells that one statement compares, which keeps it within SQLite's parameter limit. */
const COMPARED_CELLS_MAX = 5_000;

/**
 * Builds the statements that delete the rows. In a table that refers to itself, one statement deletes many
 * rows, so that they neither block nor change each other. Such a statement is slow to compile.
 */
export function deleteStatements(table: Table, rows: readonly Row[]): SqlStatement[] {
  const refersToItself = table.foreignKeys.some((key) =>
    key.table.toLowerCase() === table.name.toLowerCase()
  );
  const size = refersToItself ? Math.ceil(COMPARED_CELLS_MAX / table.columns.length) : 1;
  return Array.from({ length: Math.ceil(rows.length / size) }, (_, i) => {
    const group = rows.slice(i * size, (i + 1) * size);
    return onRows("DELETE", table, group.map((row) => asSeen(table, row)));
  });
}

/** Builds a query that counts the rows that still exist. */
export function countPresent(table: Table, rows: readonly Row[]): SqlStatement {
  return onRows("SELECT count(*)", table, rows.map((row) => joined(keyConditions(table, row))));
}

/** Builds a query that returns 1 if the row is unchanged, and otherwise 0. */
export function countUnchanged(table: Table, row: Row): SqlStatement {
  return onRows("SELECT count(*)", table, [asSeen(table, row)]);
}

function onRows(verb: string, table: Table, matches: readonly Condition[]): SqlStatement {
  const { sql, params } = joined(matches, "OR");
  return { sql: `${verb} FROM ${quoteName(table.name)} WHERE ${sql}`, params };
}

/** Builds a query that rereads the row. */
export function selectRow(table: Table, row: Row): SqlStatement {
  return selectFromRow(table, row, rowColumns(table));
}

/** Builds a query for one untruncated value. */
export function selectValue(table: Table, row: Row, column: string): SqlStatement {
  return selectFromRow(table, row, [quoteName(column)]);
}

export function selectFromRow(table: Table, row: Row, expressions: readonly string[]): SqlStatement {
  const { sql, params } = joined(keyConditions(table, row));
  return { sql: `SELECT ${expressions.join(", ")} FROM ${quoteName(table.name)} WHERE ${sql}`, params };
}

function keyConditions(table: Table, { key, storedHex }: Row): Condition[] {
  return (rowKeyOf(table) ?? []).map((column, i) => {
    const hex = storedHex.get(column);
    return hex === undefined
      ? { sql: `${column} = ?`, params: [toParameter(key[i] ?? null)] }
      : { sql: `${column} = CAST(unhex(?) AS TEXT)`, params: [hex] };
  });
}

function asSeen(table: Table, row: Row): Condition {
  const cells = table.columns.map(({ name }, i): Condition => {
    const column = quoteName(name);
    const hex = row.storedHex.get(column);
    return hex === undefined
      ? { sql: `${cutColumn(column)} IS ?`, params: [toParameter(row.cells[i] ?? null)] }
      : { sql: `hex(${column}) = ?`, params: [hex] };
  });
  return joined([...keyConditions(table, row), ...cells]);
}

function joined(conditions: readonly Condition[], operator: "AND" | "OR" = "AND"): Condition {
  return {
    sql: conditions.map(({ sql }) => sql).join(` ${operator} `),
    params: conditions.flatMap(({ params }) => params),
  };
}

/** Returns the names of the columns that differ between two versions of a row. */
export function changedColumns(table: Table, before: Row, now: Row): string[] {
  return table.columns.filter((_, i) => !isSame(before.cells[i], now.cells[i])).map(({ name }) => name);
}

function isSame(a: Cell | undefined, b: Cell | undefined): boolean {
  const [x, y] = [a, b].map((cell) => cell instanceof CutValue ? cell.mark : cell);
  if (!(x instanceof Uint8Array) || !(y instanceof Uint8Array)) return Object.is(x, y);
  return x.length === y.length && x.every((byte, i) => byte === y[i]);
}
