import { assertDefined } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { type EngineStatement, ResultCode, SqliteError } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import { quoteName } from "../../sql_text/quote_name.ts";

const FOREIGN_KEY_FAILED = 787;
const MISMATCH = "foreign key mismatch";

/**
 * Selects the tables to check, given a JSON list of table names. An ordinary table with foreign keys is
 * selected if it is in the list or references a listed table.
 */
const CONCERNED = `SELECT name FROM sqlite_schema AS s
  WHERE type = 'table' AND sql LIKE 'CREATE TABLE%REFERENCES%' AND (
    name COLLATE NOCASE IN (SELECT value FROM json_each(?1)) OR EXISTS (
      SELECT 1 FROM pragma_foreign_key_list(s.name, 'main')
      WHERE "table" COLLATE NOCASE IN (SELECT value FROM json_each(?1))))`;

/** Excludes virtual tables, which all have root page 0 and cannot have foreign keys. */
const WITH_ROOT = "SELECT name, rootpage FROM sqlite_schema WHERE type = 'table' AND rootpage > 0";

const UTF8 = new TextDecoder();
const text = (row: EngineStatement, column: number): string => UTF8.decode(row.columnText(column));
/** The number of rows with dangling references, grouped by table and by foreign key values. */
type Violations = Map<string, { readonly table: string; readonly values: string; count: number }>;

const keyOf = (table: string, values: string): string => `${table.toLowerCase()}\0${values}`;

/**
 * Finds new foreign key violations after a batch has run with foreign keys off. The check covers every
 * existing table that the batch changes, and every table that references a changed table. Each table is also
 * checked before its first change, so that old violations do not fail the batch.
 */
export class ForeignKeyCheck {
  readonly #session: SqlSession;
  /**
   * The names of the tables that existed before the batch. If the batch renames such a table, the new name is
   * added.
   */
  readonly #existing: Set<string>;
  /** The existing tables that the batch has changed. */
  readonly #changed = new Set<string>();
  readonly #seen = new Set<string>();
  readonly #before: Violations = new Map();
  /**
   * The tables that the last ALTER TABLE may have renamed. They are keyed by root page, which survives a
   * rename.
   */
  #altered: ReadonlyMap<number, string> = new Map();
  /**
   * Maps a table's current name to its earlier names. Violations may have been recorded under any of those
   * names.
   */
  readonly #formerNames = new Map<string, ReadonlySet<string>>();

  /** Must be called inside the batch's transaction, before the first statement. */
  constructor(session: SqlSession) {
    this.#session = session;
    const names = "SELECT name FROM sqlite_schema WHERE type = 'table'";
    this.#existing = new Set(session.examine(names, [], (row) => text(row, 0)));
  }

