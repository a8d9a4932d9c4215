import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import type { ReadLevel, Sql } from "../../../../core/service/sql.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { referenceName } from "../functions/schema_functions.ts";
import type { DateTimeColumns } from "../sql/compared_date_times.ts";
import { inBackticks } from "../sql/literals.ts";
import type { TableFacts } from "../sql/sql_writer.ts";
import { dateTimeKind } from "../sql/stored_date_times.ts";

export interface TableColumn {
  /** The lowercase name. */
  readonly name: string;
  /** The declared type in lowercase. */
  readonly type: string;
  /** Whether the column is an alias for the rowid, as an AUTO_INCREMENT column is. */
  readonly isId: boolean;
  /** False if the table is declared WITHOUT ROWID. */
  readonly hasRowid: boolean;
  /** Whether the column is NOT NULL and has no default. */
  readonly needsValue: boolean;
}

/** Generated columns are excluded because they cannot be assigned. */
const COLUMNS = `SELECT x.name, x.type, x.pk = 1 AND l.wr = 0 AND upper(x.type) = 'INTEGER'
    AND NOT EXISTS (SELECT 1 FROM pragma_table_info(?1) WHERE pk = 2), l.wr, x."notnull" = 1 AND x.dflt_value IS NULL
  FROM pragma_table_list(?1) l JOIN pragma_table_xinfo(?1) x
  WHERE l.schema = 'main' AND l.type <> 'view' AND x.hidden = 0 ORDER BY x.cid`;

/**
 * @param level the read consistency level. The default reads this node's local state, which may miss very
 * recent changes.
 */
export async function columnsOf(
  node: Sql,
  database: string,
  table: string,
  level: ReadLevel = "stale",
): Promise<readonly TableColumn[]> {
  let rows = await rowsOf(node, database, COLUMNS, [table], level);
  if (rows.length === 0) rows = await rowsOf(node, database, COLUMNS, [table], "linearizable");
  return rows.map(([name, type, isId, hasNone, needsValue]) => ({
    name: String(name).toLowerCase(),
    type: String(type).toLowerCase(),
    isId: isId === 1,
    hasRowid: hasNone === 0,
    needsValue: needsValue === 1,
  }));
}

/** Returns the date and datetime columns of a table or view. The map is empty if it does not exist. */
export async function dateTimesOf(node: Sql, database: string, table: string): Promise<DateTimeColumns> {
  const sql = "SELECT name, type FROM pragma_table_xinfo(?)";
  let rows = await rowsOf(node, database, sql, [table], "stale");
  if (rows.length === 0) rows = await rowsOf(node, database, sql, [table], "linearizable");
  return new Map(
    rows.flatMap(([name, type]) => {
      const kind = dateTimeKind(String(type));
      return kind === undefined ? [] : [[String(name).toLowerCase(), kind] as const];
    }),
  );
}

/** @throws MysqlFailure if the table does not exist */
export async function factsOf(node: Sql, database: string, table: string): Promise<TableFacts> {
  const columns = await columnsOf(node, database, table);
  if (columns.length === 0) {
    throw new MysqlFailure(1146, "42S02", `Table '${database}.${table}' doesn't exist`);
  }
  const sql = `SELECT type, name, sql FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND sql IS NOT NULL
    ORDER BY type <> 'table', type, rowid`;
  const rows = await rowsOf(node, database, sql, [table], "linearizable");
  const schema = rows.map(([type, name, text]) => ({
    type: String(type),
    name: String(name),
    sql: String(text),
  }));
  return { columns: columns.map(({ name }) => name), schema };
}

/**
 * Whether the database has a `sqlite_sequence` table, which SQLite creates only once a table uses
 * AUTO_INCREMENT.
 */
export async function hasCounters(node: Sql, database: string): Promise<boolean> {
  const sql = "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'";
  return (await rowsOf(node, database, sql, [], "linearizable")).length > 0;
}

/** This query returns the same key names as `information_schema`. */
const KEY = `SELECT replace(iif(instr(i.name, ?1 || '.') = 1, substr(i.name, length(?1) + 2), i.name),
    'sqlite_autoindex_', 'unique_')
  FROM pragma_index_list(?1) i WHERE i."unique" = 1
    AND (SELECT json_group_array(name) FROM (SELECT name FROM pragma_index_info(i.name) ORDER BY seqno)) = ?2`;

