import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import {
  actionOf,
  childOf,
  columnsOf,
  descendantsOf,
  findReferringTable,
  isOrphan,
  isResolved,
  keyText,
  type Reference,
  referencesTo,
  type TextQuery,
} from "../../sql_text/table_references.ts";

const FOREIGN_KEY_FAILED = 787;

/** The lost rows of one foreign key. */
interface Loss {
  readonly reference: Reference;
  /** The condition for those rows, and its parameter. */
  readonly where: string;
  readonly oldKeys: string;
}

/**
 * The referenced tables that a transaction has dropped with foreign keys off, in order to rebuild them. At its end,
 * the rows that newly lack a parent get their ON DELETE action or error. A node's writer and `load` share this class.
 */
export class RebuiltParents {
  readonly #query: TextQuery;
  /** For each table, a JSON array of the keys that already had no parent when it was dropped. */
  readonly #oldKeys = new Map<string, string>();
  #allowsActions = true;

  constructor(query: TextQuery) {
    this.#query = query;
  }

  get isEmpty(): boolean {
    return this.#oldKeys.size === 0;
  }

  /**
   * Call this just before the DROP TABLE of a rebuild.
   * @returns false if no other table's row refers to the table, so that it can be dropped as usual
   * @throws NodeError
   */
  add(table: string): boolean {
    if (findReferringTable(this.#query, table) === undefined) return false;
    if (this.#oldKeys.has(table)) return true;
    const countMax = LIMITS.foreignKeyViolationsMax;
    const keys = referencesTo(this.#query, table).flatMap((reference) =>
      this.#query(
        `SELECT DISTINCT ${keyText(reference)} FROM ${childOf(reference)}
          WHERE ${isOrphan(reference)} LIMIT ${countMax + 1}`,
        [],
      ).flat()
    );
    if (keys.length > countMax) throw tooManyOrphans(table);
    this.#oldKeys.set(table, JSON.stringify(keys));
    return true;
  }

  /**
   * Call this before a late cascade. SQLite counts the deletion of a row without a parent as a resolved violation, which
   * can cancel a real one. `finish` therefore checks the tables whose rows could have prevented the cascade.
   */
  beforeCascade({ child, onDelete }: Reference): void {
    if (onDelete !== "CASCADE") return;
    for (const table of [foldCase(child), ...descendantsOf(this.#query, foldCase(child))]) {
      const references = referencesTo(this.#query, table);
      if (references.some((reference) => actionOf(this.#query, reference) === undefined)) this.add(table);
    }
  }

  /** Returns a JSON array of the `keyText` of the rows that already lacked a parent when the table was added. */
  oldKeysOf(table: string): string {
    return this.#oldKeys.get(table) ?? "[]";
  }

  /** SQLite updates the references to a renamed table. The old name stays, because a rollback can restore it. */
  noteRename(from: string, to: string): void {
    const keys = this.#oldKeys.get(from);
    if (keys !== undefined && !this.#oldKeys.has(to)) this.#oldKeys.set(to, keys);
  }

  /** Call this if rows change while the client has asked for foreign keys to be off. Lost rows then fail instead. */
  forbidActions(): void {
    if (!this.isEmpty) this.#allowsActions = false;
  }

  /**
   * Applies the actions. On failure, the caller must undo them, and may call this method again later.
   * @param run runs a write with foreign keys on
   * @throws NodeError
   */
  finish(run: (sql: string, parameters: readonly string[], parent: string) => void): void {
    const losses = this.#losses();
    const unresolved = losses.find(({ reference }) => !isResolved(reference));
    if (unresolved !== undefined) throw this.#missingParent(unresolved);
    for (const loss of this.#allowsActions ? losses : []) {
      this.beforeCascade(loss.reference);
      const action = actionOf(this.#query, loss.reference);
      if (action !== undefined) run(`${action} WHERE ${loss.where}`, [loss.oldKeys], loss.reference.parent);
    }
    // An action may have removed the rows of another foreign key, so errors come last.
    const [remaining] = losses.length > 0 ? this.#losses() : [];
    if (remaining !== undefined) {
      const { parent } = remaining.reference;
      throw this.#failure(
        remaining,
        `rows that the new ${parent} lacks; copy those rows too, or delete them first`,
      );
    }
    this.#oldKeys.clear();
    this.#allowsActions = true;
  }

  /** Whether `finish` would change rows or fail. */
  hasLosses(): boolean {
    return this.#losses().length > 0;
  }

  #losses(): Loss[] {
    return [...this.#oldKeys].flatMap(([table, oldKeys]) =>
      referencesTo(this.#query, table).map((reference): Loss => {
        const where = `${isOrphan(reference)} AND ${
          keyText(reference)
        } NOT IN (SELECT value FROM json_each(?))`;
        return { reference, where, oldKeys };
      })
    ).filter((loss) => this.#count(loss) > 0);
  }

  #count({ reference, where, oldKeys }: Loss): number {
    const sql = `SELECT CAST(count(*) AS TEXT) FROM ${childOf(reference)} WHERE ${where}`;
    return Number(this.#query(sql, [oldKeys])[0]![0]);
  }

  #missingParent(loss: Loss): NodeError {
    const { parent } = loss.reference;
    return this.#failure(
      loss,
      columnsOf(this.#query, parent).length > 0
        ? `a key that the new ${parent} lacks; keep the referenced columns, or rebuild both tables`
        : "it, but it was copied, dropped and not replaced. In one transaction, create the new table, copy the rows, " +
          `drop the old table and then rename the new one. To drop ${parent} permanently, delete its rows first`,
    );
  }

  #failure(loss: Loss, rest: string): NodeError {
    const { parent, child } = loss.reference;
    const count = this.#count(loss);
    const rows = count === 1 ? `1 row of ${child} refers` : `${count} rows of ${child} refer`;
    const message = `Cannot rebuild the table ${parent}: FOREIGN KEY constraint failed: ${rows} to ${rest}`;
    return new NodeError("constraint_failed", message, { sqlite_code: FOREIGN_KEY_FAILED });
  }
}

function tooManyOrphans(table: string): NodeError {
  const limit = { name: "foreign_key_violations", value: LIMITS.foreignKeyViolationsMax };
  return new NodeError(
    "constraint_failed",
    `Cannot rebuild the table ${table}: more than ${limit.value} values refer to rows that it lacks; ` +
      "repair them first (PRAGMA foreign_key_check lists them)",
    { limit, sqlite_code: FOREIGN_KEY_FAILED },
  );
}
