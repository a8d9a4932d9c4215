import { NodeError } from "../../../core/base/errors.ts";
import type { EncodedFields, StatementOutcome } from "../../../core/sql/values.ts";
import { counterReadsIn, evaluatesExpressions, unsetCounter } from "../../../core/sql_text/counter_reads.ts";
import { rejection } from "./session_transaction.ts";
import { routingPlanOf } from "./statement_plan.ts";

type Counters = Pick<StatementOutcome, "lastInsertRowid" | "changes">;

/** The counters of a new connection. Reader connections always have these values. */
const FRESH: Counters = { lastInsertRowid: 0, changes: 0 };

/**
 * A session's values of `last_insert_rowid()`, `changes()` and `total_changes()`. Only the writer's connection can load
 * them.
 */
export class SessionCounters {
  values: Counters = FRESH;
  /**
   * Set if the session replaces a lost one. Until the next insert, statements that read the counters fail, because
   * the functions would silently return 0.
   */
  areLost = false;
  /** The value of `total_changes()`. If it is undefined, statements that call the function fail. */
  total: number | undefined = 0;

  /** Whether the counters have no value until a write sets them, as in the HTTP API. See `KnownCounters`. */
  areStrict = false;
  /** Whether the session has sent a statement that may have set the counters. */
  hasWritten = false;

  /** The values for the writer, which rejects a statement that reads an omitted one. */
  get known(): Partial<Counters> {
    if (!this.areStrict || this.values.lastInsertRowid !== 0) return this.values;
    return this.values === FRESH ? {} : { changes: this.values.changes };
  }

  /** Whether only the writer can tell if the statement reads a counter that has no value. */
  mayBeUnset(sql: string): boolean {
    return this.areStrict && this.hasWritten && this.values.lastInsertRowid === 0 &&
      routingPlanOf(sql).readsCounters;
  }

  /** Whether the statement reads the counters, and may do so before a write has set them. */
  mayReadZero(sql: string): boolean {
    return !this.areStrict && routingPlanOf(sql).readsCounters;
  }

  get areFresh(): boolean {
    return this.values === FRESH && !this.areLost && this.total === 0;
  }

  needWriter(sql: string): boolean {
    if (this.mayBeUnset(sql)) return true;
    if (this.areFresh) return false;
    const { readsCounters, readsTotal } = routingPlanOf(sql);
    if (readsTotal && this.total !== 0) return true;
    return readsCounters && (this.values.changes !== 0 || this.values.lastInsertRowid !== 0);
  }

  rejectionOf(sql: string): NodeError | undefined {
    if (this.total === undefined && routingPlanOf(sql).readsTotal) {
      return rejection(
        "total_changes() is unknown after a lost stream, a write with an unknown outcome, or a write on an older " +
          "leader; use changes(), or open a new connection",
      );
    }
    if (this.areStrict && !this.hasWritten && routingPlanOf(sql).readsCounters && evaluatesExpressions(sql)) {
      const { rowid, changes } = counterReadsIn(sql);
      if (rowid || changes) return unsetCounter(rowid ? "rowid" : "changes");
    }
    if (!this.areLost || !routingPlanOf(sql).readsCounters) return undefined;
    return rejection(
      "last_insert_rowid() and changes() are unknown because the previous stream was lost, or a batch had an " +
        "unknown outcome; use RETURNING instead",
    );
  }

  record({ changes, lastInsertRowid }: Counters): void {
    this.values = { changes, lastInsertRowid };
    if (lastInsertRowid !== 0) this.areLost = false;
  }

  /** Call this after statements whose results are unknown. */
  lose(): void {
    this.values = FRESH;
    this.areLost = true;
    this.total = undefined;
  }

  /** Records `total_changes()` from a statement that ran on the writer. */
  readonly recordTotal = (fields: EncodedFields): EncodedFields => {
    this.total = fields.outcome?.totalChanges;
    return fields;
  };

  /** Records `total_changes()` from a failure on the writer, and throws the error. */
  readonly rethrowWithTotal = (error: unknown): never => {
    if (error instanceof NodeError && (error.details.counters !== undefined || error.mayHaveCommitted)) {
      this.total = error.details.counters?.total;
    }
    throw error;
  };

  /** Records the other counters that a failed write left, and throws its error. */
  readonly rethrow = (error: unknown): never => {
    const counters = error instanceof NodeError ? error.details.counters : undefined;
    if (counters !== undefined) {
      this.record({ changes: counters.changes, lastInsertRowid: BigInt(counters.rowid) || 0 });
    }
    throw error;
  };
}
