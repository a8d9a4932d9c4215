/** Recognizes the statements with which a dump defines a virtual table. */
import { virtualTableOf } from "../../../../core/sql_text/virtual_table.ts";

/**
 * Matches an INSERT into the schema table. sqlite3's `.dump` uses such an INSERT instead of CREATE VIRTUAL
 * TABLE.
 */
export const ENTRY = /^INSERT\s+INTO\s+sqlite_(?:schema|master)\s*\([^)]*\)\s*VALUES\s*\(\s*'table'\s*,\s*/i;
/** Matches a name that may belong to a shadow table, and captures the name of its virtual table. */
export const SHADOW = /^(.+)_[a-z]+$/s;

export interface VirtualTable {
  readonly name: string;
  readonly sql: string;
}

/**
 * Returns the shadow tables of the virtual table that `sql` defines. A name alone does not identify one. For example,
 * if `docs` is a full-text table with external content, `docs_node` and `docs_content` are ordinary tables.
 */
export function shadowsOf({ name, sql }: VirtualTable): readonly string[] {
  const { module = "", options } = virtualTableOf(sql) ?? {};
  const suffixes = module.startsWith("rtree") ? ["node", "parent", "rowid"] : [];
  if (module === "fts5") {
    suffixes.push("data", "idx", "config");
    if (options!.get("columnsize") !== "0") suffixes.push("docsize");
    if (!options!.has("content") || options!.get("contentless_unindexed") === "1") suffixes.push("content");
  }
  return suffixes.map((suffix) => `${name}_${suffix}`);
}
