import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";

/** Maximum length of a slice, and so the longest that it delays a longer query. */
const SLICE_MS_MAX = 250;
/** A slice ends early if no short statement has finished for this long. Clients need time to send the next. */
const GAP_MS_MAX = 20;

/**
 * Divides the time of the last executor for short statements, when a memory budget allows no other. After a
 * longer query, short statements get the executor for as long as that query took. If they only alternated,
 * each client would get one short statement per longer query.
 */
export class ShortSlice {
  readonly #clock: Clock;
  #endMs: Milliseconds = -Infinity;
  #lastShortMs: Milliseconds = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether longer queries must wait. */
  get isRunning(): boolean {
    const nowMs = this.#clock.nowMs();
    return nowMs < this.#endMs && nowMs - this.#lastShortMs < GAP_MS_MAX;
  }

  /** Called when an executor of normal priority returns results for work that began at `beganMs`. */
  onResults(isShort: boolean, beganMs: Milliseconds): void {
    const nowMs = this.#clock.nowMs();
    if (isShort) this.#lastShortMs = nowMs;
    else this.#endMs = nowMs + Math.min(nowMs - beganMs, SLICE_MS_MAX);
  }
}
