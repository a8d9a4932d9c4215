import { RESERVED_ROWID_MAX } from "../../sql/journal/reserved_rowids.ts";
import type { Statement, StatementOutcome } from "../../sql/values.ts";
import { plainInsertOf } from "../../sql_text/plain_insert.ts";

/** Names come from statements that may be invalid, so their number must be limited. */
const TABLES_MAX = 1_000;

/**
 * Hands out the rowids of one database while it has concurrent transactions, so that their inserts do not collide.
 * It learns where a table ends from the results of inserts, because an executor skips the rowids that are in use.
 */
export class RowidReservations {
  /** The next free rowid of each table. */
  readonly #next = new Map<string, number>();
  readonly #series: number;

  /** @param series a new number, because statements with earlier reservations may still be queued */
  constructor(series: number) {
    this.#series = series;
  }

  /** Returns the statement with `rowids` if it is a plain INSERT, and otherwise unchanged. */
  reserve(statement: Statement): Statement {
    const insert = statement.recorded === undefined ? plainInsertOf(statement.sql) : undefined;
    if (insert === undefined) return statement;
    const first = this.#next.get(insert.table) ?? 1;
    if (first === 1 && this.#next.size >= TABLES_MAX) return statement;
    this.#next.set(insert.table, first + insert.rowCount);
    return { ...statement, rowids: { first, isExact: false, series: this.#series } };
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
    const insert = rowids !== undefined && recorded === undefined ? plainInsertOf(sql) : undefined;
    if (rowids === undefined || insert === undefined || outcome === undefined) return rowids;
    const last = Number(outcome.lastInsertRowid);
    const hasInserted = Number(outcome.changes) === insert.rowCount &&
      (!insert.mayNotInsert || (previousRowid !== undefined && last !== Number(previousRowid)));
    if (!hasInserted || last >= RESERVED_ROWID_MAX) return rowids;
    const [first, next] = [last + 1 - insert.rowCount, this.#next.get(insert.table) ?? 1];
    this.#next.set(insert.table, Math.max(next, last + 1));
    return first > rowids.first && first < next ? "taken" : { ...rowids, first, isExact: true };
  }
}
