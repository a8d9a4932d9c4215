import { DatabaseSync, type SQLOutputValue } from "node:sqlite";
import type { SqlParameter, SqlStatement } from "../../client/mod.ts";
import { quoteName } from "../../common/value_text.ts";
import { nameAt, textAt } from "./sql_names.ts";

/** What sqlite3's `.dump` writes in place of CREATE VIRTUAL TABLE, with the name and the statement as texts. */
export const ENTRY = /^INSERT\s+INTO\s+sqlite_(?:schema|master)\s*\([^)]*\)\s*VALUES\s*\(\s*'table'\s*,\s*/i;
/** Tables in which FTS5 and R-Tree keep their rows. */
export const SHADOW = /^(.+)_(?:data|idx|content|docsize|config|node|parent|rowid)$/s;
const TARGET = /^(?:INSERT\s+INTO|CREATE\s+TABLE(?:\s+IF\s+NOT\s+EXISTS)?)\s+/i;

interface VirtualTable {
  readonly name: string;
  readonly sql: string;
}

/**
 * Virtual tables of a dump, for a database that has tables already. A dump holds them as pages of their index, which only a
 * database of one's own can take. So they are put together in a private one, and their rows are read from it.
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
   * @returns undefined when the statement is not about a virtual table; else what is sent instead of it. Throws Error when the
   * table cannot be read back
   */
  take(sql: string): readonly SqlStatement[] | undefined {
    const entry = ENTRY.exec(sql);
    if (entry !== null) {
      const name = textAt(sql, entry[0].length);
      const create = textAt(sql, sql.lastIndexOf("'CREATE VIRTUAL TABLE"));
      if (name === undefined || create === undefined) return undefined;
      if (/\bfts5\b[^]*\bcontent\s*=\s*(?:''|"")/i.test(create)) {
        throw new Error(
          `the table ${name} keeps no rows, only their index, which cannot be added to a database with tables; ` +
            "load the script as a new database",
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

  /** What fills the tables, when everything else is there. */
  *rows(): Generator<SqlStatement> {
    this.#db.exec("COMMIT; PRAGMA writable_schema = OFF");
    this.#db.close();
    // Only a new connection knows tables that were written into the schema.
    this.#db = this.#open();
    for (const { name, sql } of this.#tables.values()) {
      const isSearch = /\bUSING\s+fts5\b/i.test(sql);
      const table = quoteName(name);
      // Its rows are those of another table.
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

/** Integers come as bigints, so that a number is a REAL. */
function toParameter(value: SQLOutputValue): SqlParameter {
  return typeof value === "number" ? { real: value } : value;
}
