/**
 * Records which cells a query reads. SQLite asks the file only for pages, so each leaf is presented as an
 * interior page whose children, called parts, hold one cell each. The parts that SQLite then reads are the key
 * ranges that its cursors visited, including the empty ones.
 */
import type { PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { type MarkKey, markOf, WHOLE_PAGE } from "./cell_marks.ts";
import { BtreePage, PageType } from "../changes/btree_file.ts";
import type { PageCopies } from "./page_copies.ts";
import type { ViewSource } from "../page_source.ts";

/** In a smaller file, no overflow page starts like a b-tree page. Parts are numbered from here. */
export const FIRST_PART = 2 ** 25;
/** After this many parts or split leaves, further leaves stay whole. This bounds the cost for a scan. */
const SPLITS_MAX = 256;
/** More than the cells in any page. */
const STRIDE = 11_003;
export const SPLIT_PAGE_COUNT = FIRST_PART + SPLITS_MAX * STRIDE;

/** What a result depends on: `marks[i]` must stay in `pages[i]`. The pages ascend, and can repeat. */
export interface ReadSet {
  readonly pages: Uint32Array;
  readonly marks: Float64Array;
}

export class PageRecording {
  /** The first byte of each page that SQLite read. */
  readonly #types = new Map<PageNumber, number>();
  /** The leaves that were split, with the parts that SQLite read. */
  readonly #splits = new Map<PageNumber, { readonly first: PageNumber; readonly parts: Set<number> }>();
  readonly #splitOrder: PageNumber[] = [];
  readonly #source: ViewSource;
  readonly #copies: PageCopies;
  readonly #scratch: Uint8Array;
  readonly #key: MarkKey | undefined;
  readonly isSplitting: boolean;
  #partCount = 0;

  constructor(source: ViewSource, copies: PageCopies, key: MarkKey | undefined) {
    this.#source = source;
    this.#copies = copies;
    this.#scratch = new Uint8Array(source.pageSize);
    this.#key = key;
    this.isSplitting = key !== undefined;
  }

  /** Equivalent to `source.readPage` for any page but the first. */
  readPage(pageNumber: PageNumber, into: Uint8Array): boolean {
    if (this.isSplitting && pageNumber >= FIRST_PART) return this.#readPart(pageNumber, into);
    if (this.#types.size > LIMITS.livePagesMax) return this.#source.readPage(pageNumber, into);
    const isFound = this.#copies.readPage(this.#source, pageNumber, into);
    const type = isFound ? into[0]! : 0;
    this.#types.set(pageNumber, type);
    const isLeaf = type === PageType.tableLeaf || type === PageType.indexLeaf;
    const isAffordable = Math.max(this.#partCount, this.#splits.size) < SPLITS_MAX;
    if (this.isSplitting && isLeaf && isAffordable) this.#split(pageNumber, into);
    // A leaf that SQLite evicted and now reads whole must count as a whole.
    else this.#splits.get(pageNumber)?.parts.add(-1);
    return isFound;
  }

  #split(pageNumber: PageNumber, into: Uint8Array): void {
    const leaf = this.#page(pageNumber);
    const count = partCount(leaf);
    if (count < 2) return;
    const first = this.#splits.get(pageNumber)?.first ?? FIRST_PART + this.#splitOrder.length * STRIDE;
    // A table's divider repeats the rowid to its left. An index's divider is an entry of its own.
    const dividers: number[] = [];
    for (let part = 0; part < count - 1; part++) {
      leaf.locate(leaf.hasRowids ? part : 2 * part + 1, true, dividers);
    }
    const type = leaf.hasRowids ? PageType.tableInterior : PageType.indexInterior;
    if (!this.#write(into, type, dividers, first)) return into.set(this.#scratch);
    if (this.#splits.has(pageNumber)) return;
    this.#splits.set(pageNumber, { first, parts: new Set() });
    this.#splitOrder.push(pageNumber);
  }

  #readPart(partNumber: PageNumber, into: Uint8Array): boolean {
    const pageNumber = this.#splitOrder[Math.floor((partNumber - FIRST_PART) / STRIDE)];
    if (pageNumber === undefined) return false;
    const [leaf, part] = [this.#page(pageNumber), (partNumber - FIRST_PART) % STRIDE];
    this.#splits.get(pageNumber)!.parts.add(part);
    this.#partCount++;
    const cells: number[] = [];
    for (const at of cellsOf(leaf, part)) leaf.locate(at, false, cells);
    return this.#write(into, leaf.bytes[0]!, cells);
  }

  /**
   * Builds a b-tree page from ranges of the last leaf. Returns false if the cells do not fit.
   * @param firstChild for an interior page, the first of its consecutively numbered children
   */
  #write(into: Uint8Array, type: number, ranges: readonly number[], firstChild?: PageNumber): boolean {
    const [leaf, count, childBytes] = [this.#scratch, ranges.length / 2, firstChild === undefined ? 0 : 4];
    const view = new DataView(into.buffer, into.byteOffset, into.length);
    let start = into.length;
    for (let at = 0; at < count; at++) {
      const from = ranges[2 * at]!;
      const length = ranges[2 * at + 1]! - from;
      start -= Math.max(4, childBytes + length);
      if (start < 8 + childBytes + 2 * count) return false;
      view.setUint16(8 + childBytes + 2 * at, start);
      if (firstChild !== undefined) view.setUint32(start, firstChild + at);
      for (let i = 0; i < length; i++) into[start + childBytes + i] = leaf[from + i]!;
    }
    into.fill(0, 0, 8)[0] = type;
    view.setUint16(3, count);
    view.setUint16(5, start);
    if (firstChild !== undefined) view.setUint32(8, firstChild + count);
    return true;
  }

  /** The result is valid until the next call. */
  #page(pageNumber: PageNumber): BtreePage {
    this.#copies.readPage(this.#source, pageNumber, this.#scratch);
    return new BtreePage(pageNumber, this.#scratch, this.#scratch.length);
  }

  /**
   * Returns undefined if the query read too many pages.
   * @param mayProbe see `mayProbe`; index pages then count as a whole
   */
  finish(mayProbe: boolean): ReadSet | undefined {
    if (this.#types.size > LIMITS.livePagesMax) return undefined;
    const [pages, marks]: [PageNumber[], number[]] = [[], []];
    for (const pageNumber of Uint32Array.from(this.#types.keys()).sort()) {
      const found = this.#marksIn(pageNumber, mayProbe);
      for (const mark of found.length === 0 ? [WHOLE_PAGE] : found) {
        pages.push(pageNumber);
        marks.push(mark);
      }
    }
    return { pages: Uint32Array.from(pages), marks: Float64Array.from(marks) };
  }

  /** Returns no marks if the query depends on the whole page. */
  #marksIn(pageNumber: PageNumber, mayProbe: boolean): number[] {
    const [type, parts] = [this.#types.get(pageNumber), this.#splits.get(pageNumber)?.parts];
    const isInterior = type === PageType.tableInterior || type === PageType.indexInterior;
    if (!this.isSplitting || (!isInterior && parts?.has(-1) !== false)) return [];
    const page = this.#page(pageNumber);
    if (mayProbe && !page.hasRowids) return [];
    const slots: number[] = [];
    for (let at = 0; isInterior && at <= page.cellCount; at++) {
      if (this.#types.has(page.child(at))) slots.push(at);
    }
    for (const part of parts ?? []) {
      const cells = cellsOf(page, part);
      const next = cells.at(-1)! + 1;
      for (const at of cells) slots.push(at);
      // A table's part ends at its own rowid, unless it is the last one.
      if (!page.hasRowids || next === page.cellCount) slots.push(next);
    }
    return slots.map((slot) => markOf(page, slot, this.#key!));
  }
}

function partCount({ hasRowids, cellCount }: BtreePage): number {
  return hasRowids ? cellCount : Math.ceil(cellCount / 2);
}

/** In an index, parts alternate with dividers, and the last part also takes a cell that is left over. */
function cellsOf({ hasRowids, cellCount }: BtreePage, part: number): number[] {
  return hasRowids ? [part] : 2 * part + 2 === cellCount ? [2 * part, 2 * part + 1] : [2 * part];
}
