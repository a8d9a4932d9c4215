import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";

/** After this long, a batch starts no further write, so that the finished ones can commit. */
const START_MS_MAX: Milliseconds = 100;
/** The fraction of a successful write's time limit in which later writes may still run. The rest is for its commit. */
const LATER_SHARE = 1 / 2;

/** The time limits of one write in a batch. */
export interface WriteTimes {
  /** The time that remains until the write's own deadline. */
  readonly runMsMax: Milliseconds;
  /** When the write must give way, so that the earlier ones commit in time. It then runs again in the next batch. */
  readonly giveWayMs: Milliseconds;
}

/** Makes each write's timeout hold while the batch's other writes run, before it and after it. */
export class BatchTime {
  readonly #clock: Clock;
  readonly #arrivedMs: Milliseconds;
  #hasResult = false;
  #giveWayMs: Milliseconds = Infinity;

  /** @param arrivedMs the time from which the limits of the batch's writes count */
  constructor(clock: Clock, arrivedMs: Milliseconds) {
    this.#clock = clock;
    this.#arrivedMs = arrivedMs;
  }

  /** Returns the limits of the next write, or undefined if it must wait for the next batch. */
  next(limitMs: Milliseconds): WriteTimes | undefined {
    const nowMs = this.#clock.nowMs();
    const waitedMs = nowMs - this.#arrivedMs;
    const giveWayMs = this.#giveWayMs;
    if (this.#hasResult && (waitedMs >= START_MS_MAX || nowMs >= giveWayMs)) return undefined;
    return { runMsMax: limitMs - waitedMs, giveWayMs };
  }

  /** Notes that a write has ended. Returns false if it may have failed only because it gave way. */
  accepts(limitMs: Milliseconds, hasSucceeded: boolean): boolean {
    if (!hasSucceeded && this.#clock.nowMs() >= this.#giveWayMs) return false;
    this.#hasResult = true;
    if (hasSucceeded) this.#giveWayMs = Math.min(this.#giveWayMs, this.#arrivedMs + LATER_SHARE * limitMs);
    return true;
  }
}
