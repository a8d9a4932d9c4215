import { DatabaseSync } from "node:sqlite";
import { messageOf } from "../../core/base/thrown.ts";
import { outputIn } from "./script.ts";
import { LIST_TABLES, ROWS, SCHEMA, stateQuery } from "./tables.ts";

/** A statement, and the state of SQLite's connection just before it. */
export interface Step {
  readonly sql: string;
  readonly isInTransaction: boolean;
  /** Whether an error rolled a transaction back, and the script has not ended it or begun another. */
  readonly isAborted: boolean;
  /** Whether foreign keys are off, or were turned off earlier in the transaction. */
  readonly hasKeysOff: boolean;
  /** Whether the statement drops a referenced table with foreign keys on, or that table has not been replaced yet. */
  readonly isRebuilding: boolean;
  readonly temporaryNames: readonly string[];
  /** The temporary names that have outlived the transaction that created them. */
  readonly outlivedNames: readonly string[];
}

export interface StatementResult {
  readonly output: readonly string[];
  readonly error?: string | undefined;
}

/** Thrown if SQLite cannot reproduce a documented difference, so that the expected result is unknown. */
export class NoReference extends Error {}

/** Runs statements in native SQLite. It uses none of walraft's SQL parsing. */
export class Reference implements Disposable {
  readonly #db = new DatabaseSync(":memory:");
  #temporaryNames: string[] = [];
  #outlivedNames: string[] = [];
  #hasKeysOff = false;
  #isAborted = false;
  /** Whether part of the open transaction was committed in order to switch foreign keys. */
  #isSplit = false;
  #isParentMissing = false;

  /** @param switchesKeys whether `PRAGMA foreign_keys` takes effect inside a transaction */
  constructor(readonly switchesKeys: boolean) {
    this.#db.exec([...SCHEMA, ...ROWS].join(";"));
  }

  step(sql: string): Step {
    return {
      sql,
      isInTransaction: this.#db.isTransaction,
      isAborted: this.#isAborted,
      hasKeysOff: this.#hasKeysOff,
      isRebuilding: this.#isParentMissing || this.#dropsParent(sql),
      temporaryNames: this.#temporaryNames,
      outlivedNames: this.#outlivedNames,
    };
  }

  run(sql: string): StatementResult {
    if (this.#isSplit && /ROLLBACK|RELEASE/.test(sql)) throw new NoReference();
    const wasInTransaction = this.#db.isTransaction;
    const keysBefore = sql.startsWith("PRAGMA") ? this.#values("PRAGMA foreign_keys")[0] : undefined;
    try {
      if (this.#dropsParent(sql)) return this.#dropParent();
      const output = outputIn(this.#values(sql).join());
      this.#followRebuild(sql);
      if (this.#db.isTransaction && sql.startsWith("PRAGMA foreign_keys")) this.#switchKeys(sql);
      return { output };
    } catch (error) {
      if (error instanceof NoReference) throw error;
      // SQLite applies a PRAGMA while parsing, before it finds a syntax error. A failed statement must do nothing.
      if (keysBefore !== undefined) this.#db.exec(`PRAGMA foreign_keys = ${keysBefore}`);
      this.#isAborted ||= wasInTransaction && !this.#db.isTransaction;
      return { output: [], error: messageOf(error) };
    } finally {
      const isOpen = this.#db.isTransaction;
      this.#isSplit &&= isOpen;
      if (isOpen || /^ROLLBACK;?$/.test(sql)) this.#isAborted = false;
      this.#hasKeysOff = (this.#hasKeysOff && isOpen) || this.#values("PRAGMA foreign_keys")[0] === "0";
      if (this.#temporaryNames.length > 0 || /TEMP|ROLLBACK/i.test(sql)) {
        this.#temporaryNames = this.#values("SELECT name FROM temp.sqlite_schema");
        this.#outlivedNames = this.#temporaryNames.filter((name) =>
          !isOpen || this.#outlivedNames.includes(name)
        );
      }
    }
  }

  /** Rolls back any open transaction, as closing the connection would, and returns all rows. */
  finish(): string {
    if (this.#isSplit) throw new NoReference();
    if (this.#db.isTransaction) this.#db.exec("ROLLBACK");
    return this.#values(stateQuery(this.#values(LIST_TABLES)))[0]!;
  }

  [Symbol.dispose](): void {
    this.#db.close();
  }

  #dropsParent(sql: string): boolean {
    return /^DROP TABLE p;?$/.test(sql) && this.#values("PRAGMA foreign_keys")[0] === "1" &&
      this.#values("SELECT 1 FROM sqlite_schema WHERE name = 'p'").length > 0 &&
      this.#values("SELECT 1 FROM c WHERE v IS NOT NULL").length > 0;
  }

  /** DROP TABLE never changes another table (foreign-keys.md). */
  #dropParent(): StatementResult {
    const isOpen = this.#db.isTransaction;
    if (isOpen && this.#values("PRAGMA defer_foreign_keys")[0] === "1") throw new NoReference();
    const drop = "PRAGMA foreign_keys = OFF; DROP TABLE p; PRAGMA foreign_keys = ON";
    this.#db.exec(isOpen ? `COMMIT; ${drop}; BEGIN` : drop);
    this.#isSplit = isOpen;
    this.#isParentMissing = true;
    return { output: [] };
  }

  #followRebuild(sql: string): void {
    if (sql.startsWith("ALTER TABLE rebuilt RENAME TO p")) this.#isParentMissing = false;
  }

  /** SQLite ignores this PRAGMA in a transaction, but walraft may apply it; see `documented.ts`. */
  #switchKeys(sql: string): void {
    this.#hasKeysOff ||= !/ON|1|true/.test(sql);
    if (!this.switchesKeys) return;
    if (this.#values("PRAGMA defer_foreign_keys")[0] === "1") throw new NoReference();
    this.#db.exec(`COMMIT; ${sql}; BEGIN`);
    this.#isSplit = true;
  }

  #values(sql: string): string[] {
    return this.#db.prepare(sql).all().map((row) => String(Object.values(row)[0]));
  }
}
