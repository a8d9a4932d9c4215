import { DatabaseSync, type SQLOutputValue } from "node:sqlite";
import type { SqlParameter, SqlStatement } from "../../client/mod.ts";
import { quoteName } from "../../common/value_text.ts";
import { nameAt, textAt } from "./sql_names.ts";

/**
 * Matches an INSERT into the schema table. sqlite3's `.dump` uses such an INSERT instead of CREATE VIRTUAL
 * TABLE.
 */
export const ENTRY = /^INSERT\s+INTO\s+sqlite_(?:schema|master)\s*\([^)]*\)\s*VALUES\s*\(\s*'table'\s*,\s*/i;
/** Matches the names of FTS5 and R-Tree shadow tables. */
export const SHADOW = /^(.+)_(?:data|idx|content|docsize|config|node|parent|rowid)$/s;
const TARGET = /^(?:INSERT\s+INTO|CREATE\s+TABLE(?:\s+IF\s+NOT\s+EXISTS)?)\s+/i;

interface VirtualTable {
  readonly name: string;
  readonly sql: string;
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
      const create = textAt(sql, sql.lastIndexOf("'CREATE VIRTUAL TABLE"));
      if (name === undefined || create === undefined) return undefined;
      if (/\bfts5\b[^]*\bcontent\s*=\s*(?:''|"")/i.test(create)) {
        throw new Error(
          `the contentless table ${name} stores only an index, which cannot be added to a database that has tables; ` +
            "load the script into a new database",
        );
      }
      this.#tables.set(name, { name, sql: create });
      this.#db.exec(sql);
      return [{ sql: create }];
    }
    const target = nameAt(sql, TARGET.exec(sql)?.[0].length);
    const [, owner] = SHADOW.exec(target ?? "") ?? [];
    if (owner === undefined || !this.#tables.has(owner)) return undefined;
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
      const isSearch = /\bUSING\s+fts5\b/i.test(sql);
      const table = quoteName(name);
      // An external-content table is rebuilt from its content table.
      if (isSearch && /\bcontent\s*=/i.test(sql)) {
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

  [Symbol.dispose](): void {
    this.#db.close();
    Deno.removeSync(this.#directory, { recursive: true });
  }
}

/** Integers are read as bigints, so any number is a REAL. */
function toParameter(value: SQLOutputValue): SqlParameter {
  return typeof value === "number" ? { real: value } : value;
}
