/** Serves and records the page reads of one query. See the README for why the result is sufficient. */
import type { PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { BtreePage, PageType } from "../changes/btree_file.ts";
import type { ViewSource } from "../page_source.ts";
import { type MarkKey, markOf, WHOLE_PAGE } from "./cell_marks.ts";
import { COPIES_BYTES, type PageCopies } from "./page_copies.ts";
import { LEAF_PARTS_MAX, partCountOf, slotsOf, writeParent, writePart } from "./split_leaf.ts";

/** In a smaller file, no overflow page starts like a b-tree page. Parts are numbered from here. */
export const FIRST_PART = 2 ** 25;
/** A query that reads more pages and parts counts as a scan. This allows for 100 rows found through an index. */
const READS_MAX = 320;
/** So does a query that reads more consecutive parts. It uses most of each leaf, so marks would gain little. */
const CONSECUTIVE_MAX = 32;
/**
 * A scan through an index returns to its split leaves, and reads a part for each row. If those leaves have many
 * parts and the scan has only just begun, it is cheaper to restart it.
 */
const RESTART = { partsMin: 1_024, readsMax: 2 * READS_MAX };
/** The page numbers per split leaf. An odd number spreads the parts over SQLite's hash table. */
const STRIDE = LEAF_PARTS_MAX + 1;
/** The size that the file must appear to have while it contains parts. */
export const SPLIT_PAGE_COUNT = FIRST_PART + READS_MAX * STRIDE;
const NO_MARKS = new Float64Array();

/** A result stays valid while each `marks[i]` stays in `pages[i]`. */
export interface ReadSet {
  /** In ascending order. A page appears once for each of its marks. */
  readonly pages: Uint32Array;
  /** May be empty, which means that every page counts as a whole. */
  readonly marks: Float64Array;
}

export class PageRecording {
  readonly #source: ViewSource;
  readonly #copies: PageCopies;
  /** Undefined once the query depends on whole pages. */
  #key: MarkKey | undefined;
  /** The real pages that were read. It stops growing after `livePagesMax`. */
  readonly #pages = new Set<PageNumber>();
  /** In the order of their parts' page numbers. A leaf appears again if SQLite evicts and rereads it. */
  readonly #splitLeaves: PageNumber[] = [];
  /** The parts that were read, by leaf. */
  readonly #parts = new Map<PageNumber, number[]>();
  /** The number of parts in `#splitLeaves`. */
  #partCount = 0;
  #readCount = 0;
  #consecutiveCount = 0;
  #lastPart: PageNumber = 0;
  #wasAtEdge = false;
  /** Set this if a statement may have stopped at an interior index entry. Index pages then count as a whole. */
  hasProbed = false;
  /** Whether a read may fail in order to restart a scan. */
  mayInterrupt = false;
  /** If set, the run's outcome is invalid, and the query must run again without splitting. */
  mustRestart = false;

  /** @param key without it, no leaf is split */
  constructor(source: ViewSource, copies: PageCopies, key: MarkKey | undefined) {
    this.#source = source;
    this.#copies = copies;
    this.#key = key;
  }

  get isSplitting(): boolean {
    return this.#key !== undefined;
  }

  get hasSplit(): boolean {
    return this.#splitLeaves.length > 0;
  }

  get pageCount(): number {
    return this.#pages.size;
  }

  /** Makes every page count as a whole. SQLite can still read the parts of leaves that are already split. */
  stopSplitting(): void {
    this.#key = undefined;
  }

  /** Adds pages that were used without SQLite. They must include the pages that lead to them from the root. */
  addPages(pages: Iterable<PageNumber>): void {
    this.stopSplitting();
    for (const pageNumber of pages) if (this.#pages.add(pageNumber).size > LIMITS.livePagesMax) return;
  }

  /** Like `source.readPage`, for any page but the first. */
  readPage(pageNumber: PageNumber, into: Uint8Array): boolean {
    if (++this.#readCount > READS_MAX) this.stopSplitting();
    if (pageNumber >= FIRST_PART && this.hasSplit) return this.#readPart(pageNumber, into);
    if (this.#pages.size <= LIMITS.livePagesMax) this.#pages.add(pageNumber);
    // Copying further pages would evict the scan's first pages before its next run.
    const isCopied = this.isSplitting || this.#pages.size * into.length <= COPIES_BYTES;
    if (!isCopied) return this.#source.readPage(pageNumber, into);
    const bytes = this.#copies.page(this.#source, pageNumber);
    const isLeaf = bytes[0] === PageType.tableLeaf || bytes[0] === PageType.indexLeaf;
    if (!(this.isSplitting && isLeaf && this.#split(pageNumber, into))) into.set(bytes);
    return true;
  }

  #split(pageNumber: PageNumber, into: Uint8Array): boolean {
    const leaf = this.#page(pageNumber);
    if (!writeParent(leaf, FIRST_PART + this.#splitLeaves.length * STRIDE, into)) {
      this.#detectScan(pageNumber, true);
      return false;
    }
    this.#splitLeaves.push(pageNumber);
    this.#partCount += partCountOf(leaf);
    if (!this.#parts.has(pageNumber)) this.#parts.set(pageNumber, []);
    return true;
  }

  #readPart(partNumber: PageNumber, into: Uint8Array): boolean {
    const pageNumber = this.#splitLeaves[Math.floor((partNumber - FIRST_PART) / STRIDE)];
    const isEarlyScan = this.#readCount > READS_MAX && this.#readCount <= RESTART.readsMax;
    this.mustRestart ||= this.mayInterrupt && isEarlyScan && this.#partCount >= RESTART.partsMin;
    // SQLite reports a missing part as corrupt, which ends the statement.
    if (pageNumber === undefined || this.mustRestart) return false;
    const leaf = this.#page(pageNumber);
    const part = (partNumber - FIRST_PART) % STRIDE;
    if (this.isSplitting) {
      const parts = this.#parts.get(pageNumber)!;
      if (!parts.includes(part)) parts.push(part);
      this.#detectScan(partNumber, part === 0 || part === partCountOf(leaf) - 1);
    }
    return writePart(leaf, part, into);
  }

  /** A scan moves to a neighboring part, or from the edge of one leaf to the edge of another. */
  #detectScan(partNumber: PageNumber, isAtEdge: boolean): void {
    const isNext = Math.abs(partNumber - this.#lastPart) === 1 || (isAtEdge && this.#wasAtEdge);
    this.#consecutiveCount = isNext ? this.#consecutiveCount + 1 : 1;
    this.#lastPart = partNumber;
    this.#wasAtEdge = isAtEdge;
    if (this.#consecutiveCount > CONSECUTIVE_MAX) this.stopSplitting();
  }

  /** The result is valid until another page is read. */
  #page(pageNumber: PageNumber): BtreePage {
    return new BtreePage(pageNumber, this.#copies.page(this.#source, pageNumber), this.#source.pageSize);
  }

  /** Returns undefined if the query read too many pages. */
  finish(): ReadSet | undefined {
    if (this.#pages.size > LIMITS.livePagesMax) return undefined;
    const sorted = new Uint32Array([...this.#pages]).sort();
    if (this.#key === undefined) return { pages: sorted, marks: NO_MARKS };
    const pages: PageNumber[] = [];
    const marks: number[] = [];
    for (const pageNumber of sorted) {
      this.#addMarks(pageNumber, this.#key, marks);
      if (marks.length === pages.length) marks.push(WHOLE_PAGE);
      while (pages.length < marks.length) pages.push(pageNumber);
    }
    return { pages: new Uint32Array(pages), marks: new Float64Array(marks) };
  }

  /** Adds no marks if the query depends on the whole page. */
  #addMarks(pageNumber: PageNumber, key: MarkKey, marks: number[]): void {
    const parts = this.#parts.get(pageNumber);
    const type = this.#copies.page(this.#source, pageNumber)[0];
    if (parts === undefined && type !== PageType.tableInterior && type !== PageType.indexInterior) return;
    const page = this.#page(pageNumber);
    if (this.hasProbed && !page.hasRowids) return;
    for (const part of parts ?? []) {
      const { first, last } = slotsOf(page, part);
      for (let slot = first; slot <= last; slot++) marks.push(markOf(page, slot, key));
    }
    if (page.isLeaf) return;
    for (let slot = 0; slot <= page.cellCount; slot++) {
      if (this.#pages.has(page.child(slot))) marks.push(markOf(page, slot, key));
    }
  }
}
