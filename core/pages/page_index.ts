import { assert } from "../base/assert.ts";
import type { LogIndex, LogPosition, PageNumber } from "../base/ids.ts";
import { type FeedChunk, Field, FIELDS, versionCount } from "./feed.ts";
import { continuesRun, findInRuns, type PageRun, type PageVersion, withPagesOf } from "./page_run.ts";

/**
 * A special position for a page that reads as zeros. This happens when the database shrank past the page and
 * the page has not been written since.
 */
export const ZERO_PAGE = -1;
const ZEROS: PageVersion = { position: ZERO_PAGE, checksum: 0 };

/** Each version is stored as three numbers: index, position and checksum. */
const VERSION_LENGTH = 3;
/**
 * The number of pages to examine for cleanup each time a version is added, so that checkpointed pages are
 * removed incrementally.
 */
const CLEANED_PER_VERSION = 2;

/**
 * Maps the pages of one database to their versions in the log. A page without a version at the requested
 * index is read from the `.db` file. Each reader builds its own index from the database's feed.
 */
export class PageIndex {
  /** Maps each page number to flattened (index, position, checksum) triples in index order. */
  readonly #versions = new Map<PageNumber, number[]>();
  /** Most versions of large transactions, in index order. They are not in `#versions`. */
  #large: { readonly index: LogIndex; readonly runs: PageRun[] }[] = [];
  /** Flattened (index, page count) pairs in index order. Never empty. */
  #sizes: number[];
  /**
   * Flattened (index, page count) pairs for the entries that shrank the database. A database can shrink and
   * then grow again without writing every new page, because SQLite does not write a page that is allocated
   * and freed in the same transaction. With these pairs, every node reads such a page as zeros, whether or
   * not a checkpoint has truncated its file (promise 4).
   */
  #shrinks: number[] = [];
  /** The checkpoint index. Versions at or before this index are ignored, because the `.db` file has them. */
  #fileIndex: LogIndex;
  /** A cursor that cycles through the pages for incremental cleanup. */
  #cleaning = this.#versions.entries();

  /** @param pageCount size of the `.db` file in pages, in effect from `index` on */
  constructor(index: LogIndex = 0, pageCount = 0) {
    this.#fileIndex = index;
    this.#sizes = [index, pageCount];
  }

  /**
   * Adds versions from a feed. A transaction may be split across calls.
   *
   * @param keepFrom the oldest index that can still be read; versions needed only for older states are
   * discarded
   */
  add(versions: FeedChunk, keepFrom: LogIndex): void {
    if (!(versions instanceof Float64Array)) return this.#addRun(versions);
    for (let at = 0; at < versions.length; at += FIELDS) {
      const index = versions[at + Field.index] as number;
      const pageNumber = versions[at + Field.pageNumber] as number;
      const position = versions[at + Field.position] as number;
      this.#resize(index, versions[at + Field.pageCount] as number);
      this.#push(pageNumber, index, position, versions[at + Field.checksum] as number, keepFrom);
      for (let i = 0; i < CLEANED_PER_VERSION; i++) this.#cleanOne();
    }
    const sizes = this.#sizes;
    while (sizes.length > 2 && (sizes[2] as number) <= keepFrom) sizes.splice(0, 2);
  }

