import type { LogIndex, Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";

/** The minimum interval between two samples. */
const STEP_MS_MIN = 10;

/**
 * Maps wall clock times to log indexes, using a bounded number of samples. An entry's time is defined as the
 * highest leader timestamp in the log up to that entry. Times therefore never decrease, even if leaders'
 * clocks differ, and all nodes with the same log agree on them.
 */
export class HistoryTimes {
  readonly #indexes: LogIndex[] = [];
  readonly #times: Milliseconds[] = [];
  /** The end time of each sample, which is the time of the last entry before the next sample begins. */
  readonly #endTimes: Milliseconds[] = [];
  readonly #countMax: number;
  #stepMs = STEP_MS_MIN;
  #latestMs = 0;
  /** Entries that are appended but not yet published. */
  #pending: { readonly index: LogIndex; readonly wallMs: Milliseconds }[] = [];

  constructor(countMax: number = LIMITS.historyTimesMax) {
    this.#countMax = countMax;
  }

  /** The time of the latest published entry, or 0 if none is known. */
  get latestMs(): Milliseconds {
    return this.#latestMs;
  }

  appended(index: LogIndex, wallMs: Milliseconds): void {
    this.#pending.push({ index, wallMs });
  }

  truncated(from: LogIndex): void {
    this.#pending = this.#pending.filter(({ index }) => index < from);
  }

  published(commitIndex: LogIndex): void {
    let count = 0;
    for (const { index, wallMs } of this.#pending) {
      if (index > commitIndex) break;
      this.#note(index, wallMs);
      count++;
    }
    this.#pending.splice(0, count);
  }

  clear(): void {
    this.#pending = [];
    this.#indexes.length = 0;
    this.#times.length = 0;
    this.#endTimes.length = 0;
  }

  #note(index: LogIndex, wallMs: Milliseconds): void {
    if (wallMs <= this.#latestMs) return;
    const last = this.#times.at(-1);
    this.#latestMs = wallMs;
    if (last !== undefined && wallMs - last < this.#stepMs) {
      this.#endTimes[this.#endTimes.length - 1] = wallMs;
      return;
    }
    this.#indexes.push(index);
    this.#times.push(wallMs);
    this.#endTimes.push(wallMs);
    if (this.#indexes.length > this.#countMax) this.#thinOut();
  }

  /** Discards the samples that are needed only for entries before `index`. */
  forgetBefore(index: LogIndex): void {
    let count = 0;
    // Keep one earlier sample as a lower bound for the entries that follow it.
    while (count + 1 < this.#indexes.length && (this.#indexes[count + 1] as LogIndex) <= index) count++;
    this.#indexes.splice(0, count);
    this.#times.splice(0, count);
    this.#endTimes.splice(0, count);
  }

  /**
   * Returns the range of indexes that contains the last entry written at or before `wallMs`. Entry `from` was
   * written by that time, and all entries after `to` were written later. If `to` is absent, the range extends
   * to the published index. Returns undefined if `wallMs` precedes all samples.
   */
  around(wallMs: Milliseconds): { readonly from: LogIndex; readonly to: LogIndex | undefined } | undefined {
    const at = countWhere(this.#times, (each) => each <= wallMs);
    const from = this.#indexes[at - 1];
    return from === undefined ? undefined : { from, to: this.#indexes[at] };
  }

  /** Returns an upper bound on the time at which entry `index` was written, or undefined if none is known. */
  notBefore(index: LogIndex): Milliseconds | undefined {
    const at = countWhere(this.#indexes, (each) => each <= index) - 1;
    return at < 0 || this.#indexes[at] === index ? this.#times[Math.max(at, 0)] : this.#endTimes[at];
  }

  /**
   * Returns the time of the latest sample at or before entry `index`, or undefined if the entry is older than
   * all samples.
   */
  notAfter(index: LogIndex): Milliseconds | undefined {
    return this.#times[countWhere(this.#indexes, (each) => each <= index) - 1];
  }

  #thinOut(): void {
    this.#stepMs *= 2;
    // Merge the samples in pairs. Each pair keeps the start of its first sample and the end time of its
    // second.
    this.#endTimes.forEach((endMs, i, all) => all[i] = all[i + 1] ?? endMs);
    for (const list of [this.#indexes, this.#times, this.#endTimes]) {
      const kept = list.filter((_, i) => i % 2 === 0);
      list.length = 0;
      for (const value of kept) list.push(value);
    }
  }
}

/** Returns the number of leading values in a sorted list that satisfy `isBelow`. */
function countWhere(values: readonly number[], isBelow: (value: number) => boolean): number {
  let low = 0;
  let high = values.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBelow(values[middle] as number)) low = middle + 1;
    else high = middle;
  }
  return low;
}
