import { CLOCK_STEP_MS_MIN, positionsAt } from "../base/history/clock_runs.ts";
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";

/** The minimum interval between two samples. */
const STEP_MS_MIN = 10;
/** The smallest recorded clock step doubles after this many steps, which bounds their number. */
const STEPS_PER_DOUBLING = 64;

export interface IndexRange {
  readonly from: LogIndex;
  readonly to: LogIndex | undefined;
}

/**
 * Maps wall clock times to log indexes, using a bounded number of samples. An entry's time is defined as the
 * highest leader timestamp up to that entry, since the clock last stepped back.
 */
export class HistoryTimes {
  readonly #indexes: LogIndex[] = [];
  readonly #times: Milliseconds[] = [];
  /** The end time of each sample, which is the time of the last entry before the next sample begins. */
  readonly #endTimes: Milliseconds[] = [];
  /** The indexes of the samples at which the clock stepped back. */
  #steps: LogIndex[] = [];
  readonly #countMax: number;
  #stepMs = STEP_MS_MIN;
  #latestMs = 0;
  /** Entries that are appended but not yet published. */
  #pending: { readonly index: LogIndex; readonly wallMs: Milliseconds; readonly mayBeOld: boolean }[] = [];

  constructor(countMax: number = LIMITS.historyTimesMax) {
    this.#countMax = countMax;
  }

  /** The time of the latest published entry, or 0 if none is known. */
  get latestMs(): Milliseconds {
    return this.#latestMs;
  }

  /** @param mayBeOld whether the entry may have been stamped long before it was appended */
  appended(index: LogIndex, wallMs: Milliseconds, mayBeOld = false): void {
    this.#pending.push({ index, wallMs, mayBeOld });
  }

  truncated(from: LogIndex): void {
    this.#pending = this.#pending.filter(({ index }) => index < from);
  }

  published(commitIndex: LogIndex): void {
    let count = 0;
    for (const { index, wallMs, mayBeOld } of this.#pending) {
      if (index > commitIndex) break;
      if (!mayBeOld || wallMs > this.#latestMs) this.#note(index, wallMs);
      count++;
    }
    this.#pending.splice(0, count);
  }

  clear(): void {
    this.#pending = [];
    this.#steps = [];
    this.#indexes.length = 0;
    this.#times.length = 0;
    this.#endTimes.length = 0;
  }

  /** Whether the clock has stepped back, and no pending entry could record that. */
  lacksStep(nowMs: Milliseconds): boolean {
    return this.#pending.length === 0 && this.#isStep(nowMs);
  }

  #isStep(wallMs: Milliseconds): boolean {
    const backMs = this.#latestMs - wallMs;
    return backMs > 0 &&
      backMs > CLOCK_STEP_MS_MIN * 2 ** Math.floor(this.#steps.length / STEPS_PER_DOUBLING);
  }

  #note(index: LogIndex, wallMs: Milliseconds): void {
    const backMs = this.#latestMs - wallMs;
    const isStep = this.#isStep(wallMs);
    if (backMs >= 0 && !isStep) return;
    const last = this.#times.at(-1);
    this.#latestMs = wallMs;
    if (last !== undefined && isStep) this.#steps.push(index);
    else if (last !== undefined && wallMs - last < this.#stepMs) {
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
    this.#steps = this.#steps.filter((step) => step > this.#indexes[0]!);
  }

  /**
   * Returns the range of indexes that contains the last entry written at or before `wallMs`. Entry `from` was
   * written by that time, and all entries after `to` were written later. If `to` is absent, the range extends
   * to the published index. Returns undefined if `wallMs` precedes all samples. For an ambiguous time, this is
   * the earliest possible range.
   */
  around(wallMs: Milliseconds, nowMs: Milliseconds = Infinity): IndexRange | undefined {
    return this.candidates(wallMs, nowMs)[0];
  }

  /** Like `around`, but returns the earliest and the latest possible range. */
  candidates(wallMs: Milliseconds, nowMs: Milliseconds): [IndexRange | undefined, IndexRange | undefined] {
    const [indexes, times, endTimes] = [this.#indexes, this.#times, this.#endTimes];
    if (indexes.length === 0) return [undefined, undefined];
    const starts = [0, ...this.#steps.map((step) => countWhere(indexes, (each) => each < step))];
    const runs = starts.map((first, run) => {
      const last = (starts[run + 1] ?? indexes.length) - 1;
      const found = countWhere(times, (each) => each <= wallMs, first, last + 1) - 1;
      const [startMs, endMs] = found < first ? [-Infinity, -Infinity] : [times[found]!, endTimes[found]!];
      const nextMs = found < last ? times[found + 1]! : Infinity;
      const [beforeMs, afterMs] = endMs > wallMs ? [startMs, endMs] : [endMs, nextMs];
      return { firstMs: times[first]!, lastMs: endTimes[last]!, last, found, beforeMs, afterMs };
    });
    const { from, to } = positionsAt(runs, wallMs, nowMs);
    const rangeOf = (at: number): IndexRange | undefined =>
      at < 0 ? undefined : { from: indexes[at]!, to: indexes[at + 1] };
    return [rangeOf(from), rangeOf(to)];
  }

  /** Returns the last entry of a range if the whole range was written by `wallMs`, and otherwise undefined. */
  lastBy({ to }: IndexRange, wallMs: Milliseconds, publishedIndex: LogIndex): LogIndex | undefined {
    const last = to === undefined ? publishedIndex : to - 1;
    return (this.notBefore(last) ?? Infinity) <= wallMs ? last : undefined;
  }

  stepsBackAfter(index: LogIndex): boolean {
    return (this.#steps.at(-1) ?? 0) > index;
  }

  /** Returns the first entry after `index` at which the clock stepped back to well before `wallMs`. */
  stepBelow(wallMs: Milliseconds, index: LogIndex): LogIndex | undefined {
    return this.#steps.find((step) => step > index && this.notBefore(step)! < wallMs - CLOCK_STEP_MS_MIN);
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
    // second. A pair never spans a clock step.
    const steps = new Set(this.#steps);
    let count = 0;
    for (const [at, index] of this.#indexes.entries()) {
      if (at % 2 === 0 || steps.has(index)) {
        this.#indexes[count] = index;
        this.#times[count++] = this.#times[at]!;
      }
      this.#endTimes[count - 1] = this.#endTimes[at]!;
    }
    this.#indexes.length = this.#times.length = this.#endTimes.length = count;
  }
}

/** Returns the first position in a sorted range whose value does not satisfy `isBelow`. */
function countWhere(
  values: readonly number[],
  isBelow: (value: number) => boolean,
  low = 0,
  high: number = values.length,
): number {
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBelow(values[middle] as number)) low = middle + 1;
    else high = middle;
  }
  return low;
}
