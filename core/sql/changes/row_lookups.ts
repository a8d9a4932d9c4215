/**
 * Turns differing b-tree entries into row changes. SQLite reads the rows, so their values match
 * `SELECT *`, including column defaults, generated columns and REAL affinity.
 */
import { Buffer } from "node:buffer";
import { NodeError } from "../../base/errors.ts";
import type { ComparedDatabase } from "../diff/compared_database.ts";
import { type EngineStatement, StorageClass } from "../engine.ts";
import { bindParameters } from "../parameters.ts";
import type { SqlValue } from "../values.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import type { BtreeFile, Cell, TextEncoding } from "./btree_file.ts";
import type { FeedTable } from "./feed_tables.ts";
import { type StoredValue, storedValues } from "./record_keys.ts";
import type { CellPair } from "./tree_difference.ts";

/** Text is UTF-8. */
export type RowValue = StoredValue | { readonly real: number };
export type Row = readonly RowValue[];
export type Side = "before" | "after";

/** One key to look up, and the rows that were found. */
export interface Lookup {
  readonly table: FeedTable;
  /** The primary key, or undefined if the row is identified by its rowid. */
  readonly key: readonly StoredValue[] | undefined;
  readonly rowid: number | bigint;
  /** The sides on which the entry has this key. */
  readonly has: Readonly<Record<Side, boolean>>;
  readonly rows: Partial<Record<Side, Row>>;
}

export interface RowChange {
  readonly lookup: Lookup;
  readonly before?: Row;
  readonly after?: Row;
}

/**
 * Returns the keys that an entry has on either side. A row with a declared primary key is identified by that
 * key, because REPLACE and VACUUM change its rowid. The exception is a key that contains NULL, which is not
 * unique.
 */
export function lookupsOf(table: FeedTable, cells: CellPair, files: Record<Side, BtreeFile>): Lookup[] {
  const lookup = (cell: Cell, side: Side): Lookup => {
    const values = table.key.length === 0 ? [null] : storedValues(files[side], cell, table.keyPositions);
    const has = { before: side === "before", after: side === "after" };
    return { table, key: values.includes(null) ? undefined : values, rowid: cell.rowid, has, rows: {} };
  };
  const before = cells.before && lookup(cells.before, "before");
  const after = cells.after && lookup(cells.after, "after");
  if (before !== undefined && after !== undefined && isSameRow(before.key ?? [], after.key ?? [])) {
    return [{ ...after, has: { before: true, after: true } }];
  }
  return [before, after].filter((each) => each !== undefined);
}

/** Looks the row up on one side, and returns its approximate size in a response. */
export function lookUp(
  lookup: Lookup,
  side: Side,
  database: ComparedDatabase,
  encoding: TextEncoding,
): number {
  const { table, key, rowid, has, rows } = lookup;
  if (key === undefined && !has[side]) return 0;
  const parameters: SqlValue[] = key === undefined ? [rowid] : [];
  const conditions = key?.map((value, at) => {
    const { name, collation } = table.key[at]!;
    return `${quoteName(name)} = ${operand(value, encoding, parameters)} COLLATE ${collation}`;
  }) ?? [`${quoteName(table.rowidName!)} = ?`];
  const sql = `SELECT * FROM main.${quoteName(table.name)} WHERE ${conditions.join(" AND ")}`;
  const row = database.read(sql, (statement, next) => {
    bindParameters(statement, parameters);
    return next() ? table.columns.map((_, column) => copy(valueAt(statement, column))) : undefined;
  });
  if (row === undefined) {
    if (!has[side]) return 0;
    throw corruptKey(table);
  }
  rows[side] = row;
  return row.reduce<number>((sum, value, at) => sum + sizeOf(table.columns[at]!, value), 0);
}

export function corruptKey({ name }: FeedTable): NodeError {
  const message = `Cannot read changes: the key of table ${name} is corrupt; run PRAGMA integrity_check`;
  return new NodeError("sql_error", message);
}

/**
 * Returns the changes of a key that was looked up on both sides.
 * @param byRowid whether a row with a new rowid counts as deleted and inserted
 */
export function changesOf(lookup: Lookup, byRowid: boolean): RowChange[] {
  const { table, key, has, rows: { before, after } } = lookup;
  if (byRowid && table.hasRowids && has.before !== has.after) {
    return [has.before ? { lookup, before: before! } : { lookup, after: after! }];
  }
  if (after === undefined) return [{ lookup, before: before! }];
  // The row has another rowid now, and is reported with the entry that has that rowid.
  if (!has.after) return [];
  if (before === undefined) return [{ lookup, after }];
  if (isSameRow(before, after)) return [];
  // Keys can be equal without being identical, such as 'a' and 'A' under NOCASE. An update never changes a key.
  const keeps = key === undefined ||
    table.key.map(({ name }) => table.columns.indexOf(name)).every((at) => isSame(before[at]!, after[at]!));
  return keeps ? [{ lookup, before, after }] : [{ lookup, before }, { lookup, after }];
}

const DECODERS: Partial<Record<TextEncoding, TextDecoder>> = {};

/** Returns SQL for a value. Text that would not survive decoding and binding is written as a literal. */
function operand(value: StoredValue, encoding: TextEncoding, parameters: SqlValue[]): string {
  if (typeof value !== "object" || value === null || !("text" in value)) parameters.push(value);
  else {
    const text = (DECODERS[encoding] ??= new TextDecoder(encoding, { ignoreBOM: true })).decode(value.text);
    if (/[\ufffd-\uffff]/.test(text)) return `CAST(x'${value.text.toHex()}' AS TEXT)`;
    parameters.push(text);
  }
  return "?";
}

function copy(value: RowValue): RowValue {
  if (typeof value !== "object" || value === null || "real" in value) return value;
  return "text" in value ? { text: value.text.slice() } : value.slice();
}

/** Text and blobs are views of SQLite's memory, which are valid only until the next call. */
export function valueAt(row: EngineStatement, column: number): RowValue {
  switch (row.columnType(column)) {
    case StorageClass.integer:
      return row.columnInteger(column);
    case StorageClass.real:
      return { real: row.columnReal(column) };
    case StorageClass.text:
      return { text: row.columnText(column) };
    case StorageClass.blob:
      return row.columnBlob(column);
    default:
      return null;
  }
}

/** The size of a number, or of the punctuation around a string or blob. */
const VALUE_BYTES = 16;

/** Returns a field's approximate size in a response. */
export function sizeOf(column: string, value: RowValue): number {
  if (typeof value !== "object" || value === null || "real" in value) return column.length + VALUE_BYTES;
  return column.length + VALUE_BYTES + ("text" in value ? value.text : value).length;
}

function isSameRow(a: Row, b: Row): boolean {
  return a.length === b.length && a.every((value, at) => isSame(value, b[at]!));
}

function isSame(a: RowValue, b: RowValue): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  if ("real" in a || "real" in b) return "real" in a && "real" in b && Object.is(a.real, b.real);
  if ("text" in a || "text" in b) return "text" in a && "text" in b && Buffer.compare(a.text, b.text) === 0;
  return Buffer.compare(a, b) === 0;
}
