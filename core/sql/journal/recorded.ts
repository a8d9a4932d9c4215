/** What a journal records about a statement. The client's build includes these types, so they need no runtime. */
import type { Milliseconds } from "../../base/ids.ts";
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
}

export interface Expected {
  readonly size: number;
  /** The encoded result, or its digest. */
  readonly bytes: Uint8Array | string;
  /** The counters after the statement, if `Recorded.counters` is set. */
  readonly counters?: Counters | undefined;
}
