/** Builds the SQL that finds the rows that refer to a table. */
import { foldCase } from "./sql_tokens.ts";
import { quoteName } from "./quote_name.ts";

/** Runs a query on the database, and returns its rows. All values in these queries are text. */
export type TextQuery = (sql: string, parameters: readonly string[]) => readonly (readonly string[])[];

/** A foreign key and its parent are always in the same schema. */
export type Schema = "main" | "temp";

/** One foreign key. Its expressions use the alias `child` for the referring table. */
export interface Reference {
  readonly schema: Schema;
  readonly child: string;
  readonly parent: string;
  readonly columns: readonly { readonly from: string; readonly to: string }[];
}

/** Searching the text is much faster than listing each table's keys, but a name with quotes is escaped there. */
const REFERENCES = (
  schema: Schema,
): string => `SELECT s.name, CAST(k.id AS TEXT), k."from", ifnull(k."to", '')
  FROM ${schema}.sqlite_schema AS s, pragma_foreign_key_list(s.name, '${schema}') AS k
  WHERE s.type = 'table' AND s.sql LIKE 'CREATE TABLE%REFERENCES%' AND k."table" = ?1 COLLATE NOCASE
    AND (s.sql LIKE '%REFERENCES%' || substr(?1, 1, 64) || '%' OR ?1 GLOB '*["''\`]*')
  ORDER BY s.name, k.id, k.seq`;
const COLUMNS = (schema: Schema): string => `SELECT c.name, CAST(c.pk AS TEXT)
  FROM ${schema}.sqlite_schema AS s, pragma_table_xinfo(s.name, '${schema}') AS c
  WHERE s.type = 'table' AND s.name = ? COLLATE NOCASE ORDER BY c.pk`;

/** Returns a table's columns, with the primary key's in their order. A missing table has none. */
function columnsOf(
  query: TextQuery,
  table: string,
  schema: Schema,
): { readonly name: string; readonly isKey: boolean }[] {
  return query(COLUMNS(schema), [table]).map(([name, pk]) => ({
    name: foldCase(name!),
    isKey: pk !== "0",
  }));
}

/** Returns the foreign keys to a table, which need not exist. `to` is empty if the table lacks that column. */
export function referencesTo(query: TextQuery, parent: string, schema: Schema = "main"): Reference[] {
  const own = columnsOf(query, parent, schema);
  const key = own.filter(({ isKey }) => isKey);
  const keys = new Map<string, { readonly columns: Reference["columns"][number][] } & Reference>();
  for (const [child = "", id, from = "", to = ""] of query(REFERENCES(schema), [parent])) {
    const reference = keys.get(`${id} ${child}`) ?? { schema, child, parent, columns: [] };
    const column = to === "" ? key[reference.columns.length] : own.find(({ name }) => name === foldCase(to));
    reference.columns.push({ from, to: column?.name ?? "" });
    keys.set(`${id} ${child}`, reference);
  }
  return [...keys.values()];
}

/** Returns the tables that have a row that refers to `parent`. They may include `parent` itself. */
export function referringTables(query: TextQuery, parent: string, schema: Schema): string[] {
  return referencesTo(query, parent, schema).filter((reference) =>
    query(`SELECT '' FROM ${childOf(reference)} WHERE ${hasKey(reference)} LIMIT 1`, []).length > 0
  ).map(({ child }) => child);
}

/** Returns the tables in which a virtual table stores its data. Their suffixes contain no underscore. */
export function shadowTablesOf(query: TextQuery, table: string, schema: Schema): string[] {
  const isVirtual = `SELECT '' FROM ${schema}.sqlite_schema
    WHERE type = 'table' AND rootpage = 0 AND name = ? COLLATE NOCASE`;
  if (query(isVirtual, [table]).length === 0) return [];
  return query("SELECT name FROM pragma_table_list WHERE type = 'shadow' AND schema = ?", [schema]).flat()
    .filter((name) => foldCase(name.slice(0, name.lastIndexOf("_"))) === table);
}

/** Returns the tables that refer to `parent`, the tables that refer to those, and so on. Names are in lowercase. */
export function descendantsOf(query: TextQuery, parent: string): Set<string> {
  const found = new Set([parent]);
  for (const table of found) for (const { child } of referencesTo(query, table)) found.add(foldCase(child));
  found.delete(parent);
  return found;
}

export function childOf({ schema, child }: Reference): string {
  return `${schema}.${quoteName(child)} AS child`;
}

export function hasKey({ columns }: Reference): string {
  return columns.map(({ from }) => `child.${quoteName(from)} IS NOT NULL`).join(" AND ");
}

function isResolved({ columns }: Reference): boolean {
  return columns.every(({ to }) => to !== "");
}

/** The condition for a row without a parent. As in SQLite, the parent's affinity and collation apply. */
export function isOrphan(reference: Reference): string {
  if (!isResolved(reference)) return hasKey(reference);
  const { schema, parent, columns } = reference;
  const matches = columns.map(({ from, to }) => `parent.${quoteName(to)} = +child.${quoteName(from)}`);
  const parents = `SELECT 1 FROM ${schema}.${quoteName(parent)} AS parent WHERE ${matches.join(" AND ")}`;
  return `${hasKey(reference)} AND NOT EXISTS (${parents})`;
}

/** A text that identifies a row's foreign key value, even after its table is rebuilt with other column types. */
export function keyText({ columns }: Reference): string {
  return columns.map(({ from }) => `hex(child.${quoteName(from)})`).join(" || ',' || ");
}
