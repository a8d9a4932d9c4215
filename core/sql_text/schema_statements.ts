/**
 * walraft's own statements for schema changes that SQLite does not support. They run inside an interactive
 * transaction. The writer recognizes them by their exact text.
 */

/**
 * Replaces a table's definition. The parameters are:
 *
 * 1. the table name
 * 2. the text that would follow the name in CREATE TABLE
 * 3. the source of each column's values, as JSON (see `ColumnSource`)
 */
export const REDEFINE_TABLE = "ALTER TABLE ?1 AS ?2 FROM ?3";

export const RENAME_INDEX = "ALTER INDEX ?1 RENAME TO ?2";

/**
 * A column of the new definition and the source of its values: an existing column or a constant. Unlisted
 * columns get their default.
 */
export type ColumnSource =
  | readonly [column: string, from: string]
  | readonly [column: string, from: null, value: string | number];
