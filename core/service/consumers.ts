import type { LogIndex, Milliseconds } from "../base/ids.ts";

/** A named reader of a database's change feed. The lag and `isExpired` describe the node that was asked. */
export interface Consumer {
  readonly name: string;
  /** The consumer has processed all changes through this index. */
  readonly position: LogIndex;
  /** The wall-clock time at which the position last moved. */
  readonly updatedMs: Milliseconds;
  /** The amount of Raft log written since the oldest unacknowledged change. */
  readonly lagBytes: number;
  /** The age of the oldest unacknowledged change that the node still has. */
  readonly lagMs: Milliseconds;
  /** Whether the node no longer has the state at `position`. */
  readonly isExpired: boolean;
}

/**
 * The named consumers of change feeds. Every node keeps the history after a consumer's position. A consumer
 * survives a restore or a rollback, and then receives a reset. A drop removes it, but a later consumer with the same
 * name and database name starts with a reset.
 */
export interface Consumers {
  /** Lists a database's consumers by name. */
  listConsumers(database: string, timeoutMs: Milliseconds): Promise<Consumer[]>;
  /**
   * Creates a consumer or moves its position forward. A position never moves back, so a retry is safe. Nothing
   * is written if the database has not changed since the stored position.
   * @param position if undefined, a new consumer starts at the current index and an existing one is unchanged
   * @param storedTokenMs see `TokenAge`
   */
  acknowledge(
    database: string,
    name: string,
    position: LogIndex | undefined,
    timeoutMs: Milliseconds,
    storedTokenMs?: Milliseconds,
  ): Promise<Consumer>;
  /** Deletes a consumer, which releases its history. Returns whether the consumer existed. */
  deleteConsumer(database: string, name: string, timeoutMs: Milliseconds): Promise<boolean>;
}
