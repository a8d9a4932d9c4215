import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Stall } from "../../sql/procedures/built_in/built_in.ts";

/** A shorter hold of the write lock cannot cost a worker its lease. */
const STALL_MS_MIN = 1_000;

/** The recent periods in which workers could not renew their leases in one database. All times are wall clock times. */
export class Stalls {
  /** Oldest first. */
  #ended: readonly Stall[];
  /** The latest series of long holds that followed one another. */
  #series: { readonly fromMs: Milliseconds; readonly untilMs: Milliseconds } | undefined;
  #timedOutMs = -Infinity;

  constructor(nowMs: Milliseconds) {
    // A new writer cannot know how long the database was unavailable, as in an outage or a move.
    this.#ended = [{ fromMs: 0, untilMs: nowMs }];
  }

  /** Call if a write timed out while it waited for the lock. */
  onTimeout(nowMs: Milliseconds): void {
    this.#timedOutMs = nowMs;
  }

  onRelease(lockedMs: Milliseconds, nowMs: Milliseconds): void {
    if (nowMs - lockedMs < STALL_MS_MIN) return;
    this.#ended = [...this.#recent(nowMs), { fromMs: this.#startOf(lockedMs, nowMs), untilMs: nowMs }];
    this.#series = { fromMs: this.#seriesStartOf(lockedMs), untilMs: nowMs };
  }

  /** The last stall is the present hold, because a long write can precede `jobs.take` in the same batch. */
  list(lockedMs: Milliseconds, nowMs: Milliseconds): readonly Stall[] {
    return [...this.#recent(nowMs), { fromMs: this.#startOf(lockedMs, nowMs) }];
  }

  /** Renewals run between two holds, unless they time out. Only then does a whole series count as one stall. */
  #startOf(lockedMs: Milliseconds, nowMs: Milliseconds): Milliseconds {
    return nowMs - this.#timedOutMs <= LIMITS.leaseGraceMsMax ? this.#seriesStartOf(lockedMs) : lockedMs;
  }

  #seriesStartOf(lockedMs: Milliseconds): Milliseconds {
    const series = this.#series;
    return series !== undefined && lockedMs - series.untilMs < STALL_MS_MIN ? series.fromMs : lockedMs;
  }

  #recent(nowMs: Milliseconds): readonly Stall[] {
    if (this.#ended.length === 0) return this.#ended;
    return this.#ended = this.#ended.filter(({ untilMs = nowMs }) =>
      untilMs > nowMs - LIMITS.leaseGraceMsMax
    );
  }
}
