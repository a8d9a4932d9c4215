import { NodeError } from "../../../../core/base/errors.ts";
import { foreignKeysSwitch } from "../../../../core/sql_text/foreign_keys_switch.ts";
import { keywordOf } from "../../../../core/sql_text/statements.ts";
import { sql } from "../../values/sql_tag.ts";
import type { LocalSqlite, LocalStatement } from "./sqlite.ts";

const FOREIGN_KEY_FAILED = 787;

/**
 * Applies `PRAGMA foreign_keys` in a batch. Unlike a node, `node:sqlite` cannot switch inside a transaction. If any
 * statement needs foreign keys off, they are off throughout, and the other statements must add no violations.
 */
export class LocalForeignKeys {
  readonly #sqlite: LocalSqlite;
  /** Each statement's setting. It is undefined for the PRAGMA itself. */
  readonly #settings: readonly (string | undefined)[];
  readonly #areOff: boolean;
  /** The number of violations in each table before the batch, if the batch must not add any. */
  readonly #before: ReadonlyMap<string, number> | undefined;
  #violations = 0;

  /** Call this before the batch's transaction begins. */
  constructor(
    sqlite: LocalSqlite,
    statements: readonly LocalStatement[],
    option: "on" | "off" | "unchecked",
  ) {
    this.#sqlite = sqlite;
    let setting = option === "on" ? "on" : "off";
    this.#settings = statements.map(({ sql }) => {
      const to = foreignKeysSwitch(sql);
      setting = to ?? setting;
      return to === undefined ? setting : undefined;
    });
    this.#areOff = this.#settings.includes("off");
    if (this.#areOff) sqlite.exec("PRAGMA foreign_keys = OFF");
    this.#before = this.#areOff && option !== "unchecked" ? this.#violationsByTable() : undefined;
  }

  /** Runs the statement at `index`. Consecutive statements are checked together, because keys can be deferred. */
  async run<Result>(index: number, execute: () => Promise<Result>): Promise<Result> {
    if (!this.#areOff || this.#settings[index] !== "on") return await execute();
    if (this.#settings[index - 1] !== "on") this.#violations = this.#countViolations();
    const result = await execute();
    if (this.#settings[index + 1] === "on" || this.#countViolations() <= this.#violations) return result;
    throw new NodeError(
      "constraint_failed",
      "FOREIGN KEY constraint failed: a local database runs no foreign key actions in a batch that turns foreign " +
        "keys off; move the statements that need them to a separate batch or migration",
    );
  }

  /** Call this after the last statement. As on a node, tables that the batch has created are not checked. */
  requireNoNewOrphans(): void {
    if (this.#before === undefined) return;
    for (const [table, count] of this.#violationsByTable()) {
      if (count <= (this.#before.get(table) ?? Infinity)) continue;
      throw new NodeError(
        "constraint_failed",
        `Cannot commit the batch: FOREIGN KEY constraint failed: rows of ${table} refer to rows that were deleted or ` +
          'never existed; keep the referenced rows, update the references, or skip this check with foreign_keys "unchecked"',
        { sqlite_code: FOREIGN_KEY_FAILED },
      );
    }
  }

  /** Call this after the batch's transaction ends. */
  end(): void {
    if (this.#areOff) this.#sqlite.exec("PRAGMA foreign_keys = ON");
  }

  #countViolations(): number {
    return [...this.#violationsByTable().values()].reduce((sum, count) => sum + count, 0);
  }

  #violationsByTable(): Map<string, number> {
    const { rows } = this.#sqlite.run({ sql: "SELECT name FROM sqlite_schema WHERE type = 'table'" });
    return new Map(rows.map((params) => [String(params[0]), this.#violationsOf(params)]));
  }

  #violationsOf(params: readonly unknown[]): number {
    try {
      return this.#sqlite.run({ sql: "SELECT 1 FROM pragma_foreign_key_check(?)", params }).rows.length;
    } catch (error) {
      // The batch may be about to repair this table's foreign key.
      if (/foreign key mismatch/.test(String(error))) return 0;
      throw error;
    }
  }
}

/** Whether a statement may run foreign key actions. CREATE and ALTER only declare them. */
export function mayCascade(text: string): boolean {
  return !/^(?:CREATE|ALTER|SELECT)$/.test(keywordOf(text)) &&
    /\b(?:DELETE|UPDATE|REPLACE|DROP)\b/i.test(text);
}

/** An interactive transaction cannot turn foreign keys off, so a table rebuild would delete these rows. */
export function requireNoChildRows(sqlite: LocalSqlite): void {
  const children =
    "SELECT DISTINCT name FROM sqlite_schema, pragma_foreign_key_list(name) WHERE type = 'table'";
  for (const [name] of sqlite.run({ sql: children }).rows) {
    if (sqlite.run(sql`SELECT 1 FROM ${sql.identifier(String(name))} LIMIT 1`).rows.length === 0) continue;
    throw new NodeError(
      "sql_error",
      `Cannot turn foreign keys off in a local transaction while table ${name} has rows; ` +
        "migrate before inserting rows, or use a node",
    );
  }
}
