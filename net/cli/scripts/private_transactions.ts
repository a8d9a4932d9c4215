import type { DatabaseSync } from "node:sqlite";
import { foldCase, nameOf, tokensOf } from "../../../core/sql_text/sql_tokens.ts";

export const TRANSACTION_CONTROL: ReadonlySet<string> = new Set([
  "BEGIN",
  "COMMIT",
  "END",
  "ROLLBACK",
  "SAVEPOINT",
  "RELEASE",
]);

/** A transaction or savepoint that the script has opened. */
interface Level {
  readonly sql: string;
  readonly savepoint: string | undefined;
  hasChanges: boolean;
  isCommitted?: boolean;
}

/** A ROLLBACK failed because its changes were committed early. The script must be rerun without them. */
export class CommittedEarly extends Error {}

/** Returns the savepoint that a statement with a keyword in `TRANSACTION_CONTROL` names, if any. */
export function savepointOf(sql: string, keyword: string): string | undefined {
  const words = [...tokensOf(sql)].map((token) => foldCase(nameOf(token)));
  return keyword === "SAVEPOINT" || keyword === "RELEASE" || words.includes("to") ? words.at(-1) : undefined;
}

/**
 * The transactions of a script that runs in a private file. The file is discarded after any failure, so a
 * transaction can be committed early, unless the script later rolls it back.
 */
export class PrivateTransactions {
  readonly #db: DatabaseSync;
  readonly #levels: Level[] = [];

  constructor(db: DatabaseSync) {
    this.#db = db;
  }

  /** Whether the script has opened a transaction of its own. */
  get isExplicit(): boolean {
    return this.#levels.length > 0;
  }

  /** Call this before a write. Grouping autocommit statements makes a script of inserts four times faster. */
  beginWrite(): void {
    if (!this.#db.isTransaction) this.#db.exec("BEGIN");
    for (const level of this.#levels) level.hasChanges = true;
  }

  /** Commits the grouped statements. */
  endGroup(): void {
    if (!this.isExplicit && this.#db.isTransaction) this.#db.exec("COMMIT");
  }

  /** Runs a statement whose keyword is in `TRANSACTION_CONTROL`. */
  control(sql: string, keyword: string): void {
    this.endGroup();
    this.#db.exec(sql);
    const savepoint = savepointOf(sql, keyword);
    const isNamed = savepoint !== undefined;
    if (keyword === "BEGIN" || keyword === "SAVEPOINT") {
      this.#levels.push({ sql, savepoint, hasChanges: false });
      return;
    }
    const at = isNamed ? this.#levels.findLastIndex((level) => level.savepoint === savepoint) : 0;
    if (keyword === "ROLLBACK" && this.#levels[at]?.isCommitted) {
      throw new CommittedEarly("ROLLBACK cannot undo changes that were committed early");
    }
    this.#levels.length = keyword === "ROLLBACK" && isNamed ? at + 1 : at;
  }

  /** Commits all changes. Disposing the result reopens the script's transaction and savepoints. */
  suspend(): Disposable {
    if (this.#db.isTransaction) this.#db.exec("COMMIT");
    for (const level of this.#levels) level.isCommitted = level.hasChanges;
    return { [Symbol.dispose]: () => this.#levels.forEach(({ sql }) => this.#db.exec(sql)) };
  }
}
