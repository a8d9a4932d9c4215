import { DatabaseSync, type SQLOutputValue } from "node:sqlite";
import type { SqlParameter, SqlStatement } from "../../../client/mod.ts";
import { quoteName } from "../../../common/value_text.ts";
import { nameAt, textAt } from "./sql_names.ts";
import { virtualTableOf } from "../../../../core/sql_text/virtual_table.ts";
import { tokensOf } from "../../../../core/sql_text/sql_tokens.ts";

/**
 * Matches an INSERT into the schema table. sqlite3's `.dump` uses such an INSERT instead of CREATE VIRTUAL
 * TABLE.
 */
export const ENTRY = /^INSERT\s+INTO\s+sqlite_(?:schema|master)\s*\([^)]*\)\s*VALUES\s*\(\s*'table'\s*,\s*/i;
/** Matches a name that may belong to a shadow table, and captures the name of its virtual table. */
export const SHADOW = /^(.+)_[a-z]+$/s;
const TARGET = /^(?:INSERT\s+INTO|CREATE\s+TABLE(?:\s+IF\s+NOT\s+EXISTS)?)\s+/i;

interface VirtualTable {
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

/**
 * Loads a dump's virtual tables into a database that already has tables. A dump contains the raw shadow
 * tables, which cannot be written to a shared database. This class therefore rebuilds the virtual tables in a
 * temporary database and reads their rows from there.
 */
export class VirtualTables implements Disposable {
  readonly #tables = new Map<string, VirtualTable>();
  readonly #directory = Deno.makeTempDirSync({ prefix: "walraft-load-" });
  #db: DatabaseSync;

  constructor() {
    this.#db = this.#open();
    this.#db.exec(
      "PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA writable_schema = ON; BEGIN",
    );
  }

  #open(): DatabaseSync {
    const options = { defensive: false, enableForeignKeyConstraints: false };
    return new DatabaseSync(`${this.#directory}/tables.db`, options);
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
      this.#db.exec(sql);
      return [{ sql: create }];
    }
    const target = nameAt(sql, TARGET.exec(sql)?.[0].length) ?? "";
    const owner = this.#tables.get(SHADOW.exec(target)?.[1] ?? "");
    if (owner === undefined || !shadowsOf(owner).includes(target)) return undefined;
    this.#db.exec(sql);
    return [];
  }

  /** Yields the statements that fill the virtual tables. Call it after everything else has been loaded. */
  *rows(): Generator<SqlStatement> {
    this.#db.exec("COMMIT; PRAGMA writable_schema = OFF");
    this.#db.close();
    // Reopen the database, because only a new connection sees tables that were inserted directly into the
    // schema table.
    this.#db = this.#open();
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
      const columns = this.#db.prepare("SELECT name FROM pragma_table_info(?)").all(name)
        .map((column) => quoteName(String(column.name)));
      if (isSearch) columns.unshift("rowid");
      const insert = `INSERT INTO ${table}(${columns}) VALUES (${columns.map(() => "?")})`;
      const select = this.#db.prepare(`SELECT ${columns} FROM ${table}`);
      select.setReadBigInts(true);
      for (const row of select.iterate()) yield { sql: insert, params: Object.values(row).map(toParameter) };
    }
    this.#tables.clear();
  }

  /** Yields the statements that restore the persistent options of an FTS5 table, such as its ranking function. */
  *#options(name: string): Generator<SqlStatement> {
    const table = quoteName(name);
    const select = this.#db.prepare(`SELECT k, v FROM ${quoteName(`${name}_config`)} WHERE k <> 'version'`);
    select.setReadBigInts(true);
    for (const row of select.iterate()) {
      yield {
        sql: `INSERT INTO ${table}(${table}, rank) VALUES (?, ?)`,
        params: Object.values(row).map(toParameter),
      };
    }
  }

  [Symbol.dispose](): void {
    this.#db.close();
    Deno.removeSync(this.#directory, { recursive: true });
  }
}

/** Integers are read as bigints, so any number is a REAL. */
function toParameter(value: SQLOutputValue): SqlParameter {
  return typeof value === "number" ? { real: value } : value;
}
