import type { SqlParameter, SqlStatement, SqlValue } from "../../../client/mod.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { FileWriter } from "../../engine/file_writer.ts";
import { ENTRY, SHADOW, shadowsOf, type VirtualTable } from "./shadow_tables.ts";
import { nameAt, textAt } from "./sql_names.ts";
import { virtualTableOf } from "../../../../core/sql_text/virtual_table.ts";
import { tokensOf } from "../../../../core/sql_text/sql_tokens.ts";

const TARGET = /^(?:INSERT\s+INTO|CREATE\s+TABLE(?:\s+IF\s+NOT\s+EXISTS)?)\s+/i;

/**
 * Loads a dump's virtual tables into a database that already has tables. A dump contains the raw shadow
 * tables, which cannot be written to a shared database. This class therefore rebuilds the virtual tables in a
 * temporary database and reads their rows from there.
 */
export class VirtualTables implements Disposable {
  readonly #tables = new Map<string, VirtualTable>();
  readonly #directory = Deno.makeTempDirSync({ prefix: "walraft-load-" });
  readonly #db = new FileWriter(`${this.#directory}/tables.db`);

  constructor() {
    this.#db.run({ sql: "PRAGMA writable_schema = ON" });
  }

  /**
   * Returns the statements to send in place of `sql`, or undefined if `sql` does not involve a virtual table.
   * Throws if the table's rows cannot be read back.
   */
  take(sql: string): readonly SqlStatement[] | undefined {
    const entry = ENTRY.exec(sql);
    if (entry !== null) {
      const name = textAt(sql, entry[0].length);
      const definition = [...tokensOf(sql)].findLast(({ text }) => text.startsWith("'CREATE VIRTUAL TABLE"));
      const create = definition && textAt(sql, definition.start);
      if (name === undefined || create === undefined) return undefined;
      const table = virtualTableOf(create);
      if (table?.module === "fts5" && table.options.get("content") === "") {
        throw new Error(
          `the contentless table ${name} stores only an index, which cannot be added to a database that has tables; ` +
            "load the script into a new database",
        );
      }
      this.#tables.set(name, { name, sql: create });
      this.#db.run({ sql });
      return [{ sql: create }];
    }
    const target = nameAt(sql, TARGET.exec(sql)?.[0].length) ?? "";
    const owner = this.#tables.get(SHADOW.exec(target)?.[1] ?? "");
    if (owner === undefined || !shadowsOf(owner).includes(target)) return undefined;
    this.#db.run({ sql });
    return [];
  }

  /** Yields the statements that fill the virtual tables. Call it after everything else has been loaded. */
  *rows(): Generator<SqlStatement> {
    // SQLite sees tables that were inserted into the schema table only after it reloads the schema.
    this.#db.run({ sql: "PRAGMA writable_schema = RESET" });
    for (const { name, sql } of this.#tables.values()) {
      // A table such as fts5vocab computes its rows.
      if (shadowsOf({ name, sql }).length === 0) continue;
      const { module, options } = virtualTableOf(sql)!;
      const isSearch = module === "fts5";
      const table = quoteName(name);
      if (isSearch) yield* this.#options(name);
      // An external-content table is rebuilt from its content table.
      if (isSearch && options.has("content")) {
        yield { sql: `INSERT INTO ${table}(${table}) VALUES ('rebuild')` };
        continue;
      }
      const columns = this.#db.file.all("SELECT name FROM pragma_table_info(?)", [name])
        .map(([column]) => quoteName(String(column)));
      if (isSearch) columns.unshift("rowid");
      const insert = `INSERT INTO ${table}(${columns}) VALUES (${columns.map(() => "?")})`;
      yield* this.#copies(`SELECT ${columns} FROM ${table}`, insert);
    }
    this.#tables.clear();
  }

  /** Returns the statements that restore the persistent options of an FTS5 table, such as its ranking function. */
  #options(name: string): Iterable<SqlStatement> {
    const table = quoteName(name);
    const select = `SELECT k, v FROM ${quoteName(`${name}_config`)} WHERE k <> 'version'`;
    return this.#copies(select, `INSERT INTO ${table}(${table}, rank) VALUES (?, ?)`);
  }

  /** Yields `insert` with each row of `select` as its parameters. */
  *#copies(select: string, insert: string): Generator<SqlStatement> {
    for (const rows of this.#db.file.query(select).rows) {
      for (const row of rows) yield { sql: insert, params: row.map(toParameter) };
    }
  }

  [Symbol.dispose](): void {
    this.#db[Symbol.dispose]();
    Deno.removeSync(this.#directory, { recursive: true });
  }
}

/** Integers are read as bigints, so any number is a REAL. */
function toParameter(value: SqlValue): SqlParameter {
  return typeof value === "number" ? { real: value } : value;
}