/** @returns the name of the UNIQUE key on these columns */
export async function keyOf(
  node: Sql,
  database: string,
  table: string,
  columns: readonly string[],
): Promise<string | undefined> {
  const [found] = await rowsOf(node, database, KEY, [table, JSON.stringify(columns)], "stale");
  return found === undefined ? undefined : String(found[0]);
}

/** A foreign key. */
export interface Reference {
  readonly child: string;
  readonly from: readonly string[];
  readonly parent: string;
  readonly to: readonly string[];
  /** The constraint name as shown in `information_schema`. */
  readonly name: string;
}

const REFERENCES =
  `SELECT s.name, json_group_array(f."from"), f."table", json_group_array(f."to"), s.sql, f.id
  FROM sqlite_schema s JOIN pragma_foreign_key_list(s.name) f
  WHERE s.type = 'table' AND s.sql LIKE 'CREATE TABLE%REFERENCES%'
    AND (s.name = ?1 COLLATE NOCASE OR (f."table" = ?1 COLLATE NOCASE AND f.on_delete IN ('NO ACTION', 'RESTRICT')))
  GROUP BY s.name, f.id ORDER BY s.rowid, f.id DESC`;

/** @returns the table's own foreign keys, and the foreign keys that prevent its rows from being deleted */
export async function referencesOf(
  node: Sql,
  database: string,
  table: string,
): Promise<readonly Reference[]> {
  const rows = await rowsOf(node, database, REFERENCES, [table], "stale");
  return rows.map(([child, from, parent, to, sql, id]) => ({
    child: String(child),
    from: JSON.parse(String(from)),
    parent: String(parent),
    to: JSON.parse(String(to)),
    name: referenceName(String(sql), String(child), Number(id)) ?? `${child}_ibfk_${id}`,
  }));
}

export async function hasValue(
  node: Sql,
  database: string,
  table: string,
  column: string,
  value: string,
): Promise<boolean> {
  const sql = `SELECT 1 FROM ${inBackticks(table)} WHERE ${inBackticks(column)} = ? LIMIT 1`;
  return (await rowsOf(node, database, sql, [value], "stale")).length > 0;
}

/** Whether a table or view exists, even if it was only just created. */
export async function hasTable(node: Sql, database: string, table: string): Promise<boolean> {
  const sql = "SELECT 1 FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ? COLLATE NOCASE";
  return (await rowsOf(node, database, sql, [table], "linearizable")).length > 0;
}

const REFERRING = `SELECT f."table", s.name FROM sqlite_schema s JOIN pragma_foreign_key_list(s.name) f
  WHERE s.type = 'table' AND s.sql LIKE 'CREATE TABLE%REFERENCES%'
    AND lower(f."table") IN (SELECT lower(value) FROM json_each(?1))
    AND lower(s.name) NOT IN (SELECT lower(value) FROM json_each(?1))
    AND EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = f."table" COLLATE NOCASE)
  LIMIT 1`;

/**
 * Rejects an attempt to drop or truncate a table that another table references. SQLite would first delete the
 * table's rows, and ON DELETE CASCADE would then delete the referencing rows too.
 * @throws MysqlFailure if another table references one of `tables`
 */
export async function requireUnreferenced(
  node: Sql,
  database: string,
  tables: readonly string[],
  isTruncated: boolean,
): Promise<void> {
  const [found] = await rowsOf(node, database, REFERRING, [JSON.stringify(tables)], "linearizable");
  if (found === undefined) return;
  const [table, other] = found;
  throw isTruncated
    ? new MysqlFailure(
      1701,
      "42000",
      `Cannot truncate a table referenced in a foreign key constraint: '${other}' refers to '${table}'`,
    )
    : new MysqlFailure(
      3730,
      "HY000",
      `Cannot drop table '${table}' referenced by a foreign key constraint on table '${other}'.`,
    );
}

async function rowsOf(
  node: Sql,
  database: string,
  sql: string,
  parameters: readonly SqlParameter[],
  level: ReadLevel,
): Promise<(string | number | null)[][]> {
  try {
    const timeoutMs = LIMITS.requestMsDefault;
    return toRows(
      (await node.query({ database, sql, parameters, level, timeoutMs, ...AS_ROWS })).fields.bytes,
    );
  } catch (error) {
    if (error instanceof NodeError && error.code === "database_not_found") return [];
    throw error;
  }
}
