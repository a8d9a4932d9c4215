import { foldCase } from "../../../sql_text/sql_tokens.ts";
import type { SqlWithOptions } from "../../../sql_text/statement_options.ts";
import { quotedName, type TextQuery } from "../../../sql_text/table_references.ts";
import { flowOf, type Instruction, type ProgramFlow } from "./program_flow.ts";

/** `main.` or `temp.`, followed by the name in lowercase. */
export type TableKey = string;

/** Compiles a user's statement without running it. Returns undefined if it does not compile. */
export type Explain = (statement: SqlWithOptions) => readonly Instruction[] | undefined;

const NOT_INTERNAL = "NOT LIKE 'sqlite!_%' ESCAPE '!'";
const ROOTS =
  `SELECT '0 ' || rootpage, 'main.' || tbl_name FROM main.sqlite_schema WHERE tbl_name ${NOT_INTERNAL}
  UNION ALL SELECT '1 ' || rootpage, 'temp.' || tbl_name FROM sqlite_temp_schema WHERE tbl_name ${NOT_INTERNAL}`;
/** `pragma_table_list` would compile every view again after each schema change. */
const TABLES = `SELECT 'main.' || name, CAST(rootpage AS TEXT) FROM main.sqlite_schema WHERE type = 'table'
  UNION ALL SELECT 'temp.' || name, CAST(rootpage AS TEXT) FROM sqlite_temp_schema WHERE type = 'table'`;
/** The errors for a table that needs a collation or function of the application that created its file. */
const UNREADABLE = /no such collation|no query solution|unknown function|no such function/;
const COLUMNS = "SELECT name, CAST(pk AS TEXT) FROM pragma_table_info(?, ?)";
/** A WITHOUT ROWID table is the index of its own primary key. */
const IS_KEY = `SELECT '' FROM main.sqlite_schema AS s, pragma_index_list(s.tbl_name, 'main') AS i
  WHERE s.rootpage = ? AND (s.type = 'table' OR i.name = s.name) AND (i.origin = 'pk' OR EXISTS (
    SELECT 1 FROM pragma_index_info(i.name, 'main') WHERE lower(name) IN (
      SELECT lower(k."to") FROM main.sqlite_schema AS t, pragma_foreign_key_list(t.name, 'main') AS k)))`;
const UNIQUE_KEYS = `SELECT '' FROM pragma_index_list(?, 'main') WHERE "unique" AND origin <> 'pk'`;

export function keyOf(schema: string, name: string): TableKey {
  return foldCase(`${schema}.${name}`);
}

export function nameOf(table: TableKey): string {
  return table.slice("main.".length);
}

export function quotedTable(table: TableKey): string {
  return `${table.slice(0, "main.".length)}${quotedName(nameOf(table))}`;
}

/** Looks up the tables of one connection, and the tables that its statements use. */
export class TableCatalog {
  readonly query: TextQuery;
  readonly #explain: Explain;
  #roots: ReadonlyMap<string, TableKey> | undefined;

  constructor(query: TextQuery, explain: Explain) {
    this.query = query;
    this.#explain = explain;
  }

  /** Must be called whenever the schema may have changed. */
  forget(): void {
    this.#roots = undefined;
  }

  /** The ordinary tables, without the shadow tables of virtual ones. */
  tables(): TableKey[] {
    const all = this.query(TABLES, []).map(([table = "", root]) => ({
      table: foldCase(table),
      isVirtual: root === "0",
    }));
    const prefixes = all.filter(({ isVirtual }) => isVirtual).map(({ table }) => `${table}_`);
    const isOrdinary = (table: TableKey): boolean =>
      !nameOf(table).startsWith("sqlite_") && !prefixes.some((prefix) => table.startsWith(prefix));
    return all.filter(({ table, isVirtual }) => !isVirtual && isOrdinary(table)).map(({ table }) => table);
  }

  /** Whether the name belongs to a table, and not to a view or to nothing. */
  isTable(table: TableKey): boolean {
    const schema = table.startsWith("temp.") ? "sqlite_temp_schema" : "main.sqlite_schema";
    const sql = `SELECT name FROM ${schema} WHERE type = 'table' AND name = ? COLLATE NOCASE`;
    return this.query(sql, [nameOf(table)]).length > 0;
  }

  /** Runs a query on users' tables. A table that cannot be read here has no rows. */
  rowsOf(sql: string): ReturnType<TextQuery> {
    try {
      return this.query(sql, []);
    } catch (error) {
      if (error instanceof Error && UNREADABLE.test(error.message)) return [];
      throw error;
    }
  }

  /** `pk` is a column's position in the primary key, or 0. A missing table has no columns. */
  columnsOf(table: TableKey): { readonly name: string; readonly pk: number }[] {
    return this.query(COLUMNS, [nameOf(table), table.slice(0, "main".length)])
      .map(([name = "", pk]) => ({ name: foldCase(name), pk: Number(pk) }));
  }

  /** Whether the table has a unique key besides its primary key. */
  hasUniqueKey(table: TableKey): boolean {
    return this.query(UNIQUE_KEYS, [nameOf(table)]).length > 0;
  }

  /** The words may be elsewhere in the definition, which can only make a rebuild fail. */
  replacesOnConflict(table: TableKey): boolean {
    const sql =
      "SELECT '' FROM main.sqlite_schema WHERE name = ? COLLATE NOCASE AND sql LIKE '%CONFLICT%REPLACE%'";
    return this.query(sql, [nameOf(table)]).length > 0;
  }

  /** Returns the tables that supply a table's rowids, or else its primary key and its referenced columns. */
  keySourcesOf(table: TableKey, { rowids, keys }: ProgramFlow): ReadonlySet<TableKey> {
    const own = rowids.get(table) ?? new Set();
    if (own.size > 0 || table.startsWith("temp.")) return own;
    const isKey = (rootPage: number): boolean => this.query(IS_KEY, [String(rootPage)]).length > 0;
    return new Set(keys.flatMap((key) => key.table === table && isKey(key.rootPage) ? [...key.sources] : []));
  }

  countOf(table: TableKey, limit = -1): number {
    const sql = `SELECT CAST(count(*) AS TEXT) FROM (SELECT 1 FROM ${quotedTable(table)} LIMIT ${limit})`;
    return Number(this.rowsOf(sql)[0]?.[0] ?? 0);
  }

  /** Finds an existing table as SQLite does: a temporary one hides a permanent one. */
  resolve(schema: string | undefined, name: string): TableKey | undefined {
    return (schema === undefined ? ["temp", "main"] : [schema]).map((each) => keyOf(each, name))
      .find((table) => this.isTable(table));
  }

  /** @param created the table that the statement creates, if any */
  flowOf(statement: SqlWithOptions, created?: TableKey): ProgramFlow | undefined {
    const roots = this.#roots ??= new Map(
      this.query(ROOTS, []).map(([root = "", table = ""]) => [root, foldCase(table)]),
    );
    const program = this.#explain(statement);
    return program &&
      flowOf(program, (database, root) => root === "new" ? created : roots.get(`${database} ${root}`));
  }
}
