import { mustHave } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { type EngineStatement, ResultCode, SqliteError } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";

const FOREIGN_KEY_FAILED = 787;
const MISMATCH = "foreign key mismatch";

/** Ordinary tables of the list, and those that refer to a table of the list. Both parameters are lists in JSON. */
const CONCERNED = `SELECT name FROM sqlite_schema AS s
  WHERE type = 'table' AND sql LIKE 'CREATE TABLE%REFERENCES%' AND (
    name COLLATE NOCASE IN (SELECT value FROM json_each(?1)) OR EXISTS (
      SELECT 1 FROM pragma_foreign_key_list(s.name)
      WHERE "table" COLLATE NOCASE IN (SELECT value FROM json_each(?1))))`;

/** Virtual tables, which share the root page 0, have no foreign keys. */
const WITH_ROOT = "SELECT name, rootpage FROM sqlite_schema WHERE type = 'table' AND rootpage > 0";

const UTF8 = new TextDecoder();
const text = (row: EngineStatement, column: number): string => UTF8.decode(row.columnText(column));
const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`;

/** Rows that refer to missing ones, by their table and the values they refer with. */
type Violations = Map<string, { readonly table: string; readonly values: string; count: number }>;

const keyOf = (table: string, values: string): string => `${table.toLowerCase()}\0${values}`;

/**
 * Stands in for foreign keys while a batch runs without them: finds the rows that it leaves without those they refer to. It looks
 * at the tables that were there before and are changed, and at those that refer to them. Each is looked at before its first
 * change as well, because what was wrong already refuses nothing.
 */
export class ForeignKeyCheck {
  readonly #session: SqlSession;
  /** Tables before the batch, also by the names that it gives them. */
  readonly #existing: Set<string>;
  /** Those of them that have been changed. */
  readonly #changed = new Set<string>();
  readonly #seen = new Set<string>();
  readonly #before: Violations = new Map();
  /** Tables of the last ALTER TABLE by root page, which a new name leaves as it is. */
  #altered: ReadonlyMap<number, string> = new Map();
  /** By the new name of a table: the names that its rows may have had when they were looked at. */
  readonly #formerNames = new Map<string, ReadonlySet<string>>();

  /** In the transaction of the batch, before its first statement. */
  constructor(session: SqlSession) {
    this.#session = session;
    const names = "SELECT name FROM sqlite_schema WHERE type = 'table'";
    this.#existing = new Set(session.examine(names, [], (row) => text(row, 0)));
  }

  /**
   * To be called before each statement.
   *
   * @param tables that it changes, by their names in the schema
   * @param altersTable it may give one of them another name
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
   * Behind the last statement.
   *
   * @param changed the table, where it is not a batch
   * @throws NodeError when rows refer to missing ones that did not before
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
      // No row is to blame: the columns referred to have no key.
      if (more > 0 && changed !== undefined && values.startsWith(MISMATCH)) {
        throw new SqliteError(ResultCode.error, values, undefined);
      }
      if (more > 0) counts.set(table, (counts.get(table) ?? 0) + more);
    }
    if (counts.size === 0) return;
    const rows = [...counts].map(([table, count]) => `${table} (${count})`).join(" and ");
    const message = changed === undefined
      ? `Cannot commit the batch: FOREIGN KEY constraint failed: rows of ${rows} refer to rows that it has removed or never had; ` +
        'keep those, or change what refers to them; with foreign_keys "unchecked" nothing is looked at'
      : `Cannot change the table ${changed}: FOREIGN KEY constraint failed: rows of ${rows} would refer to rows that are not there`;
    throw new NodeError("constraint_failed", message, { sqlite_code: FOREIGN_KEY_FAILED });
  }

  #roots(): [root: number, name: string][] {
    return this.#session.examine(WITH_ROOT, [], (row) => [Number(row.columnInteger(1)), text(row, 0)]);
  }

  /** Behind an ALTER TABLE: what is known of a table is true of it under its new name. */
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
    // A new table that takes the place of one from before the batch is held to what was wrong there.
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
        `SELECT ${this.#values(table)}, count(*) FROM pragma_foreign_key_check(?1) AS v
         LEFT JOIN ${quoted(table)} AS t ON ${this.#hasRowid(table) ? "t.rowid = v.rowid" : "0"} GROUP BY 1`,
        [table],
        (row) => add(text(row, 0), Number(row.columnInteger(1))),
      );
    } catch (error) {
      // "foreign key mismatch": the columns referred to have no index.
      if (!(error instanceof SqliteError) || error.primaryCode !== ResultCode.error) throw error;
      add(error.message, 1);
    }
  }

  /** The values that a violation refers with: row ids and numbers of foreign keys are others after a table was rebuilt. */
  #values(table: string): string {
    const columns = new Map<number, string[]>();
    this.#session.examine(
      'SELECT id, "from" FROM pragma_foreign_key_list(?1) ORDER BY id, seq',
      [table],
      (row) => {
        const id = Number(row.columnInteger(0));
        if (!columns.has(id)) columns.set(id, []);
        mustHave(columns.get(id), "foreign key").push(`CAST(t.${quoted(text(row, 1))} AS TEXT)`);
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
    `Cannot tell which foreign keys the batch breaks: more than ${limit.value} refer to missing rows; ` +
      'repair them first (PRAGMA foreign_key_check lists them), or send the batch with foreign_keys "unchecked"',
    { limit, sqlite_code: FOREIGN_KEY_FAILED },
  );
}
