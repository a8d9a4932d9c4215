import type { DatabaseSync } from "node:sqlite";
import type { Control } from "../../../../core/sql_text/control.ts";
import { SavepointStack } from "../../../../core/sql_text/savepoint_stack.ts";

/** A transaction or savepoint that the script has opened. */
interface Level {
  readonly sql: string;
  hasChanges: boolean;
  isCommitted?: boolean;
}

/** A ROLLBACK failed because its changes were committed early. The script must be rerun without them. */
export class CommittedEarly extends Error {}

/**
 * The transactions of a script that runs in a private file. The file is discarded after any failure, so a
 * transaction can be committed early, unless the script later rolls it back.
 */
export class PrivateTransactions {
  readonly #db: DatabaseSync;
  readonly #levels = new SavepointStack<Level>();

  constructor(db: DatabaseSync) {
    this.#db = db;
  }

  /** Whether the script has opened a transaction of its own. */
  get isExplicit(): boolean {
    return this.#levels.isOpen;
  }

  /** Call this before a write. Grouping autocommit statements makes a script of inserts four times faster. */
  beginWrite(): void {
    if (!this.#db.isTransaction) this.#db.exec("BEGIN");
    for (const level of this.#levels.values) level.hasChanges = true;
  }

  /** Commits the grouped statements. */
  endGroup(): void {
    if (!this.isExplicit && this.#db.isTransaction) this.#db.exec("COMMIT");
  }

  control(control: Control, text: string): void {
    // SQLite lacks forms such as COMMIT WORK. It rejects a read-only transaction, which is not enforced here.
    const isPlain = control.kind === "savepoint" || control.kind === "begin_read_only";
    const sql = isPlain ? text : control.kind.replace("_", " ");
    this.endGroup();
    this.#db.exec(sql);
    const undone = this.#levels.note(control, { sql, hasChanges: false });
    if (undone?.isCommitted) {
      throw new CommittedEarly("ROLLBACK cannot undo changes that were committed early");
    }
  }

  /** Commits all changes. Disposing the result reopens the script's transaction and savepoints. */
  suspend(): Disposable {
    if (this.#db.isTransaction) this.#db.exec("COMMIT");
    for (const level of this.#levels.values) level.isCommitted = level.hasChanges;
    return { [Symbol.dispose]: () => this.#levels.values.forEach(({ sql }) => this.#db.exec(sql)) };
  }
}
