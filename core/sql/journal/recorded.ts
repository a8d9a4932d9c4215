/** What a journal records about a statement. The client's build includes these types, so they need no runtime. */
import type { Milliseconds } from "../../base/ids.ts";
import type { LockReason } from "./lock_reason.ts";
import type { ResultFormat, RowShape, StatementOutcome } from "../values.ts";

/** The values of `changes()`, `last_insert_rowid()` and `total_changes()`. */
export interface Counters extends Pick<StatementOutcome, "changes" | "lastInsertRowid"> {
  readonly totalChanges?: number | undefined;
}

/** The inputs of a statement, apart from its text and parameters, and the result that the client received. */
export interface Recorded {
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  readonly wallMs: Milliseconds | undefined;
  /** The counters before the statement. Undefined for a query that preceded all rehearsals, which returns only rows. */
  readonly counters?: Counters | undefined;
  /** Undefined for a savepoint statement, which has no result. */
  readonly expected?: Expected | undefined;
  /** See `Footprint`. */
  readonly cost?: number | undefined;
  readonly usesTime?: boolean | undefined;
  /** Whether other transactions may have committed since `wallMs`. It is set only for a replay that keeps the lock. */
  readonly isLate?: boolean | undefined;
}

/** What a statement of a transaction needed, apart from its result. */
export interface Footprint {
  /** The work of running the statement once. See `statement_cost.ts`. */
  readonly cost: number;
  /** The work of repeating the transaction's earlier statements. */
  readonly repeatedCost?: number;
  readonly usesTime?: boolean;
  /** Set if a replay could not repeat the statement. */
  readonly lockReason?: LockReason | undefined;
  /** See `RowKeys`. */
  readonly keys?: readonly string[];
}

export interface Expected {
  readonly size: number;
  /** The encoded result, or its digest. */
  readonly bytes: Uint8Array | string;
  /** The counters after the statement, if `Recorded.counters` is set. */
  readonly counters?: Counters | undefined;
}
