/** The statements that reverse one group of changed rows, and the checks around them. */
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import type { ChangedRows } from "./changed_rows.ts";
import type { Remedy } from "./refusal.ts";
import { areIdentical, joined, numbered, rowLabel } from "./sql_parts.ts";
import type { Check, Conflict, Step, Write } from "./steps.ts";

/** In this SQL, `t` is the user's table and `u` is the temporary one. */
export class RowSteps {
  readonly rows: ChangedRows;
  /** The qualified name of the user's table. */
  readonly table: string;
  /** The condition that matches `t` and `u` by key. */
  readonly sameKey: string;
  /** An expression that names the row `u`. */
  readonly label: string;
  /** The stored columns that an update changed. */
  readonly #updated: readonly string[];

  constructor(rows: ChangedRows) {
    this.rows = rows;
    this.table = `main.${quoteName(rows.table)}`;
    // A key's collation can differ from its column's. The first comparison is for the index, and the second is exact.
    this.sameKey = rows.keys.map((name, at) => {
      const equal = `${current(name)} = u.k${at}`;
      return `${equal} AND ${equal} COLLATE BINARY`;
    }).join(" AND ");
    this.label = rowLabel(rows.table, rows.keys, numbered("u.k", rows.keys));
    this.#updated = rows.facts.stored.filter((name) => rows.updatedColumns.has(name));
  }

  /** Returns a column's value before the entry. */
  old(column: string, alias = "u"): string {
    return `${alias}.o${this.rows.columns.indexOf(column)}`;
  }

  /** Returns a column's value after the entry. */
  new(column: string, alias = "u"): string {
    return `${alias}.n${this.rows.columns.indexOf(column)}`;
  }

  /** Returns the condition that the undo updates one of the columns. */
  reverts(columns: readonly string[] = this.#updated, alias = "u"): string {
    const updated = columns.filter((name) => this.rows.updatedColumns.has(name));
    if (updated.length === 0) return "0";
    const [old, now] = [
      updated.map((name) => this.old(name, alias)),
      updated.map((name) => this.new(name, alias)),
    ];
    return `(${alias}.op = 'update' AND NOT ${areIdentical(old, now)})`;
  }

  /** Returns the condition that the undo inserts the row, or updates one of the columns. */
  restores(columns: readonly string[]): string {
    return `(u.op = 'delete' OR ${this.reverts(columns)})`;
  }

  /** Returns the value that a column of an updated row has after the undo. */
  result(column: string): string {
    if (!this.rows.updatedColumns.has(column)) return current(column);
    return `iif(${this.reverts([column])}, ${this.old(column)}, ${current(column)})`;
  }

  /** Returns the condition that the table has a row with the key of `u`. */
  exists(condition = "1"): string {
    return `EXISTS (SELECT 1 FROM ${this.table} t WHERE ${this.sameKey} AND ${condition})`;
  }

  /** Returns the condition that `t` is exactly the row before or after the entry. */
  isAs(side: "old" | "new", columns: readonly string[] = this.rows.facts.stored): string {
    return areIdentical(columns.map(current), columns.map((name) => this[side](name)));
  }

  /**
   * Requires that the inserted rows and the updated cells are as the entry left them.
   * @param remedies the alternatives to `keepEdited`
   * @param rewritten for some columns, the condition that a cell counts as edited whatever its value
   */
  requireUnedited(
    keepsEdited: boolean,
    remedies: readonly Remedy[],
    rewritten: ReadonlyMap<string, string>,
  ): Step[] {
    const { temporary, table, counts } = this.rows;
    const inserted = this.check(
      `u.op = 'insert' AND NOT ${this.exists(this.isAs("new"))}`,
      `rows of ${table} were changed or deleted since`,
    );
    const steps: Step[] = counts.inserted > 0 ? [{ ...inserted, remedies }] : [];
    if (this.#updated.length === 0) return steps;
    const isDeleted = `u.op = 'update' AND NOT ${this.exists()}`;
    const isEdited = (name: string): string =>
      `(${this.reverts([name])} AND (NOT ${this.isAs("new", [name])} OR ${rewritten.get(name) ?? "0"}))`;
    const names = this.#updated.map((name) => `iif(${isEdited(name)}, ${sqlLiteral(`, ${name}`)}, '')`);
    const edited = `${this.sameKey} AND ${joined(this.#updated.map(isEdited), "OR")}`;
    const rows = `SELECT ${this.label} || ' was deleted' FROM ${temporary} u WHERE ${isDeleted} UNION ALL ` +
      `SELECT substr(${joined(names, "||")}, 3) || ' of ' || ${this.label} ` +
      `FROM ${temporary} u CROSS JOIN ${this.table} t WHERE ${edited}`;
    if (!keepsEdited) {
      const problem = `the same cells of ${table} were changed again`;
      return [...steps, { rows, problem, remedies: [...remedies, { option: "keepEdited" }] }];
    }
    const kept = this.#updated.map((name) =>
      `o${this.rows.columns.indexOf(name)} = iif(${isEdited(name)}, ${this.new(name)}, ${this.old(name)})`
    );
    return [
      ...steps,
      { rows, report: "kept" },
      { sql: `UPDATE ${temporary} AS u SET op = 'skipped' WHERE ${isDeleted}` },
      { sql: `UPDATE ${temporary} AS u SET ${kept.join(", ")} FROM ${this.table} t WHERE ${edited}` },
    ];
  }

