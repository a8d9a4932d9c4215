import type { Milliseconds } from "../../../core/base/ids.ts";

const UNSEEN = -1;

/**
 * A timeout that is cheap enough to set for every request. It starts counting at the next tick, so setting it
 * does not read the clock. It can fire up to two ticks late, but never early.
 */
export class Deadline {
  #limitMs: Milliseconds = Infinity;
  #sinceMs: Milliseconds = UNSEEN;

  /** Restarts the timeout. Pass Infinity to disable it. */
  set(limitMs: Milliseconds): void {
    this.#limitMs = limitMs;
    this.#sinceMs = UNSEEN;
  }

  /** Whether the timeout has expired. Must be called on every tick. */
  hasPassed(nowMs: Milliseconds): boolean {
    if (this.#limitMs === Infinity) return false;
    if (this.#sinceMs === UNSEEN) this.#sinceMs = nowMs;
    return nowMs - this.#sinceMs >= this.#limitMs;
  }
}
