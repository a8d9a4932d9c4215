import type { LogIndex } from "../base/ids.ts";

/** The number of transactions in each of a database's log entries. Consecutive equal counts take no extra memory. */
export class TransactionCounts {
  /** The first index of each run of equal counts, in ascending order. */
  readonly #starts: LogIndex[] = [];
  readonly #counts: number[] = [];

  /** @param count 0 if it is unknown */
  append(index: LogIndex, count: number): void {
    if (count === (this.#counts.at(-1) ?? 0)) return;
    this.#starts.push(index);
    this.#counts.push(count);
  }

  /** Returns the count of an entry that changed the database, or 0 if it is unknown. */
  at(index: LogIndex): number {
    return this.#counts[this.#runsThrough(index) - 1] ?? 0;
  }

  /** Reverts the entries from `index` onward. */
  dropFrom(index: LogIndex): void {
    this.#starts.length = this.#counts.length = this.#runsThrough(index - 1);
  }

  /** Discards the runs that end before `index`. */
  forgetBefore(index: LogIndex): void {
    const count = this.#runsThrough(index) - 1;
    this.#starts.splice(0, count);
    this.#counts.splice(0, count);
  }

  #runsThrough(index: LogIndex): number {
    let [low, high] = [0, this.#starts.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#starts[middle]! <= index) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
