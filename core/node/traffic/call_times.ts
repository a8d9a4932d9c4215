import type { Milliseconds } from "../../base/ids.ts";

/** Each bucket's upper bound is 19% above the previous one, so a percentile is accurate to within 10%. */
const BUCKETS_PER_DOUBLING = 4;
const SHORTEST_MS = 0.01;
/** The buckets cover latencies up to 40 minutes, which no call exceeds. */
const BUCKET_COUNT = 28 * BUCKETS_PER_DOUBLING;

export interface CallSummary {
  readonly count: number;
  /** Null if no call was timed. */
  readonly medianMs: Milliseconds | null;
  readonly p99Ms: Milliseconds | null;
}

/** The call count and latency histogram since the last `take`. */
export class CallTimes {
  readonly #buckets = new Uint32Array(BUCKET_COUNT);
  #timedCount = 0;
  /** The number of calls, including those that were not timed. */
  count = 0;

  time(ms: Milliseconds): void {
    const doublings = Math.log2(Math.max(ms, SHORTEST_MS) / SHORTEST_MS);
    const at = Math.min(BUCKET_COUNT - 1, Math.floor(doublings * BUCKETS_PER_DOUBLING));
    this.#buckets[at]!++;
    this.#timedCount++;
  }

  /** Returns the summary and resets the counts. */
  take(): CallSummary {
    const summary = { count: this.count, medianMs: this.#percentile(0.5), p99Ms: this.#percentile(0.99) };
    this.#buckets.fill(0);
    this.#timedCount = this.count = 0;
    return summary;
  }

  #percentile(share: number): Milliseconds | null {
    if (this.#timedCount === 0) return null;
    let left = Math.ceil(share * this.#timedCount);
    const at = this.#buckets.findIndex((count) => (left -= count) <= 0);
    const ms = SHORTEST_MS * 2 ** ((at + 0.5) / BUCKETS_PER_DOUBLING);
    return Number(ms.toPrecision(2));
  }
}
