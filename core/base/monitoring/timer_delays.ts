import type { Milliseconds } from "../ids.ts";

/** Upper bounds of the histogram buckets. An implicit last bucket holds longer delays. */
const BOUNDS_MS = [1, 5, 20, 100] as const;

/**
 * A histogram of how late a thread's timers fired. A timer fires late only if the event loop is busy, so the
 * histogram measures event loop lag without a dedicated timer.
 */
export class TimerDelays {
  readonly #counts = BOUNDS_MS.map(() => 0);
  count = 0;
  sumMs: Milliseconds = 0;
  longestMs: Milliseconds = 0;

  record(lateMs: Milliseconds): void {
    this.count++;
    this.sumMs += lateMs;
    if (lateMs > this.longestMs) this.longestMs = lateMs;
    const bucket = BOUNDS_MS.findIndex((boundMs) => lateMs <= boundMs);
    if (bucket >= 0) this.#counts[bucket] = (this.#counts[bucket] as number) + 1;
  }

  /** Cumulative number of delays at or below each bound. */
  get buckets(): readonly { readonly boundMs: Milliseconds; readonly count: number }[] {
    let count = 0;
    return BOUNDS_MS.map((boundMs, i) => ({ boundMs, count: count += this.#counts[i] as number }));
  }
}
