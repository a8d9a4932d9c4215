import type { NodeError } from "../base/errors.ts";
import type { LogIndex } from "../base/ids.ts";
import type { EncodedFields } from "../sql/values.ts";
import type { QueryRequest } from "./sql.ts";

/** Keeps query results current. */
export interface Live {
  /**
   * Subscribes to a query or a read-only procedure call. The listener receives the first result, and then
   * each result that differs from the previous one. Indexes never decrease, and intermediate results may be
   * skipped.
   *
   * Every failure is passed to the listener and ends the subscription. If the error's `retry` is `safe`, the
   * client should subscribe again, preferably on another node, with its last index and hash. The listener is
   * never called before this method returns or after the subscription is stopped, and must not throw.
   *
   * @returns a function that stops the subscription
   */
  live(request: LiveRequest, listener: LiveListener): () => void;
}

/**
 * `level`, `index` and `maxAgeMs` apply to the first result. The level `as_of` is rejected. `timeoutMs` limits
 * the wait for that level, and each run.
 */
export interface LiveRequest extends Omit<QueryRequest, "asOf" | "signal" | "mayBeMissing" | "isDescribed"> {
  /** The hash of the result that the client already has. */
  readonly hash?: string | undefined;
  /**
   * The lowest acceptable index of a result, which must not exceed the index that `level` waits for. It lets a
   * resumed subscription use a run that is already in progress. Default: the node's index after that wait.
   */
  readonly minIndex?: LogIndex | undefined;
  /** Whether `index` comes from an earlier subscription. After a restore, it can be beyond the log. */
  readonly isResumed?: boolean;
  /** The user or token whose subscriptions count toward one limit. If undefined, that limit does not apply. */
  readonly clientId?: string | undefined;
}

export interface LiveUpdate {
  /** A log index at which the query has this result. */
  readonly index: LogIndex;
  /** Identifies the encoded result. All nodes compute the same hash. */
  readonly hash: string;
  /**
   * Undefined only in the first update, if the hash equals the request's. Subscribers share the bytes and must
   * not modify them.
   */
  readonly result: EncodedFields | undefined;
}

export type LiveListener = (update: LiveUpdate | NodeError) => void;
