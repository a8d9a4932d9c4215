import type { Milliseconds } from "../../base/ids.ts";

/** An overload ends this long after its last timeout or rejection. Clients pause for up to 1 s before a retry. */
export const OVERLOAD_MS = 2_000;
/** The shortest period over which throughput is measured. Results arrive in batches, so less would be noisy. */
const PERIOD_MS = 500;
/** The part of its timeout that an admitted request is expected to need. The rest absorbs variation. */
export const TIMEOUT_SHARE = 1 / 3;

/** Counts requests in progress, and measures how many of them can finish within a timeout. */
export class Backlog {
  count = 0;
  /** The number of requests that finished in time. */
  servedCount = 0;
  #period: { readonly startMs: Milliseconds; readonly servedCount: number } | undefined;
  #servedPerMs = 0;
  #overloadedUntilMs: Milliseconds = -Infinity;
  /** The longest timeout that expired during the overload. */
  #missedMs: Milliseconds = 0;

  /**
   * Starts or prolongs an overload.
   * @param servedCount the number of requests that finished while one waited for all of its timeout
   */
  onMissed(timeoutMs: Milliseconds, servedCount: number, nowMs: Milliseconds): void {
    if (nowMs >= this.#overloadedUntilMs) {
      this.#missedMs = 0;
      this.#servedPerMs = servedCount / timeoutMs;
      this.#period = { startMs: nowMs, servedCount: this.servedCount };
    }
    this.#missedMs = Math.max(this.#missedMs, timeoutMs);
    this.prolong(nowMs);
  }

  prolong(nowMs: Milliseconds): void {
    this.#overloadedUntilMs = nowMs + OVERLOAD_MS;
  }

  /** Returns how many requests may be ahead of a new one. There is no limit unless similar timeouts expire. */
  countMax(timeoutMs: Milliseconds, nowMs: Milliseconds): number {
    const period = this.#period;
    if (period === undefined || nowMs >= this.#overloadedUntilMs) return Infinity;
    if (timeoutMs > 2 * this.#missedMs) return Infinity;
    if (nowMs - period.startMs >= PERIOD_MS) {
      const servedPerMs = (this.servedCount - period.servedCount) / (nowMs - period.startMs);
      this.#servedPerMs = (this.#servedPerMs + servedPerMs) / 2;
      this.#period = { startMs: nowMs, servedCount: this.servedCount };
    }
    return this.#servedPerMs * timeoutMs * TIMEOUT_SHARE;
  }
}
