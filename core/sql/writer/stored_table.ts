/** The parts of a table definition that determine how rows are stored. */
import type { EngineStatement } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import { quoteName } from "../../sql_text/quote_name.ts";

export type Affinity = "number" | "real" | "text" | "any";

export interface StoredColumn {
  readonly name: string;
  /** The column's affinity and collation. */
  readonly rules: string;
  readonly affinity: Affinity;
  readonly isFilled: boolean;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
  /** The default exactly as written in the definition. */
  readonly defaultText: string | null;
}

export interface StoredTable {
  /** The name as spelled in the schema. */
  readonly name: string;
  readonly sql: string;
  readonly hasRowid: boolean;
  /** Whether one of the columns is an alias for the rowid. */
  readonly hasRowidAlias: boolean;
  readonly columns: readonly StoredColumn[];
  /** A string that encodes the table's STRICT flag and the indexes that its constraints create. */
  readonly rules: string;
  /** The table's foreign keys, as JSON. */
  readonly references: string;
}

const UTF8 = new TextDecoder();
const text = (row: EngineStatement, column: number): string => UTF8.decode(row.columnText(column));

const TABLE = `SELECT s.name, s.sql, l.wr, l.strict FROM sqlite_schema s JOIN pragma_table_list(s.name) l
  WHERE s.type = 'table' AND s.name = ?1 COLLATE NOCASE AND l.schema = 'main' AND l.type = 'table'`;
const COLUMNS =
  'SELECT name, type, "notnull", pk, hidden, dflt_value IS NULL, dflt_value FROM pragma_table_xinfo(?1) ORDER BY cid';
/** Selects the indexes created by constraints, ordered by the number at the end of their names. */
const KEYS = `SELECT json_group_array(json_array(origin, columns)) FROM (
  SELECT i.origin, (SELECT json_group_array(json_array(cid, "desc", coll, key)) FROM pragma_index_xinfo(i.name)) AS columns
  FROM pragma_index_list(?1) i WHERE i.origin <> 'c'
  ORDER BY CAST(substr(i.name, length('sqlite_autoindex_' || ?1 || '_') + 1) AS INTEGER))`;
const REFERENCES =
  `SELECT json_group_array(json_array("table", "from", "to", id, seq)) FROM pragma_foreign_key_list(?1)`;

/** @returns undefined if there is no ordinary table with that name */
export function storedTable(session: SqlSession, table: string): StoredTable | undefined {
  const [found] = session.examine(TABLE, [table], (row) => ({
    name: text(row, 0),
    sql: text(row, 1),
    hasRowid: row.columnInteger(2) === 0,
    isStrict: row.columnInteger(3) === 1,
  }));
  if (found === undefined) return undefined;
  const { name, isStrict } = found;
  const columns = session.examine(COLUMNS, [name], (row) => ({
    name: text(row, 0),
    rules: isStrict ? text(row, 1).toUpperCase() : affinityOf(text(row, 1)),
    affinity: isStrict && /^any$/i.test(text(row, 1)) ? "any" : affinityOf(text(row, 1)),
    isFilled: row.columnInteger(2) === 1,
    isKey: row.columnInteger(3) !== 0,
    isGenerated: row.columnInteger(4) !== 0,
    defaultText: row.columnInteger(5) === 1 ? null : text(row, 6),
  })).map((column) => ({ ...column, rules: `${column.rules} ${collationOf(session, name, column.name)}` }));
  const [keys = ""] = session.examine(KEYS, [name], (row) => text(row, 0));
  const [references = ""] = session.examine(REFERENCES, [name], (row) => text(row, 0));
  const hasRowidAlias = found.hasRowid && columns.some(({ isKey }) => isKey) && !keys.includes('["pk"');
  return { ...found, columns, hasRowidAlias, rules: `${isStrict} ${keys}`, references };
}

/**
 * Follows https://sqlite.org/datatype3.html#determination_of_column_affinity, but merges INTEGER and NUMERIC,
 * which store values identically.
 */
export function affinityOf(type: string): Affinity {
  if (/INT/i.test(type)) return "number";
  if (/CHAR|CLOB|TEXT/i.test(type)) return "text";
  if (type === "" || /BLOB/i.test(type)) return "any";
  return /REAL|FLOA|DOUB/i.test(type) ? "real" : "number";
}

/**
 * Infers a column's collation, which SQLite does not expose. It compares sample strings under the collation
 * and counts how many are distinct.
 */
function collationOf(session: SqlSession, table: string, column: string): number {
  const [different = 0] = session.examine(
    `SELECT count(*) FROM (SELECT ${quoteName(column)} FROM ${quoteName(table)} WHERE 0
      UNION SELECT 'a' UNION SELECT 'A' UNION SELECT 'a ' UNION SELECT 'a  ')`,
    [],
    (row) => Number(row.columnInteger(0)),
  );
  return different;
}
