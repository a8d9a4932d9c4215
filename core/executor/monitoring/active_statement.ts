import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { LockReason } from "../../sql/journal/lock_reason.ts";

/** In the `idle` state, a transaction waits for its client. It holds the write lock unless it is concurrent. */
export type ActivityState =
  | "running"
  | "idle"
  | "waits_for_executor"
  | "waits_for_writer"
  | "waits_for_majority";

/**
 * - `stopping`: the statement is running. It stops within milliseconds, unless it finishes first.
 * - `logged`: the statement is already in the Raft log, so it was not cancelled.
 */
export type CancelOutcome = "cancelled" | "stopping" | "logged";

/** The progress of a statement that has outgrown memory. */
export interface Progress {
  /** The size of the statement's temporary files while it runs, and the size of its changes while it commits. */
  readonly writtenBytes?: number | undefined;
  /** The part of those changes that is in the Raft log. Set only during the commit. */
  readonly replicatedBytes?: number | undefined;
}

/** A statement or transaction that is running or waiting on this node. */
export interface ActiveStatement extends Progress {
  /** An object that identifies the statement. Every report about the same statement has the same `subject`. */
  readonly subject: object;
  /** The id assigned by the client's protocol, if any. */
  readonly activityId?: string | undefined;
  readonly tokenId?: string | undefined;
  readonly kind: "query" | "write" | "transaction";
  readonly state: ActivityState;
  /** The `subject` of the statement that holds the write lock. */
  readonly waitsFor?: object | undefined;
  /** See `Activity.isReservation`. */
  readonly isReservation?: true | undefined;
  /** See `Activity.isConcurrent`. */
  readonly isConcurrent?: true | undefined;
  readonly lockReason?: LockReason | undefined;
  /** When the statement arrived. */
  readonly sinceMs: Milliseconds;
  readonly stateSinceMs: Milliseconds;
  readonly sql: string;
  readonly cancel: () => CancelOutcome;
}

/**
 * Returns the error for a statement that another client cancelled.
 * @param what the start of the message, such as `Write stopped`
 */
export function cancelledByOthers(what: string): NodeError {
  return new NodeError("cancelled", `${what}: another client cancelled it; nothing was logged`);
}
