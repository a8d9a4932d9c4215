import type { Milliseconds } from "../../base/ids.ts";

/** An idle bucket allows a burst of one second's worth of tokens. */
const BURST_MS = 1_000;
/** Tolerance for accumulated floating-point error. */
const ROUNDING_MS = 0.001;

/** A token bucket rate limiter. The caller supplies the rate and the current time. */
export class TokenBucket {
  /** The time at which the bucket will be full again. No other state is needed, even if the rate changes. */
  #fullAtMs: Milliseconds = -Infinity;

  /** Takes a token if one is available. */
  take(perSecond: number, nowMs: Milliseconds): boolean {
    const fullAtMs = Math.max(this.#fullAtMs, nowMs);
    if (fullAtMs + 1_000 / perSecond > nowMs + BURST_MS + ROUNDING_MS) return false;
    this.#fullAtMs = fullAtMs + 1_000 / perSecond;
    return true;
  }
}
