/** Finds the copies of a table that the text of the statements does not show. */
import { copySourcesOf } from "./copy_sources.ts";
import {
  columnsOf,
  findReferringTable,
  quotedName,
  type TextQuery,
} from "../../../sql_text/table_references.ts";
import { tableUsesOf } from "../../../sql_text/table_uses.ts";

const VIEW = "SELECT sql FROM sqlite_schema WHERE type = 'view' AND name = ? COLLATE NOCASE";
const ANY_VIEW = `${VIEW} UNION ALL ${VIEW.replace("sqlite_", "sqlite_temp_")}`;
const AFFIX = /^(?:[\d_]|v\d|new|next|tmp|temp|temporary|copy|backup|rebuilt)*$/;

/** Returns the names, and for those that are views, the tables that supply their rows. */
export function throughViews(query: TextQuery, names: readonly string[]): string[] {
  const found = new Set(names);
  for (const name of found) {
    for (const [sql = ""] of query(ANY_VIEW, [name, name])) {
      for (const source of copySourcesOf(sql).sources) found.add(source);
    }
  }
  return [...found];
}

/**
 * Whether an application has read a referenced table and inserted its rows elsewhere: a new table has all of them, in
 * the columns that both tables have. A single column is not enough, because unrelated tables have the same IDs. The
 * rows may differ if the new table is named after the old one and has most of its columns.
 */
export function wasCopiedByRow(query: TextQuery, table: string, newTables: ReadonlySet<string>): boolean {
  if (newTables.size === 0 || newTables.has(table) || findReferringTable(query, table) === undefined) {
    return false;
  }
  const names = columnsOf(query, table).map(({ name }) => name);
  const hasRows = (select: string): boolean => query(`SELECT '' FROM (${select}) LIMIT 1`, []).length > 0;
  return [...newTables].some((copy) => {
    const shared = columnsOf(query, copy).map(({ name }) => name).filter((name) => names.includes(name));
    const rowsOf = (name: string): string => `SELECT ${shared.map(quotedName)} FROM main.${quotedName(name)}`;
    if (shared.length > names.length / 2 && isNamedAfter(copy, table)) return hasRows(rowsOf(copy));
    return shared.length > 1 && hasRows(rowsOf(copy)) && !hasRows(`${rowsOf(table)} EXCEPT ${rowsOf(copy)}`);
  });
}

/** Returns the tables that a write reads anywhere, such as in a subquery, if its target is named after them. */
export function namesakesReadBy(sql: string): string[] {
  if (!/\bFROM\b/i.test(sql)) return [];
  const uses = [...tableUsesOf(sql)];
  const target = uses.find(({ action }) => action === "insert" || action === "update")?.name;
  if (target === undefined) return [];
  return uses.map(({ name }) => name).filter((name) => name !== target && isNamedAfter(target, name));
}

/** Whether the name is the table's, with only digits, underscores and words such as `new` added. */
export function isNamedAfter(name: string, table: string): boolean {
  if (table === "") return false;
  for (let at = name.indexOf(table); at >= 0; at = name.indexOf(table, at + 1)) {
    if (AFFIX.test(name.slice(0, at)) && AFFIX.test(name.slice(at + table.length))) return true;
  }
  return false;
}
