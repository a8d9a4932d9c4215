import { foldCase } from "../sql_tokens.ts";
import { quotedName, type TextQuery } from "../table_references.ts";
import { flowOf, type Instruction, type ProgramFlow } from "./program_flow.ts";

/** `main.` or `temp.`, followed by the name in lowercase. */
export type TableKey = string;

/** Compiles a user's statement without running it. Returns undefined if it does not compile. */
export type Explain = (sql: string) => readonly Instruction[] | undefined;

const NOT_INTERNAL = "NOT LIKE 'sqlite!_%' ESCAPE '!'";
const ROOTS =
  `SELECT '0 ' || rootpage, 'main.' || tbl_name FROM main.sqlite_schema WHERE tbl_name ${NOT_INTERNAL}
  UNION ALL SELECT '1 ' || rootpage, 'temp.' || tbl_name FROM sqlite_temp_schema WHERE tbl_name ${NOT_INTERNAL}`;
const TABLES =
  `SELECT schema || '.' || name FROM pragma_table_list WHERE type = 'table' AND name ${NOT_INTERNAL}`;
const IS_TABLE = "SELECT name FROM pragma_table_list(?) WHERE schema = ? AND type != 'view'";
const COLUMNS = "SELECT name, CAST(pk AS TEXT) FROM pragma_table_info(?, ?)";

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
    return this.query(TABLES, []).map(([table = ""]) => foldCase(table));
  }

  /** Whether the name belongs to a table, and not to a view or to nothing. */
  isTable(table: TableKey): boolean {
    return this.query(IS_TABLE, [nameOf(table), table.slice(0, "main".length)]).length > 0;
  }

  /** `pk` is a column's position in the primary key, or 0. A missing table has no columns. */
  columnsOf(table: TableKey): { readonly name: string; readonly pk: number }[] {
    return this.query(COLUMNS, [nameOf(table), table.slice(0, "main".length)])
      .map(([name = "", pk]) => ({ name: foldCase(name), pk: Number(pk) }));
  }

  countOf(table: TableKey, limit = -1): number {
    const sql = `SELECT CAST(count(*) AS TEXT) FROM (SELECT 1 FROM ${quotedTable(table)} LIMIT ${limit})`;
    return Number(this.query(sql, [])[0]?.[0]);
  }

  /** Finds an existing table as SQLite does: a temporary one hides a permanent one. */
  resolve(schema: string | undefined, name: string): TableKey | undefined {
    return (schema === undefined ? ["temp", "main"] : [schema]).map((each) => keyOf(each, name))
      .find((table) => this.isTable(table));
  }

  /** @param created the table that the statement creates, if any */
  flowOf(sql: string, created?: TableKey): ProgramFlow | undefined {
    const roots = this.#roots ??= new Map(
      this.query(ROOTS, []).map(([root = "", table = ""]) => [root, foldCase(table)]),
    );
    const program = this.#explain(sql);
    return program &&
      flowOf(program, (database, root) => root === "new" ? created : roots.get(`${database} ${root}`));
  }
}
