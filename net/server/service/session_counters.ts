import { NodeError } from "../../../core/base/errors.ts";
import type { StatementOutcome } from "../../../core/sql/values.ts";
import { callsOneOf } from "../../../core/sql_text/statements.ts";
import { rejection } from "./session_transaction.ts";

type Counters = Pick<StatementOutcome, "lastInsertRowid" | "changes">;

const readsCounters = callsOneOf("last_insert_rowid", "changes");
/** The counters of a new connection. Reader connections always have these values. */
const FRESH: Counters = { lastInsertRowid: 0, changes: 0 };

/** A session's values of `last_insert_rowid()` and `changes()`. Only the writer's connection can load them. */
export class SessionCounters {
  values: Counters = FRESH;
  /**
   * Set if the session replaces a lost one. Until the next insert, statements that read the counters fail, because
   * the functions would silently return 0.
   */
  areLost = false;

  get areFresh(): boolean {
    return this.values === FRESH && !this.areLost;
  }

  needWriter(sql: string): boolean {
    return (this.values.changes !== 0 || this.values.lastInsertRowid !== 0) && readsCounters(sql);
  }

  rejectionOf(sql: string): NodeError | undefined {
    if (!this.areLost || !readsCounters(sql)) return undefined;
    return rejection(
      "last_insert_rowid() and changes() are unknown because the previous stream was lost; use RETURNING instead",
    );
  }

  record({ changes, lastInsertRowid }: Counters): void {
    this.values = { changes, lastInsertRowid };
    if (lastInsertRowid !== 0) this.areLost = false;
  }

  /** Records the counters that a failed write left, and throws its error. */
  readonly rethrow = (error: unknown): never => {
    const counters = error instanceof NodeError ? error.details.counters : undefined;
    if (counters !== undefined) {
      this.record({ changes: counters.changes, lastInsertRowid: BigInt(counters.rowid) || 0 });
    }
    throw error;
  };
}