  /**
   * Must be called before each statement.
   *
   * @param tables the tables that the statement changes, as named in the schema
   * @param altersTable whether the statement may rename one of them
   */
  beforeChange(tables: readonly string[], altersTable: boolean): void {
    this.#followNames();
    if (altersTable) this.#altered = new Map(this.#roots().filter(([, name]) => tables.includes(name)));
    const fresh = tables.filter((name) => this.#existing.has(name) && !this.#changed.has(name));
    if (fresh.length === 0) return;
    for (const table of this.#concerned(fresh)) {
      if (this.#seen.has(table)) continue;
      this.#seen.add(table);
      this.#find(table, this.#before);
    }
    for (const name of fresh) this.#changed.add(name);
  }

  /**
   * Must be called after the last statement.
   * @param changed the table that is being redefined. Omitted when checking a batch.
   * @throws NodeError if there are new violations
   */
  finish(changed?: string): void {
    this.#followNames();
    const after: Violations = new Map();
    for (const table of this.#concerned([...this.#changed, ...this.#seen])) this.#find(table, after);
    const counts = new Map<string, number>();
    for (const { table, values, count } of after.values()) {
      const names = [table, ...this.#formerNames.get(table) ?? []];
      const more = count -
        names.reduce((most, name) => Math.max(most, this.#before.get(keyOf(name, values))?.count ?? 0), 0);
      // The problem is in the schema, not in the rows: the referenced columns are not a primary or unique
      // key.
      if (more > 0 && changed !== undefined && values.startsWith(MISMATCH)) {
        throw new SqliteError(ResultCode.error, values, undefined);
      }
      if (more > 0) counts.set(table, (counts.get(table) ?? 0) + more);
    }
    if (counts.size === 0) return;
    const rows = [...counts].map(([table, count]) => `${table} (${count})`).join(" and ");
    const message = changed === undefined
      ? `Cannot commit the batch: FOREIGN KEY constraint failed: rows of ${rows} refer to rows that were deleted or never existed; ` +
        'keep the referenced rows, update the references, or skip this check with foreign_keys "unchecked"'
      : `Cannot change the table ${changed}: FOREIGN KEY constraint failed: rows of ${rows} would refer to rows that do not exist`;
    throw new NodeError("constraint_failed", message, { sqlite_code: FOREIGN_KEY_FAILED });
  }

  #roots(): [root: number, name: string][] {
    return this.#session.examine(WITH_ROOT, [], (row) => [Number(row.columnInteger(1)), text(row, 0)]);
  }

  /** After an ALTER TABLE, carries the recorded state of each renamed table over to its new name. */
  #followNames(): void {
    const altered = this.#altered;
    if (altered.size === 0) return;
    this.#altered = new Map();
    for (const [root, name] of this.#roots()) {
      const former = altered.get(root);
      if (former !== undefined && former !== name) this.#rename(former, name);
    }
  }

  #rename(former: string, name: string): void {
    const isExisting = this.#existing.has(former);
    // A new table is taking the name of a table that existed before the batch. Keep the state recorded under
    // that name, so that the new table's violations are compared with the old table's.
    if (!isExisting && this.#existing.has(name)) return;
    const names = [former, ...this.#formerNames.get(former) ?? [], ...this.#formerNames.get(name) ?? []];
    this.#formerNames.set(name, new Set(names));
    for (const tables of [this.#existing, this.#changed, this.#seen]) {
      if (tables.has(former)) tables.add(name);
    }
  }

  #concerned(names: readonly string[]): string[] {
    return this.#session.examine(CONCERNED, [JSON.stringify(names)], (row) => text(row, 0));
  }

  #find(table: string, found: Violations): void {
    const add = (values: string, count: number): void => {
      const key = keyOf(table, values);
      const known = found.get(key);
      if (known !== undefined) known.count += count;
      else found.set(key, { table, values, count });
      if (found.size > LIMITS.foreignKeyViolationsMax) throw tooMany();
    };
    try {
      this.#session.examine(
        `SELECT ${this.#values(table)}, count(*) FROM pragma_foreign_key_check(?1, 'main') AS v
         LEFT JOIN main.${quoteName(table)} AS t ON ${
           this.#hasRowid(table) ? "t.rowid = v.rowid" : "0"
         } GROUP BY 1`,
        [table],
        (row) => add(text(row, 0), Number(row.columnInteger(1))),
      );
    } catch (error) {
      // SQLite reports "foreign key mismatch" when the referenced columns have no index.
      if (!(error instanceof SqliteError) || error.primaryCode !== ResultCode.error) throw error;
      add(error.message, 1);
    }
  }

  /**
   * Builds a SQL expression for the foreign key values of a violating row. A violation is identified by these
   * values, because rebuilding a table changes its rowids and foreign key numbers.
   */
  #values(table: string): string {
    const columns = new Map<number, string[]>();
    this.#session.examine(
      `SELECT id, "from" FROM pragma_foreign_key_list(?1, 'main') ORDER BY id, seq`,
      [table],
      (row) => {
        const id = Number(row.columnInteger(0));
        if (!columns.has(id)) columns.set(id, []);
        assertDefined(columns.get(id), "foreign key").push(`CAST(t.${quoteName(text(row, 1))} AS TEXT)`);
      },
    );
    const cases = [...columns].map(([id, values]) => `WHEN ${id} THEN ${values.join(" || ',' || ")}`);
    return cases.length === 0 ? "''" : `CASE v.fkid ${cases.join(" ")} END`;
  }

  #hasRowid(table: string): boolean {
    const [hasNone] = this.#session.examine(
      "SELECT wr FROM pragma_table_list WHERE schema = 'main' AND name = ?1",
      [table],
      (row) => row.columnInteger(0) === 1,
    );
    return hasNone !== true;
  }
}

function tooMany(): NodeError {
  const limit = { name: "foreign_key_violations", value: LIMITS.foreignKeyViolationsMax };
  return new NodeError(
    "constraint_failed",
    `Cannot check the batch's foreign keys: more than ${limit.value} values refer to missing rows; ` +
      'repair them first (PRAGMA foreign_key_check lists them), or send the batch with foreign_keys "unchecked"',
    { limit, sqlite_code: FOREIGN_KEY_FAILED },
  );
}
