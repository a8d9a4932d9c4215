import type { DatabaseSync } from "node:sqlite";
import type { Control } from "../../../../core/sql_text/control.ts";
import { DroppedParents } from "../../../../core/sql_text/dropped_parents.ts";
import { type Sqlite, textQueryOf } from "../native/native_sqlite.ts";
import { messageOf } from "../../../../core/base/thrown.ts";
import type { PrivateTransactions } from "./private_transactions.ts";
import { nameAt } from "./sql_names.ts";
import { hasKeywords } from "../../../../core/sql_text/keywords.ts";

const INSERT = /^INSERT\s+(?:OR\s+IGNORE\s+)?INTO\s+(?:["`[]?main["`\]]?\s*\.\s*)?/i;
const isUpsert = hasKeywords("do", "update");
/** Finds the triggers and conflict clauses through which an insert can change existing rows. */
const SIDE_EFFECTS = `SELECT 1 FROM (SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema)
  WHERE tbl_name = ? COLLATE NOCASE AND (type = 'trigger' OR sql LIKE '%CONFLICT%REPLACE%')`;
/** With foreign keys on, these steps of a table rebuild would delete child rows, redirect references or fail. */
const REBUILDS = /^DROP\b.*\bTABLE\b|^ALTER\b.*\b(?:RENAME\s+TO|REFERENCES)\b/is;
/** The errors for a foreign key whose parent table or unique index has not been created yet. */
const MISSING_PARENT = /^no such table: (?:main|temp)\.|^foreign key mismatch/;
/**
 * After this much INSERT text, a transaction is treated as a dump, and its inserts run unchecked. Checking child
 * rows that precede their parents can take quadratic time.
 */
const CHECKED_LENGTH_MAX = 256 * 1024;

/**
 * Applies foreign keys to a script that runs in a private file. Without `PRAGMA foreign_keys`, the setting is
 * `lenient`: actions such as ON DELETE CASCADE run as on a node, but violations are only reported, because many
 * dumps assume that foreign keys are off.
 *
 * SQLite cannot switch enforcement inside a transaction. A switch commits the script's transaction early, so it
 * is avoided there when possible.
 */
export class PrivateForeignKeys {
  readonly #db: DatabaseSync;
  readonly #transactions: PrivateTransactions;
  #hasIgnoredSwitch = false;
  #setting: "on" | "off" | "lenient" = "lenient";
  /** Turning foreign keys on inside a transaction would then run cascades that SQLite does not run. */
  #isOffOutside = false;
  #isEnforced = false;
  #hasReferences = false;
  #needsCheck = false;
  #insertedLength = 0;
  /** The results of `SIDE_EFFECTS` by table, since the last schema change. */
  readonly #sideEffects = new Map<string, boolean>();
  /** The whole script counts as one transaction, because the file is discarded after a failure. */
  readonly #drops: DroppedParents;

  constructor(db: DatabaseSync, transactions: PrivateTransactions) {
    this.#db = db;
    this.#transactions = transactions;
    this.#drops = new DroppedParents(textQueryOf(db as unknown as Sqlite));
  }

  get areOn(): boolean {
    return this.#setting !== "off";
  }

  /** Whether `set` would reverse the script's own setting inside a transaction, which SQLite does not do. */
  #isLateSwitch(to: "on" | "off" | undefined): boolean {
    return to !== undefined && this.#transactions.isExplicit && this.#setting !== "lenient" &&
      this.#setting !== to;
  }

  /** Applies `PRAGMA foreign_keys`. SQLite ignores it in a transaction, so it must not make a script fail there. */
  set(to: "on" | "off"): void {
    if (!this.#transactions.isExplicit) this.#isOffOutside = to === "off";
    if (this.#isOffOutside && this.#isLateSwitch(to)) {
      this.#hasIgnoredSwitch = true;
      return;
    }
    const isLenient = to === "on" && this.#setting !== "on" && this.#transactions.isExplicit;
    this.#setting = isLenient ? "lenient" : to;
  }

  /** Runs BEGIN, COMMIT, ROLLBACK or a savepoint statement. */
  control(control: Control, sql: string): void {
    const transactions = this.#transactions;
    if (!transactions.isExplicit) {
      this.#insertedLength = 0;
      this.#enforce(this.areOn);
    }
    transactions.control(control, sql);
    this.#drops.noteControl(sql);
  }

  /** @throws NodeError if the script has dropped a table that rows still refer to */
  finish(): void {
    this.#drops.beforeCommit();
  }

  /** Calls `run`, which runs the write `sql`, in a transaction with the enforcement that the write needs. */
  write(sql: string, keyword: string, run: () => void): void {
    const isRebuild = this.#drops.beforeWrite(sql, this.#setting === "on");
    this.#write(sql, keyword, isRebuild, run);
    this.#drops.afterWrite(
      sql,
      () => ({ changes: Number(this.#db.prepare("SELECT changes() AS n").get()!.n) }),
    );
  }

  #write(sql: string, keyword: string, isRebuild: boolean, run: () => void): void {
    const changesSchema = keyword === "CREATE" || keyword === "ALTER" || keyword === "DROP";
    if (changesSchema) {
      this.#hasReferences ||= /\bREFERENCES\b/i.test(sql);
      this.#sideEffects.clear();
    }
    if (this.#setting !== "lenient") this.#enforce(this.areOn && !isRebuild);
    else if (this.#hasReferences) {
      this.#needsCheck = true;
      this.#enforce(changesSchema ? this.#isEnforced && !REBUILDS.test(sql) : this.#shouldEnforce(sql));
      if (this.#isEnforced && this.#runIgnoringViolations(run)) return;
      this.#enforce(false);
    }
    this.#transactions.beginWrite();
    run();
  }

  #shouldEnforce(sql: string): boolean {
    const table = nameAt(sql, INSERT.exec(sql)?.[0].length);
    if (table === undefined || isUpsert(sql)) return true;
    if (!this.#sideEffects.has(table)) {
      this.#sideEffects.set(table, this.#db.prepare(SIDE_EFFECTS).get(table) !== undefined);
    }
    if (this.#sideEffects.get(table)) return true;
    // A plain insert causes no action, so it works with either setting.
    this.#insertedLength += sql.length;
    return this.#isEnforced && this.#insertedLength <= CHECKED_LENGTH_MAX;
  }

  /** @returns false if the statement does not compile while foreign keys are enforced */
  #runIgnoringViolations(run: () => void): boolean {
    this.#transactions.beginWrite();
    this.#db.exec("PRAGMA defer_foreign_keys = ON");
    try {
      run();
      return true;
    } catch (error) {
      if (MISSING_PARENT.test(messageOf(error))) return false;
      throw error;
    } finally {
      // This resets SQLite's count of deferred violations.
      this.#db.exec("PRAGMA defer_foreign_keys = OFF");
    }
  }

  #enforce(on: boolean): void {
    if (on === this.#isEnforced) return;
    using _suspended = this.#transactions.suspend();
    this.#db.exec(`PRAGMA foreign_keys = ${on}`);
    this.#isEnforced = on;
    this.#insertedLength = 0;
  }

  warnings(): string[] {
    const ignored = "PRAGMA foreign_keys was ignored inside a transaction, as in SQLite; run it before BEGIN";
    return [...this.#hasIgnoredSwitch ? [ignored] : [], ...this.#violations()];
  }

  /** Describes the violations in the finished database, unless the script chose its own setting. */
  #violations(): string[] {
    if (!this.#needsCheck) return [];
    const tables = this.#db.prepare("SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0")
      .all();
    return tables.flatMap(({ name }) => {
      const check = "SELECT parent, count(*) AS count FROM pragma_foreign_key_check(?) GROUP BY parent";
      try {
        return this.#db.prepare(check).all(name!).map(({ parent, count }) =>
          `${name} has ${
            count === 1 ? "1 row that violates" : `${count} rows that violate`
          } its foreign key to ${parent}; ` +
          "list the violations with PRAGMA foreign_key_check"
        );
      } catch (error) {
        return `the foreign keys of ${name} could not be checked: ${messageOf(error)}`;
      }
    });
  }
}
