/** Reads the rows of a feed that starts from an empty database, where every entry is an insert. */
import type { ComparedDatabase } from "../diff/compared_database.ts";
import { bindParameters } from "../parameters.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import type { TextEncoding } from "./btree_file.ts";
import type { LazyRow } from "./encode_changes.ts";
import { corruptKey, type Lookup, lookUp, type RowValue, sizeOf, valueAt } from "./row_lookups.ts";

/**
 * Passes each lookup's row to `take`, until that returns false. A table with rowids needs one query for all its
 * rows, and its values are not copied.
 * @param lookups consecutive entries of one table
 * @param take its row is valid only during the call, and `size` is right once it has read every value
 */
export function scanRows(
  lookups: readonly Lookup[],
  database: ComparedDatabase,
  encoding: TextEncoding,
  take: (lookup: Lookup, row: LazyRow, size: () => number) => boolean,
): void {
  const [{ table, rowid }] = lookups as [Lookup];
  if (!table.hasRowids || table.rowidName === undefined) {
    for (const lookup of lookups) {
      const copy = { ...lookup, rows: {} } as Lookup;
      const size = lookUp(copy, "after", database, encoding);
      if (!take(lookup, copy.rows.after!, () => size)) return;
    }
    return;
  }
  const name = quoteName(table.rowidName);
  const sql = `SELECT * FROM main.${quoteName(table.name)} NOT INDEXED WHERE ${name} >= ? ORDER BY ${name}`;
  database.read(sql, (statement, next) => {
    bindParameters(statement, [rowid]);
    const sizes: number[] = [];
    const row = table.columns.map((name, column) => (): RowValue => {
      const value = valueAt(statement, column);
      sizes[column] = sizeOf(name, value);
      return value;
    });
    const size = (): number => sizes.reduce((sum, each) => sum + each, 0);
    for (const lookup of lookups) {
      if (!next()) throw corruptKey(table);
      if (!take(lookup, row, size)) return;
    }
  });
}
