import type { LogIndex, PageNumber } from "../base/ids.ts";
import { type FeedChunk, Field, FIELDS } from "./feed.ts";

/**
 * The number of page versions to remember; up to twice as many are kept between cleanups. After more changes
 * than this, removing pages one by one would cost more than the few surviving pages save.
 */
export const RECENT_VERSIONS_MAX = 2_048;

/** Records which pages a database's latest entries changed, so that a reader can keep the others cached. */
export class RecentChanges {
  /** Flattened (index, page number) pairs in index order. */
  #versions: number[] = [];
  /** Every change after this index is in `#versions`. */
  #completeAfter: LogIndex = 0;
  /** At least the current page count. Overestimating it only discards a cache unnecessarily. */
  #pageCount = 0;

  get versionCount(): number {
    return this.#versions.length / 2;
  }

  /** Records a checkpoint. A feed skips checkpointed versions, so earlier changes may be missing. */
  checkpointed(index: LogIndex, pageCount: number): void {
    this.#forgetThrough(index);
    this.#pageCount = Math.max(this.#pageCount, pageCount);
  }

  /** Adds versions from a feed. */
  add(versions: FeedChunk): void {
    // A run has too many pages to remember.
    if (!(versions instanceof Float64Array)) return this.checkpointed(versions.index, versions.pageCount);
    for (let at = 0; at < versions.length; at += FIELDS) {
      const index = versions[at + Field.index] as number;
      const pageCount = versions[at + Field.pageCount] as number;
      // A shrink turns the pages beyond the new end into zeros without adding versions for them.
      if (pageCount < this.#pageCount) this.#forgetThrough(index);
      this.#pageCount = pageCount;
      this.#versions.push(index, versions[at + Field.pageNumber] as number);
    }
    const surplus = this.versionCount - RECENT_VERSIONS_MAX;
    if (surplus >= RECENT_VERSIONS_MAX) this.#forgetThrough(this.#versions[2 * (surplus - 1)] as number);
  }

  /**
   * Returns the pages that may differ between two indexes, which can be given in either order. Returns
   * undefined if any page may differ.
   */
  between(one: LogIndex, other: LogIndex): PageNumber[] | undefined {
    const [low, high] = [Math.min(one, other), Math.max(one, other)];
    if (low < this.#completeAfter) return undefined;
    const versions = this.#versions;
    const pages: PageNumber[] = [];
    for (let at = versions.length - 2; at >= 0 && (versions[at] as number) > low; at -= 2) {
      if ((versions[at] as number) <= high) pages.push(versions[at + 1] as number);
    }
    return pages;
  }

  #forgetThrough(index: LogIndex): void {
    this.#completeAfter = Math.max(this.#completeAfter, index);
    let end = 0;
    while (end < this.#versions.length && (this.#versions[end] as number) <= index) end += 2;
    if (end > 0) this.#versions = this.#versions.slice(end);
  }
}
