import { RESERVED_ROWID_MAX } from "../../sql/journal/reserved_rowids.ts";
import type { Statement, StatementOutcome } from "../../sql/values.ts";
import { insertOf } from "../../sql_text/insert_statement.ts";
import { restartedTablesOf } from "../../sql_text/restarted_rowids.ts";

/** Names come from statements that may be invalid, so their number must be limited. */
const TABLES_MAX = 1_000;

/**
 * Hands out the rowids of one database while it has concurrent transactions, so that their inserts do not collide.
 * It learns where a table ends from the results of inserts, because an executor skips the rowids that are in use.
 */
export class RowidReservations {
  /** The next free rowid of each table, and the series of its reservations. */
  readonly #tables = new Map<string, { next: number; readonly series: number }>();
  readonly #newSeries: () => number;

  /** @param newSeries returns a new number, because statements with earlier reservations may still be queued */
  constructor(newSeries: () => number) {
    this.#newSeries = newSeries;
  }

  /** Forgets where the tables end. */
  restart(tables: readonly string[] | "all"): void {
    if (tables === "all") this.#tables.clear();
    else for (const table of tables) this.#tables.delete(table);
  }

  /**
   * Returns the statement with `rowids` if it is a plain INSERT. Any other INSERT gets them only in order to skip the
   * rowids of others, so it needs none unless its table has reservations.
   */
  reserve(statement: Statement): Statement {
    const insert = statement.recorded === undefined ? insertOf(statement.sql) : undefined;
    if (insert === undefined) {
      this.restart(restartedTablesOf(statement.sql));
      return statement;
    }
    const known = this.#tables.get(insert.table);
    if (known === undefined && (insert.plain === undefined || this.#tables.size >= TABLES_MAX)) {
      return statement;
    }
    const { next: first, series } = known ?? { next: 1, series: this.#newSeries() };
    this.#tables.set(insert.table, { next: first + insert.rowCount, series });
    return { ...statement, rowids: { first, isExact: false, series } };
  }

  /**
   * Records the result of a statement from `reserve`.
   * @param previousRowid the value of `last_insert_rowid()` before the statement, if it is known
   * @returns the rowids that the statement used, or "taken" if it skipped ahead to another statement's rowids
   */
  noteResult(
    statement: Statement | undefined,
    outcome: StatementOutcome | undefined,
    previousRowid?: number | bigint,
  ): Statement["rowids"] | "taken" {
    const { sql = "", rowids, recorded } = statement ?? {};
    const insert = rowids !== undefined && recorded === undefined ? insertOf(sql) : undefined;
    if (rowids === undefined || insert === undefined || outcome === undefined) return rowids;
    const last = Number(outcome.lastInsertRowid);
    const count = Number(outcome.changes);
    const hasInserted = (insert.plain === undefined ? count > 0 : count === insert.rowCount) &&
      (!insert.mayNotInsert || (previousRowid !== undefined && last !== Number(previousRowid)));
    if (!hasInserted || last >= RESERVED_ROWID_MAX) return rowids;
    const [first, table] = [last + 1 - count, this.#tables.get(insert.table)];
    const exact = { ...rowids, first, isExact: true };
    // If the table has restarted since, it is unknown which of the rowids after the reserved ones are free.
    if (table?.series !== rowids.series) return first > rowids.first ? "taken" : exact;
    const isTaken = first > rowids.first && first < table.next;
    table.next = Math.max(table.next, last + 1);
    return isTaken ? "taken" : exact;
  }
}
