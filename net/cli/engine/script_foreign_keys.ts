import { SqliteError } from "../../../core/sql/engine.ts";
import { finishing, type SqlSession } from "../../../core/sql/sql_session.ts";
import { textQueryIn } from "../../../core/sql/text_query.ts";
import type { ForeignKeys } from "../../../core/sql/writer/foreign_keys.ts";
import { hasKeywords } from "../../../core/sql_text/keywords.ts";
import { nameAt } from "../load/scripts/sql_names.ts";

const INSERT = /^INSERT\s+(?:OR\s+IGNORE\s+)?INTO\s+(?:["`[]?main["`\]]?\s*\.\s*)?/i;
const isUpsert = hasKeywords("do", "update");
/** Finds the triggers and conflict clauses through which an insert can change existing rows. */
const SIDE_EFFECTS = `SELECT 1 FROM (SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema)
  WHERE tbl_name = ? COLLATE NOCASE AND (type = 'trigger' OR sql LIKE '%CONFLICT%REPLACE%')`;
/** The errors for a foreign key whose parent table or unique index has not been created yet. */
const MISSING_PARENT = /^no such table: (?:main|temp)\.|^foreign key mismatch/;

/**
 * Applies foreign keys to a script that builds a new database. Without `PRAGMA foreign_keys`, the setting is
 * `lenient`: actions such as ON DELETE CASCADE run as on a node, but violations are only reported, because many
 * dumps assume that foreign keys are off.
 */
export class ScriptForeignKeys {
  readonly #session: SqlSession;
  readonly #keys: ForeignKeys;
  #hasIgnoredSwitch = false;
  #setting: "on" | "off" | "lenient" = "lenient";
  /** Turning foreign keys on inside a transaction would then run cascades that SQLite does not run. */
  #isOffOutside = false;
  #hasReferences = false;
  #needsCheck = false;
  /** The results of `SIDE_EFFECTS` by table, since the last schema change. */
  readonly #sideEffects = new Map<string, boolean>();

  constructor(session: SqlSession, keys: ForeignKeys) {
    this.#session = session;
    this.#keys = keys;
  }

  /** Whether a violation makes its statement fail. */
  get areStrict(): boolean {
    return this.#setting === "on";
  }

  /** Applies `PRAGMA foreign_keys`. SQLite ignores it in a transaction, so it must not make a script fail there. */
  set(to: "on" | "off", isInTransaction: boolean): void {
    if (!isInTransaction) this.#isOffOutside = to === "off";
    const turnsOnLate = isInTransaction && to === "on" && this.#setting !== "on";
    if (turnsOnLate && this.#isOffOutside) this.#hasIgnoredSwitch = true;
    else this.#setting = turnsOnLate ? "lenient" : to;
  }

  /** Turns foreign keys on, unless the script turned them off. */
  apply(): void {
    this.#keys.enforce(this.#setting !== "off");
  }

  forgetSchema(): void {
    this.#sideEffects.clear();
  }

  /** Runs a procedure or ALTER COLUMN, which check their own changes, and may add foreign keys and triggers. */
  strictly(run: () => void): void {
    this.#hasReferences = true;
    this.forgetSchema();
    this.apply();
    run();
  }

  /** Calls `run`, which runs `sql`, with the enforcement that the statement needs. A transaction must be open. */
  leniently(sql: string, keyword: string, run: () => void): void {
    const changesSchema = keyword === "CREATE" || keyword === "ALTER" || keyword === "DROP";
    if (changesSchema) {
      this.#hasReferences ||= /\bREFERENCES\b/i.test(sql);
      this.forgetSchema();
    }
    if (this.#setting === "lenient" && this.#hasReferences) {
      this.#needsCheck = true;
      if (!changesSchema && this.#mayCauseActions(sql) && this.#runIgnoringViolations(run)) return;
    }
    this.#keys.enforce(this.areStrict);
    run();
  }

  /** A plain insert runs unchecked, because checking child rows that precede their parents can take quadratic time. */
  #mayCauseActions(sql: string): boolean {
    const table = nameAt(sql, INSERT.exec(sql)?.[0].length);
    if (table === undefined || isUpsert(sql)) return true;
    return this.#sideEffects.getOrInsertComputed(
      table,
      () => textQueryIn(this.#session)(SIDE_EFFECTS, [table]).length > 0,
    );
  }

  /** @returns false if the statement does not compile while foreign keys are enforced */
  #runIgnoringViolations(run: () => void): boolean {
    this.#keys.enforce(true);
    this.#session.internal("PRAGMA defer_foreign_keys = ON");
    try {
      // Turning the setting off resets SQLite's count of deferred violations.
      finishing(run, () => this.#session.internal("PRAGMA defer_foreign_keys = OFF"));
      return true;
    } catch (error) {
      if (error instanceof SqliteError && MISSING_PARENT.test(error.message)) return false;
      throw error;
    }
  }

  warnings(): string[] {
    const ignored = "PRAGMA foreign_keys was ignored inside a transaction, as in SQLite; run it before BEGIN";
    return [...this.#hasIgnoredSwitch ? [ignored] : [], ...this.#violations()];
  }

  /** Describes the violations in the finished database, unless the script chose its own setting. */
  #violations(): string[] {
    if (!this.#needsCheck) return [];
    const query = textQueryIn(this.#session);
    const tables = query("SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0", []).flat();
    return tables.flatMap((name) => {
      const check = "SELECT parent, count(*) FROM pragma_foreign_key_check(?) GROUP BY parent";
      try {
        return query(check, [name]).map(([parent, count]) =>
          `${name} has ${
            count === "1" ? "1 row that violates" : `${count} rows that violate`
          } its foreign key to ${parent}; ` +
          "list the violations with PRAGMA foreign_key_check"
        );
      } catch (error) {
        if (!(error instanceof SqliteError)) throw error;
        return `the foreign keys of ${name} could not be checked: ${error.message}`;
      }
    });
  }
}
