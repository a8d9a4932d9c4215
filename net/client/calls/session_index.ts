import { isFromOtherLog } from "../../../core/base/history/index_range.ts";

/**
 * The log index that a read at level `index` must reach in one cluster. An index from another cluster's Raft log
 * cannot be compared with it. After the client sees one, or follows a move, its reads are therefore linearizable
 * until one of them returns an index that covers everything before.
 */
export class SessionIndex {
  #highest = 0;
  /** The number of events that `#highest` may not cover, and how many of them it is known to cover. */
  #eventCount = 0;
  #coveredCount = 0;

  get highest(): number {
    return this.#highest;
  }

  /** Undefined if the next read must be linearizable. */
  get required(): number | undefined {
    return this.#coveredCount === this.#eventCount ? this.#highest : undefined;
  }

  invalidate(): void {
    this.#eventCount++;
  }

  /** Records an index from any cluster. */
  onBookmark(index: number): void {
    if (this.#isForeign(index)) this.invalidate();
    else if (index > this.#highest) this.#highest = index;
  }

  /** Records an index that the cluster returned. It may have started a new Raft log, or be behind a fleet's proxy. */
  onResponse(index: number): void {
    this.onBookmark(index);
    if (this.#isForeign(index)) this.#highest = index;
  }

  /** Call this before a linearizable read. Pass the read's index to the returned function, instead of `onResponse`. */
  renew(): (index: number) => void {
    const count = this.#eventCount;
    return (index) => {
      const isCurrent = count === this.#eventCount;
      this.onResponse(index);
      if (isCurrent) this.#coveredCount = this.#eventCount;
    };
  }

  #isForeign(index: number): boolean {
    return this.#highest > 0 && isFromOtherLog(index, this.#highest);
  }
}
