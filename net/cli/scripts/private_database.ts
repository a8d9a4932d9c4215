import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import type { SqlParameter, SqlStatement } from "../../client/mod.ts";
import { messageOf } from "../terminal/describe_error.ts";
import { keywordOf } from "../../common/sql_text.ts";
import { PythonDump } from "./python_dump.ts";
import { CREATES_SEQUENCE, CREATES_STATISTICS } from "./script_translator.ts";

/** May run inside a transaction the script knows nothing of. */
const GROUPED: ReadonlySet<string> = new Set(["INSERT", "UPDATE", "DELETE", "REPLACE", "CREATE", "WITH"]);

/**
 * A new SQLite file in which a script runs before it is uploaded as a whole. It is thrown away on failure, so it needs no journal on
 * disk and no fsync.
 */
export class PrivateDatabase implements Disposable {
  readonly #db: DatabaseSync;
  /** A transaction around statements that stand outside of one: four times faster for a script of inserts. */
  #isGrouping = false;
  readonly #pythonDump = new PythonDump();

  constructor(path: string) {
    // As sqlite3 runs it: a dump may write tables into the schema, rows before those they refer to, and CHECK (a <> "").
    const options = {
      defensive: false,
      enableForeignKeyConstraints: false,
      enableDoubleQuotedStringLiterals: true,
    };
    this.#db = new DatabaseSync(path, options);
    this.#db.exec("PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF");
  }

  /** Rows of a query are dropped. */
  run(statement: SqlStatement, keyword?: string): void {
    try {
      const instead = this.#pythonDump.rewrite(statement.sql);
      if (instead === undefined) this.#run(statement, keyword ?? keywordOf(statement.sql));
      else for (const sql of instead) this.#run({ sql }, keywordOf(sql));
    } catch (cause) {
      // Deno quotes the whole statement, which may have megabytes.
      throw new Error(messageOf(cause).replace(` in ${statement.sql} at offset `, " at offset "), { cause });
    }
  }

  #run({ sql, params }: SqlStatement, keyword: string): void {
    // VACUUM needs ATTACH, which Deno forbids, and a new file has nothing to gain by it. The nodes take UTF-8 only.
    if (keyword === "VACUUM" || /^PRAGMA\s+(?:main\s*\.\s*)?encoding\b/i.test(sql)) return;
    if (CREATES_STATISTICS.test(sql)) return;
    // Reserved, unless the schema is written; SQLite makes it for the first table that needs it.
    if (CREATES_SEQUENCE.test(sql)) {
      this.#db.exec(
        "CREATE TABLE walraft_counted (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE walraft_counted",
      );
      return;
    }
    if (!GROUPED.has(keyword)) this.#endGroup();
    else if (!this.#db.isTransaction) {
      this.#db.exec("BEGIN");
      this.#isGrouping = true;
    }
    if (params === undefined) this.#db.exec(sql);
    else this.#db.prepare(sql).run(...(params as readonly SqlParameter[]).map(toNative));
  }

  #endGroup(): void {
    if (this.#isGrouping) this.#db.exec("COMMIT");
    this.#isGrouping = false;
  }

  /** The file is whole afterwards. Throws Error when the script has left a transaction open. */
  finish(): void {
    this.#endGroup();
    if (this.#db.isTransaction) throw new Error("its last transaction has no COMMIT");
    // Nothing may stay beside the file, whatever journal mode the script chose.
    this.#db.exec("PRAGMA journal_mode = DELETE");
    // A script without tables leaves an empty file; writing the version back gives it its first page.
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