  #addRun(run: PageRun): void {
    const runs = this.#large.at(-1)?.runs;
    if (runs !== undefined && continuesRun(runs.at(-1)!, run)) runs.push(run);
    else this.#large.push({ index: run.index, runs: [run] });
    this.#resize(run.index, run.pageCount);
  }

  /** Records a checkpoint at `index`. Older states can no longer be read. */
  checkpointed(index: LogIndex, pageCount: number): void {
    this.#fileIndex = index;
    this.#large = this.#large.filter((large) => large.index > index);
    dropThrough(this.#shrinks, index);
    dropThrough(this.#sizes, index);
    this.#sizes.unshift(index, pageCount);
  }

  /** Like `find`, but returns only the position. */
  locate(pageNumber: PageNumber, at: LogIndex): LogPosition | undefined {
    return this.find(pageNumber, at)?.position;
  }

  /**
   * Returns the page's latest version at or before `at`, or undefined if the page is in the `.db` file. The
   * version's position may be ZERO_PAGE.
   */
  find(pageNumber: PageNumber, at: LogIndex): PageVersion | undefined {
    const versions = this.#versions.get(pageNumber) ?? [];
    let i = versions.length - VERSION_LENGTH;
    while (i >= 0 && (versions[i] as number) > at) i -= VERSION_LENGTH;
    const index = i >= 0 && (versions[i] as number) > this.#fileIndex ? versions[i] as number : 0;
    for (let number = this.#large.length - 1; number >= 0; number--) {
      const large = this.#large[number]!;
      const version = large.index > index && large.index <= at
        ? findInRuns(large.runs, pageNumber)
        : undefined;
      if (version !== undefined) return this.#shrankBelow(pageNumber, large.index, at) ? ZEROS : version;
    }
    if (this.#shrankBelow(pageNumber, index, at)) return ZEROS;
    return index === 0
      ? undefined
      : { position: versions[i + 1] as number, checksum: versions[i + 2] as number };
  }

  /**
   * Returns the smallest page count to which the database shrank at or before `at`, or Infinity. Pages beyond
   * that count in the `.db` file are stale.
   */
  smallestPageCount(at: LogIndex): number {
    let smallest = Infinity;
    for (let i = 0; i < this.#shrinks.length; i += 2) {
      if ((this.#shrinks[i] as number) <= at) smallest = Math.min(smallest, this.#shrinks[i + 1] as number);
    }
    return smallest;
  }

  pageCountAt(at: LogIndex): number {
    const sizes = this.#sizes;
    for (let i = sizes.length - 2; i >= 0; i -= 2) {
      if ((sizes[i] as number) <= at) return sizes[i + 1] as number;
    }
    return 0;
  }

  /** Like `find`, but returns only a version that is in the log. */
  findLogged(pageNumber: PageNumber, at: LogIndex): PageVersion | undefined {
    const version = this.find(pageNumber, at);
    return version === ZEROS ? undefined : version;
  }

  /**
   * Returns the pages that have a version after `from` and at or before `to`, or undefined if there are more than
   * `countMax`. `from` must not precede the checkpoint. If `to` is no longer readable, a page is omitted when a
   * later version has replaced the one in the range.
   */
  writtenBetween(from: LogIndex, to: LogIndex, countMax = Infinity): PageNumber[] | undefined {
    const large = this.#large.filter(({ index }) => index > from && index <= to).map(({ runs }) => runs);
    if (large.some((runs) => runs.length * versionCount(runs[0]!) > countMax)) return undefined;
    const pages: PageNumber[] = [];
    for (const [pageNumber, versions] of this.#versions) {
      let at = versions.length - VERSION_LENGTH;
      while (at >= 0 && (versions[at] as number) > to) at -= VERSION_LENGTH;
      if (at >= 0 && (versions[at] as number) > from) pages.push(pageNumber);
    }
    const all = withPagesOf(large.flat(), pages);
    return all.length > countMax ? undefined : Array.from(all);
  }

  /** The number of pages indexed outside runs, including checkpointed ones that await cleanup. */
  get size(): number {
    return this.#versions.size;
  }

  #shrankBelow(pageNumber: PageNumber, after: LogIndex, at: LogIndex): boolean {
    const shrinks = this.#shrinks;
    for (let i = 0; i < shrinks.length; i += 2) {
      const index = shrinks[i] as number;
      if (index > after && index <= at && (shrinks[i + 1] as number) < pageNumber) return true;
    }
    return false;
  }

  #resize(index: LogIndex, pageCount: number): void {
    const before = this.#sizes.at(-1) as number;
    if (pageCount < before) this.#shrinks.push(index, pageCount);
    if (pageCount !== before) this.#sizes.push(index, pageCount);
  }

  #push(
    pageNumber: PageNumber,
    index: LogIndex,
    position: LogPosition,
    checksum: number,
    keepFrom: LogIndex,
  ): void {
    const versions = this.#versions.get(pageNumber);
    if (versions === undefined) {
      this.#versions.set(pageNumber, [index, position, checksum]);
      return;
    }
    const newest = versions.at(-VERSION_LENGTH) as number;
    assert(newest < index, () => `Page ${pageNumber} has a version at ${newest}, cannot add one at ${index}`);
    versions.push(index, position, checksum);
    // Keep the latest version at or before `keepFrom`, and all later ones.
    let count = 0;
    while (
      count + VERSION_LENGTH < versions.length && (versions[count + VERSION_LENGTH] as number) <= keepFrom
    ) count += VERSION_LENGTH;
    if (count > 0) versions.splice(0, count);
  }

  /** Examines the next page, and removes it if all of its versions are checkpointed. */
  #cleanOne(): void {
    const { done, value } = this.#cleaning.next();
    if (done) this.#cleaning = this.#versions.entries();
    else if ((value[1].at(-VERSION_LENGTH) as number) <= this.#fileIndex) this.#versions.delete(value[0]);
  }
}

/** @param pairs flattened (index, value) pairs */
function dropThrough(pairs: number[], index: LogIndex): void {
  while (pairs.length > 0 && (pairs[0] as number) <= index) pairs.splice(0, 2);
}