  /**
   * Leaves out a conflict's rows.
   * @param counters the columns of an updated row that must still follow other tables
   */
  leaveOut({ rows }: Conflict, counters: readonly string[] = []): Write {
    const { temporary, columns, updatedColumns } = this.rows;
    const op = `iif(op = 'delete', 'omitted', ${counters.length > 0 ? "op" : "'skipped'"})`;
    const cleared = columns.flatMap((name, at) =>
      updatedColumns.has(name) && !counters.includes(name)
        ? `, o${at} = iif(op = 'update', n${at}, o${at})`
        : []
    );
    return {
      sql: `UPDATE ${temporary} SET op = ${op}${cleared.join("")} WHERE rowid IN (SELECT id FROM (${rows}))`,
    };
  }

  deleteInserted(): Write[] {
    return this.rows.counts.inserted === 0 ? [] : [this.#delete("u.op = 'insert'")];
  }

  /**
   * SQLite checks unique keys after each row, so rows that exchange unique values are deleted and inserted again.
   * @param hasConflictClause whether the table might replace or skip a row instead of failing
   */
  revertUpdated(hasConflictClause: boolean): Write[] {
    if (this.#updated.length === 0) return [];
    const { temporary, facts: { stored, hiddenRowid, uniqueKeys } } = this.rows;
    const assigned = this.#updated.map((name) => `${quoteName(name)} = ${this.result(name)}`);
    const rest = `${this.table} AS t SET ${assigned.join(", ")} FROM ${temporary} u ` +
      `WHERE ${this.reverts()} AND ${this.sameKey}`;
    // OR ABORT also overrides the conflict clauses inside triggers, so it is used only where it is needed.
    const update = {
      changesRows: true,
      sql: `UPDATE ${hasConflictClause ? "OR ABORT " : ""}${rest}`,
      lenient: `UPDATE OR IGNORE ${rest}`,
    };
    if (!this.rows.hasShiftedValues) return [update];
    const isShifted = this.reverts([...new Set(uniqueKeys.flatMap(({ columns }) => columns))]);
    const columns = hiddenRowid === undefined ? stored : [...stored, hiddenRowid];
    const values = columns.map((name, at) => `+${this.result(name)} AS c${at}`);
    return [
      {
        sql: `CREATE TABLE ${temporary}_shifted AS SELECT ${values.join(", ")} ` +
          `FROM ${temporary} u CROSS JOIN ${this.table} t WHERE ${isShifted} AND ${this.sameKey}`,
      },
      this.#delete(isShifted),
      update,
      this.#insert(columns, `* FROM ${temporary}_shifted WHERE 1`),
    ];
  }

  insertDeleted(): Write[] {
    const { temporary, keys, facts: { stored, hiddenRowid }, counts, isKeyless } = this.rows;
    if (counts.deleted === 0) return [];
    const values = new Map<string, string>([
      ...keys.map((name, at) => [name, `u.k${at}`] as const),
      ...stored.map((name) => [name, this.old(name)] as const),
    ]);
    if (hiddenRowid !== undefined && !isKeyless) values.set(hiddenRowid, "u.hidden");
    return [
      this.#insert(
        [...values.keys()],
        `${[...values.values()].join(", ")} FROM ${temporary} u WHERE op = 'delete'`,
      ),
    ];
  }

  /** Returns the condition that `u` is not as it was before the entry. */
  isUnrestored(): string {
    const { temporary, keys } = this.rows;
    const key = numbered("k", keys).join(", ");
    // A row that only got a new rowid was both deleted and inserted.
    const isMoved = `(${key}) IN (SELECT ${key} FROM ${temporary} WHERE op = 'delete')`;
    const cells = this.#updated.map((name) => `(NOT ${this.reverts([name])} OR ${this.isAs("old", [name])})`);
    return `CASE op WHEN 'insert' THEN ${this.exists(this.isAs("new"))} AND NOT ${isMoved} ` +
      `WHEN 'delete' THEN NOT ${this.exists(this.isAs("old"))} ` +
      `WHEN 'update' THEN NOT ${this.exists(joined(["1", ...cells], "AND"))} END`;
  }

  /** Requires that every restored cell is exactly as it was before the entry, whatever constraints and triggers did. */
  requireRestored(): Check {
    return this.check(
      this.isUnrestored(),
      `a constraint or a trigger prevents restoring rows of ${this.rows.table}`,
    );
  }

  /** @param condition selects the offending rows of `u` */
  check(condition: string, problem: string): Check {
    return { rows: `SELECT ${this.label} FROM ${this.rows.temporary} u WHERE ${condition}`, problem };
  }

  conflict(condition: string, problem: string): Conflict {
    const rows =
      `SELECT ${this.label} AS label, u.rowid AS id FROM ${this.rows.temporary} u WHERE ${condition}`;
    return { rows, problem };
  }

  #delete(condition: string): Write {
    const { temporary, keys } = this.rows;
    const deleted = `SELECT ${numbered("u.k", keys).join(", ")} FROM ${temporary} u WHERE ${condition}`;
    const among = (collation: string): string =>
      `(${keys.map((name) => current(name) + collation).join(", ")}) IN (${deleted})`;
    return {
      changesRows: true,
      sql: `DELETE FROM ${this.table} AS t WHERE ${among("")} AND ${among(" COLLATE BINARY")}`,
    };
  }

  /** A row that conflicts with another one is not inserted, which `requireRestored` then reports. */
  #insert(columns: readonly string[], selection: string): Write {
    const names = columns.map(quoteName).join(", ");
    return {
      changesRows: true,
      sql: `INSERT INTO ${this.table} (${names}) SELECT ${selection} ON CONFLICT DO NOTHING`,
    };
  }
}

/** Returns a column's value in the user's table. */
export function current(column: string): string {
  return `t.${quoteName(column)}`;
}
