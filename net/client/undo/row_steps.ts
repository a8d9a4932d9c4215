/** The statements that reverse one group of changed rows, and the checks around them. */
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { ChangedRows } from "./changed_rows.ts";
import { type Check, rowLabel, type Step, type Write } from "./steps.ts";

/** In this SQL, `t` is the user's table and `u` is the temporary one. */
export class RowSteps {
  readonly #rows: ChangedRows;
  readonly #table: string;
  /** The condition that matches `t` and `u` by key. */
  readonly #sameKey: string;

  constructor(rows: ChangedRows) {
    this.#rows = rows;
    this.#table = `main.${quoteName(rows.table)}`;
    // A key's collation can differ from its column's. The first comparison is for the index, and the second is exact.
    this.#sameKey = rows.keys.map((name, at) => {
      const equal = `t.${quoteName(name)} = u.k${at}`;
      return `${equal} AND ${equal} COLLATE BINARY`;
    }).join(" AND ");
  }

  /** The condition that some row differs from its state before the entry. */
  get isInEffect(): string {
    const isPresent = `EXISTS (SELECT 1 FROM ${this.#table} t WHERE ${this.#sameKey})`;
    const differs = `iif(op = 'insert', ${isPresent}, NOT ${this.#exists("o")})`;
    return `EXISTS (SELECT 1 FROM ${this.#rows.temporary} u WHERE ${differs})`;
  }

  /** Requires that the inserted and updated rows are as the entry left them. */
  requireUnedited(keepsEdited: boolean): Step[] {
    const { temporary, table, counts } = this.#rows;
    const problem = `rows of ${table} were changed or deleted since`;
    const [inserted, updated] = ["insert", "update"].map((op) => `op = '${op}' AND NOT ${this.#exists("n")}`);
    const steps: Step[] = counts.inserted > 0 ? [this.check(inserted!, problem)] : [];
    if (counts.updated === 0) return steps;
    const edited = this.check(updated!, problem);
    if (!keepsEdited) return [...steps, { ...edited, remedies: [{ option: "keepEdited" }] }];
    return [
      ...steps,
      { ...edited, skipsIn: table },
      { sql: `DELETE FROM ${temporary} AS u WHERE ${updated}` },
    ];
  }

  deleteInserted(): Write[] {
    const { temporary, keys, counts } = this.#rows;
    if (counts.inserted === 0) return [];
    const inserted = `SELECT ${
      keys.map((_, at) => `u.k${at}`).join(", ")
    } FROM ${temporary} u WHERE op = 'insert'`;
    const among = (collation: string): string =>
      `(${keys.map((name) => `t.${quoteName(name)}${collation}`).join(", ")}) IN (${inserted})`;
    return [{
      changesRows: true,
      sql: `DELETE FROM ${this.#table} AS t WHERE ${among("")} AND ${among(" COLLATE BINARY")}`,
    }];
  }

  /** @param hasConflictClause whether the table might replace or skip a row instead of failing */
  revertUpdated(hasConflictClause: boolean): Write[] {
    const { temporary, columns, updatedColumns } = this.#rows;
    if (updatedColumns.size === 0) return [];
    const assigned = [...updatedColumns].map((name) => `${quoteName(name)} = u.o${columns.indexOf(name)}`);
    const rest = `${this.#table} AS t SET ${assigned.join(", ")} FROM ${temporary} u ` +
      `WHERE u.op = 'update' AND ${this.#sameKey}`;
    // OR ABORT also overrides the conflict clauses inside triggers, so it is used only where it is needed.
    return [{
      changesRows: true,
      sql: `UPDATE ${hasConflictClause ? "OR ABORT " : ""}${rest}`,
      lenient: `UPDATE OR IGNORE ${rest}`,
    }];
  }

  /** A row that conflicts with a later one is not inserted, which `requireRestored` then reports. */
  insertDeleted(): Step[] {
    const { temporary, table, keys, stored, rowidName, counts } = this.#rows;
    if (counts.deleted === 0) return [];
    const values = new Map<string, string>([
      ...keys.map((name, at) => [name, `u.k${at}`] as const),
      ...stored.map((name, at) => [name, `u.o${at}`] as const),
    ]);
    const isTaken = (match: string): string =>
      `op = 'delete' AND EXISTS (SELECT 1 FROM ${this.#table} t WHERE ${match})`;
    const checks = [
      this.check(isTaken(this.#sameKey), `other rows of ${table} now have the keys of deleted rows`),
    ];
    if (rowidName !== undefined) {
      values.set(rowidName, "u.hidden");
      const label = rowLabel(table, [...keys, rowidName], [...keys.map((_, at) => `u.k${at}`), "u.hidden"]);
      checks.push({
        rows: `SELECT ${label} FROM ${temporary} u WHERE ${isTaken(`t.${quoteName(rowidName)} = u.hidden`)}`,
        problem: `other rows of ${table} now have the rowids of deleted rows, and need new ones first`,
      });
    }
    return [...checks, {
      changesRows: true,
      sql: `INSERT INTO ${this.#table} (${[...values.keys()].map(quoteName).join(", ")}) ` +
        `SELECT ${[...values.values()].join(", ")} FROM ${temporary} u WHERE op = 'delete' ` +
        "ON CONFLICT DO NOTHING",
    }];
  }

  /** Requires that every row is exactly as it was before the entry, whatever constraints and triggers did. */
  requireRestored(): Check {
    const { temporary, keys } = this.#rows;
    const key = keys.map((_, at) => `k${at}`).join(", ");
    // A row that only got a new rowid was both deleted and inserted.
    const isMoved = `(${key}) IN (SELECT ${key} FROM ${temporary} WHERE op = 'delete')`;
    return this.check(
      `iif(op = 'insert', ${this.#exists("n")} AND NOT ${isMoved}, NOT ${this.#exists("o")})`,
      `a unique constraint or a trigger prevents restoring rows of ${this.#rows.table}`,
    );
  }

  /** @param condition selects the offending rows of `u` */
  check(condition: string, problem: string): Check {
    const { temporary, table, keys } = this.#rows;
    const label = rowLabel(table, keys, keys.map((_, at) => `u.k${at}`));
    return { rows: `SELECT ${label} FROM ${temporary} u WHERE ${condition}`, problem };
  }

  /** Returns the condition that the table has the old or the new row, with the same values and types. */
  #exists(side: "o" | "n"): string {
    const { columns } = this.#rows;
    const stored = columns.map((name) => `t.${quoteName(name)} COLLATE BINARY, typeof(t.${quoteName(name)})`);
    const expected = columns.map((_, at) => `u.${side}${at}, typeof(u.${side}${at})`);
    return `EXISTS (SELECT 1 FROM ${this.#table} t WHERE ${this.#sameKey} ` +
      `AND (${stored.join(", ")}) IS (${expected.join(", ")}))`;
  }
}
