import type { Milliseconds } from "../../base/ids.ts";

/** One lane of one database never uses more than a third of a core. */
const STRETCH_MIN = 3;
/** The interval between adjustments. Each one changes the limit by at most a factor of two. */
const ADJUST_MS = 250;
/** A lane that was idle may use this much of its time in advance, so that a burst is not delayed. */
const CREDIT_MS = 150;

/**
 * Limits the CPU time of reruns. Every lane may use the same fraction of a core, which shrinks while the node's
 * total exceeds the limit. The busiest lanes are therefore slowed first, and a lane's pause depends on the
 * cost of its own queries.
 */
export class CpuShare {
  readonly #coresMax: number;
  /** The elapsed time that one millisecond of CPU time costs a lane. */
  #stretch = STRETCH_MIN;
  #usedMs: Milliseconds = 0;
  #sinceMs: Milliseconds = -Infinity;

  constructor(coresMax: number) {
    this.#coresMax = coresMax;
  }

  /**
   * Charges a lane for work that ended now.
   * @param freeAtMs the lane's previous result of this method
   * @returns the time at which the lane may work again
   */
  charge(freeAtMs: Milliseconds, cpuMs: Milliseconds, nowMs: Milliseconds): Milliseconds {
    this.#usedMs += cpuMs;
    const elapsedMs = nowMs - this.#sinceMs;
    if (elapsedMs >= ADJUST_MS) {
      const load = this.#usedMs / elapsedMs / this.#coresMax;
      this.#stretch = Math.max(STRETCH_MIN, this.#stretch * Math.min(load, 2));
      [this.#usedMs, this.#sinceMs] = [0, nowMs];
    }
    return Math.max(freeAtMs, nowMs - cpuMs - CREDIT_MS) + cpuMs * this.#stretch;
  }
}
