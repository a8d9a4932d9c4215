import type { StatementText } from "../../../core/sql_text/statements.ts";
import { continuesInsert, insertStartOf, MERGED_MIN } from "../../client/scripts/merged_inserts.ts";
import { nameAt } from "../load/scripts/sql_names.ts";
import type { FileWriter } from "./file_writer.ts";

const PLAIN_INSERT = /^INSERT INTO /i;
/** Finds whatever could notice a merge, or keep a part of a statement that fails. */
const OBSTACLES = `SELECT 1 FROM (SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema)
  WHERE tbl_name = ? COLLATE NOCASE AND (type = 'trigger' OR sql LIKE '%CONFLICT%' OR sql LIKE '%changes%(%')`;

/**
 * Runs consecutive INSERT statements of constants as one statement with many rows, because compiling a dump's
 * statement takes longer than inserting its row.
 */
export class InsertRuns {
  readonly #db: FileWriter;
  /** The position after the current run. */
  #end = 0;
  #isMerged = false;

  constructor(db: FileWriter) {
    this.#db = db;
  }

  /** Call this for each statement in order. If it returns false, the caller must run the statement. */
  takes(statements: readonly StatementText[], at: number): boolean {
    if (at === 0 || at === this.#end) this.#startRun(statements, at);
    // The last statement stays separate, because it sets `changes()`.
    return this.#isMerged && at < this.#end - 1;
  }

  #startRun(statements: readonly StatementText[], at: number): void {
    const start = insertStartOf(statements[at]!.text) ?? "";
    const table = nameAt(start, PLAIN_INSERT.exec(start)?.[0].length);
    let end = at;
    while (table !== undefined && end < statements.length && continuesInsert(statements[end]!.text, start)) {
      end++;
    }
    this.#end = Math.max(end, at + 1);
    this.#isMerged = end - at > MERGED_MIN && this.#insert(table!, start, statements.slice(at, end - 1));
  }

  /** @returns false if nothing was inserted; after an error, the separate statements then show which one fails */
  #insert(table: string, start: string, statements: readonly StatementText[]): boolean {
    const db = this.#db;
    if (db.checksForeignKeys || db.file.all(OBSTACLES, [table]).length > 0) return false;
    try {
      db.run({ sql: start + statements.map(({ text }) => text.slice(start.length)).join(",") });
      return true;
    } catch (error) {
      if (db.file.session.isDead) throw error;
      return false;
    }
  }
}
