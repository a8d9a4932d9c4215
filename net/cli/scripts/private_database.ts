import { DatabaseSync, type SQLInputValue, type StatementSync } from "node:sqlite";
import { messageOf } from "../../../core/base/thrown.ts";
import type { SqlParameter, SqlStatement } from "../../client/mod.ts";
import { keywordOf } from "../../common/sql_text.ts";
import { PythonDump } from "./python_dump.ts";
import { CREATES_SEQUENCE, CREATES_STATISTICS } from "./script_translator.ts";

/** The statements that can safely run inside an implicit transaction. */
const GROUPED: ReadonlySet<string> = new Set(["INSERT", "UPDATE", "DELETE", "REPLACE", "CREATE", "WITH"]);

/** `insert` binds about this many values per statement, because each call into the driver has a fixed cost. */
const INSERT_VALUES = 350;

/**
 * A temporary SQLite file for running a script before the result is uploaded. The file is discarded on
 * failure, so it needs neither an on-disk journal nor fsync.
 */
export class PrivateDatabase implements Disposable {
  readonly #db: DatabaseSync;
  /**
   * Whether an implicit transaction is open. Grouping autocommit statements into one transaction makes a
   * script of inserts four times faster.
   */
  #isGrouping = false;
  readonly #pythonDump = new PythonDump();
  /** The prepared statements of `insert`, by table and row count. */
  readonly #inserts = new Map<string, StatementSync>();

  constructor(path: string) {
    // Use the same settings as the sqlite3 shell. A dump may write to the schema table, insert child rows
    // before their parents, and use double-quoted strings, as in CHECK (a <> "").
    const options = {
      defensive: false,
      enableForeignKeyConstraints: false,
      enableDoubleQuotedStringLiterals: true,
    };
    this.#db = new DatabaseSync(path, options);
    this.#db.exec("PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF");
  }

  /** Runs a statement and discards any rows that it returns. */
  run(statement: SqlStatement, keyword?: string): void {
    try {
      const instead = this.#pythonDump.rewrite(statement.sql);
      if (instead === undefined) this.#run(statement, keyword ?? keywordOf(statement.sql));
      else for (const sql of instead) this.#run({ sql }, keywordOf(sql));
    } catch (cause) {
      // Deno's message quotes the whole statement, which may be megabytes long.
      throw new Error(messageOf(cause).replace(` in ${statement.sql} at offset `, " at offset "), { cause });
    }
  }

  #run({ sql, params }: SqlStatement, keyword: string): void {
    // Skip VACUUM: it would not shrink a new file, and Deno forbids the ATTACH that it uses. Skip PRAGMA
    // encoding, because nodes accept only UTF-8.
    if (keyword === "VACUUM" || /^PRAGMA\s+(?:main\s*\.\s*)?encoding\b/i.test(sql)) return;
    if (CREATES_STATISTICS.test(sql)) return;
    // sqlite_sequence cannot be created directly. Creating and dropping an AUTOINCREMENT table makes SQLite
    // create it.
    if (CREATES_SEQUENCE.test(sql)) {
      this.#db.exec(
        "CREATE TABLE walraft_counted (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE walraft_counted",
      );
      return;
    }
    if (GROUPED.has(keyword)) this.#beginGroup();
    else this.#endGroup();
    if (params === undefined) this.#db.exec(sql);
    else this.#db.prepare(sql).run(...(params as readonly SqlParameter[]).map(toNative));
  }

  /**
   * @param table the table's quoted name
   * @param values the values of all rows, `width` per row
   */
  insert(table: string, width: number, values: readonly (string | null)[]): void {
    this.#beginGroup();
    const step = Math.ceil(INSERT_VALUES / width) * width;
    for (let at = 0; at < values.length; at += step) {
      const part = values.slice(at, at + step);
      const key = `${table} ${part.length}`;
      let statement = this.#inserts.get(key);
      if (statement === undefined) {
        const rows = Array(part.length / width).fill(`(${Array(width).fill("?")})`);
        // OR FAIL avoids a statement journal. The file is discarded after any failure.
        this.#inserts.set(key, statement = this.#db.prepare(`INSERT OR FAIL INTO ${table} VALUES ${rows}`));
      }
      statement.run(...part);
    }
  }

  #beginGroup(): void {
    if (this.#db.isTransaction) return;
    this.#db.exec("BEGIN");
    this.#isGrouping = true;
  }

  #endGroup(): void {
    if (this.#isGrouping) this.#db.exec("COMMIT");
    this.#isGrouping = false;
  }

  /** Completes the file. Throws if the script left a transaction open. */
  finish(): void {
    this.#endGroup();
    if (this.#db.isTransaction) throw new Error("its last transaction has no COMMIT");
    // Make sure that no WAL or journal remains, whichever journal mode the script chose.
    this.#db.exec("PRAGMA journal_mode = DELETE");
    // A script without tables leaves an empty file. Rewriting user_version creates the first page.
    const { user_version: version } = this.#db.prepare("PRAGMA user_version").get() as {
      user_version: number;
    };
    this.#db.exec(`PRAGMA user_version = ${version}`);
  }

  [Symbol.dispose](): void {
    this.#db.close();
  }
}

function toNative(value: SqlParameter): SQLInputValue {
  if (typeof value === "boolean") return value ? 1 : 0;
  return typeof value === "object" && value !== null && "real" in value ? value.real : value;
}
