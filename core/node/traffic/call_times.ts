import type { Milliseconds } from "../../base/ids.ts";

/** Each bucket's upper bound is 19% above the previous one, so a percentile is accurate to within 10%. */
const BUCKETS_PER_DOUBLING = 4;
const SHORTEST_MS = 0.01;
/** The buckets cover latencies up to 40 minutes, which no call exceeds. */
const BUCKET_COUNT = 28 * BUCKETS_PER_DOUBLING;
/** The exported bounds double from 0.08 ms to 42 s. */
const EXPORTED_DOUBLINGS = [...Array.from({ length: 20 }, (_, at) => at + 3), Infinity];

/** Latencies in seconds, with cumulative counts. */
export interface Histogram {
  readonly buckets: readonly (readonly [bound: number, count: number])[];
  readonly sum: number;
}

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
  #timedMs = 0;
  readonly #totals = new Float64Array(BUCKET_COUNT);
  #totalMs = 0;
  /** The number of calls, including those that were not timed. */
  count = 0;

  time(ms: Milliseconds): void {
    const doublings = Math.log2(Math.max(ms, SHORTEST_MS) / SHORTEST_MS);
    const at = Math.min(BUCKET_COUNT - 1, Math.floor(doublings * BUCKETS_PER_DOUBLING));
    this.#buckets[at]!++;
    this.#timedCount++;
    this.#timedMs += ms;
  }

  /** Returns the summary and resets the counts. */
  take(): CallSummary {
    const summary = { count: this.count, medianMs: this.#percentile(0.5), p99Ms: this.#percentile(0.99) };
    // Each timed call also represents its share of the calls that were not timed.
    const weight = this.count / Math.max(1, this.#timedCount);
    this.#buckets.forEach((count, at) => this.#totals[at]! += count * weight);
    this.#totalMs += this.#timedMs * weight;
    this.#buckets.fill(0);
    this.#timedMs = this.#timedCount = this.count = 0;
    return summary;
  }

  /** Returns the latencies of all calls before the last `take`. */
  histogram(): Histogram {
    const buckets = EXPORTED_DOUBLINGS.map((doublings) => {
      const count = this.#totals.subarray(0, doublings * BUCKETS_PER_DOUBLING).reduce((a, b) => a + b);
      return [SHORTEST_MS * 2 ** doublings / 1_000, Math.round(count)] as const;
    });
    return { buckets, sum: this.#totalMs / 1_000 };
  }

  #percentile(share: number): Milliseconds | null {
    if (this.#timedCount === 0) return null;
    let left = Math.ceil(share * this.#timedCount);
    const at = this.#buckets.findIndex((count) => (left -= count) <= 0);
    const ms = SHORTEST_MS * 2 ** ((at + 0.5) / BUCKETS_PER_DOUBLING);
    return Number(ms.toPrecision(2));
  }
}
