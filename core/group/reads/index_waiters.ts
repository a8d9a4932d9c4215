import type { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";

interface Waiter {
  readonly index: LogIndex;
  readonly deadlineMs: Milliseconds;
  readonly isMovable: boolean;
  readonly resolve: (index: LogIndex | "moved") => void;
  readonly reject: (error: NodeError) => void;
  readonly late: () => NodeError;
}

/**
 * Tracks the reads that are waiting for this node to publish a log index. It does not matter which entry ends
 * up at that index.
 */
export class IndexWaiters {
  /** Sorted by ascending index. */
  #waiters: Waiter[] = [];
  #isStopped = false;

  get size(): number {
    return this.#waiters.length;
  }

  /**
   * Resolves when the index is published.
   * @param late creates the error for a read that times out
   * @param isMovable whether another node can serve the read; see `move`
   */
  wait(
    index: LogIndex,
    deadlineMs: Milliseconds,
    late: () => NodeError,
    isMovable = false,
  ): Promise<LogIndex | "moved"> {
    if (this.#isStopped) return Promise.reject(late());
    return new Promise((resolve, reject) => {
      const at = this.#waiters.findLastIndex((waiter) => waiter.index <= index) + 1;
      this.#waiters.splice(at, 0, { index, deadlineMs, isMovable, resolve, reject, late });
    });
  }

  published(publishedIndex: LogIndex): void {
    let count = 0;
    while (count < this.#waiters.length && (this.#waiters[count] as Waiter).index <= publishedIndex) count++;
    if (count === 0) return;
    for (const { index, resolve } of this.#waiters.splice(0, count)) resolve(index);
  }

  /** Ends the wait of the reads that another node can serve. */
  move(): void {
    for (const { isMovable, resolve } of this.#waiters) if (isMovable) resolve("moved");
    this.#waiters = this.#waiters.filter(({ isMovable }) => !isMovable);
  }

  /** Rejects the reads whose deadline has passed. */
  expire(nowMs: Milliseconds): void {
    const late = this.#waiters.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    if (late.length === 0) return;
    this.#waiters = this.#waiters.filter(({ deadlineMs }) => deadlineMs > nowMs);
    for (const waiter of late) waiter.reject(waiter.late());
  }

  /** Rejects all current and future waiters. */
  stop(): void {
    this.#isStopped = true;
    for (const waiter of this.#waiters.splice(0)) waiter.reject(waiter.late());
  }
}
