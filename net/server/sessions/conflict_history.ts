import { assert } from "../../../core/base/assert.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";

/**
 * The most transactions in a row that reserve the write lock. The next one runs without a reservation, to
 * find out whether the contention has ended.
 */
const RUN_MAX = 64;
/**
 * A conflict multiplies the length of the next run by this factor, and a write without a reservation divides
 * it. Runs therefore grow only while most unreserved transactions conflict.
 */
const RUN_FACTOR = 4;

/**
 * Decides from one connection's recent transactions whether its next plain BEGIN reserves the write lock.
 * Reservations run one at a time, so they pay off only for a retry or under sustained contention.
 */
export class ConflictHistory {
  #conflicts = 0;
  #runLength = 0;
  /** The number of transactions left in the current run. */
  #left = 0;
  /** Whether the latest transaction had a conflict that does not count. */
  #hasForgiven = false;

  /** See `TransactionRunOptions.reserveMs`. It doubles with each failed retry, so that slow clients progress too. */
  get reserveMs(): Milliseconds | undefined {
    if (this.#left === 0) return undefined;
    const doublings = Math.max(0, this.#conflicts - 1);
    return Math.min(LIMITS.reservationMsDefault * 2 ** doublings, LIMITS.reservationMsMax);
  }

  /** The number of conflicts since the last transaction that got the write lock. */
  get conflicts(): number {
    return this.#conflicts;
  }

  /** Treats the next transaction as the retry of one that conflicted this many times in another session. */
  resume(conflicts: number): void {
    this.#conflicts = Math.max(this.#conflicts, conflicts);
    if (conflicts === 0) this.#hasForgiven = true;
    else this.#left ||= 1;
  }

  /**
   * Records how a transaction that began with a plain BEGIN turned out. An isolated conflict of a concurrent transaction
   * does not count, because a retry under the lock would delay every other commit.
   */
  record(outcome: "conflicted" | "wrote" | "only_read", isConcurrent = false): void {
    this.#hasForgiven = outcome === "conflicted" && isConcurrent && !this.#hasForgiven &&
      this.#runLength === 0;
    if (this.#hasForgiven) return;
    this.#conflicts = outcome === "conflicted" ? this.#conflicts + 1 : 0;
    if (outcome === "only_read") this.#left = this.#runLength = 0;
    else if (outcome === "conflicted") {
      this.#left = this.#runLength = Math.min(this.#runLength * RUN_FACTOR || 1, RUN_MAX);
    } else if (this.#left > 0) this.#left--;
    else this.#runLength = Math.floor(this.#runLength / RUN_FACTOR);
    assert(this.#left >= 0 && this.#left <= RUN_MAX, "A run of reservations has no end");
  }
}
