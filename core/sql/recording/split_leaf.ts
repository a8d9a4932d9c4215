/**
 * Presents a b-tree leaf as an interior page whose children, called parts, hold its cells. Part p covers the
 * slots from p × step up to the next part. In a table, the divider after a part repeats its last rowid. In an
 * index, the divider is an entry of its own, so a part covers at least two slots.
 */
import type { PageNumber } from "../../base/ids.ts";
import { type BtreePage, PageType } from "../changes/btree_file.ts";

/** In a leaf with more cells, neighbors share a part. Each part takes a page in SQLite's cache. */
export const LEAF_PARTS_MAX = 256;
/** Offsets in a b-tree page (https://sqlite.org/fileformat2.html#b_tree_pages). */
const Header = { firstFreeBlock: 1, cellCount: 3, contentStart: 5, fragments: 7, end: 8 } as const;
const CHILD_BYTES = 4;
const CELL_BYTES_MIN = 4;
/** From this length on, a bulk copy is faster than a loop. */
const BULK_BYTES_MIN = 64;

function stepOf({ hasRowids, cellCount }: BtreePage): number {
  return Math.max(hasRowids ? 1 : 2, Math.ceil(cellCount / LEAF_PARTS_MAX));
}

export function partCountOf(leaf: BtreePage): number {
  return Math.ceil(leaf.cellCount / stepOf(leaf));
}

/** Returns the first and last slot that a part covers. The last part includes the gap after the last cell. */
export function slotsOf(leaf: BtreePage, part: number): { readonly first: number; readonly last: number } {
  const step = stepOf(leaf);
  const next = (part + 1) * step;
  return { first: part * step, last: next < leaf.cellCount ? next - 1 : leaf.cellCount };
}

/** Writes the page that replaces the leaf. Returns false if the leaf cannot be split. */
export function writeParent(leaf: BtreePage, firstPart: PageNumber, into: Uint8Array): boolean {
  const step = stepOf(leaf);
  const dividers = partCountOf(leaf) - 1;
  into[0] = leaf.hasRowids ? PageType.tableInterior : PageType.indexInterior;
  setChild(into, Header.end, firstPart + dividers);
  return dividers > 0 && writeCells(leaf, step - 1, step, dividers, into, firstPart);
}

/** Returns false if the leaf is malformed. */
export function writePart(leaf: BtreePage, part: number, into: Uint8Array): boolean {
  const { first, last } = slotsOf(leaf, part);
  const end = leaf.hasRowids && last < leaf.cellCount ? last + 1 : last;
  into[0] = leaf.bytes[0]!;
  return first < end && writeCells(leaf, first, 1, end - first, into, 0);
}

/**
 * Copies `count` cells that are `step` apart, and completes the page header. Returns false if they do not fit.
 * @param firstChild the first of an interior page's consecutive children, or 0 for a leaf
 */
function writeCells(
  leaf: BtreePage,
  first: number,
  step: number,
  count: number,
  into: Uint8Array,
  firstChild: PageNumber,
): boolean {
  const { bytes } = leaf;
  const childBytes = firstChild === 0 ? 0 : CHILD_BYTES;
  const pointers = Header.end + childBytes;
  const range = { start: 0, end: 0 };
  let content = into.length;
  for (let i = 0; i < count; i++) {
    leaf.locate(first + i * step, firstChild !== 0, range);
    const { start, end } = range;
    content -= Math.max(CELL_BYTES_MIN, childBytes + end - start);
    if (content < pointers + 2 * count || end > bytes.length) return false;
    setU16(into, pointers + 2 * i, content);
    if (firstChild !== 0) setChild(into, content, firstChild + i);
    if (end - start >= BULK_BYTES_MIN) into.set(bytes.subarray(start, end), content + childBytes);
    else for (let from = start, to = content + childBytes; from < end; from++) into[to++] = bytes[from]!;
  }
  setU16(into, Header.firstFreeBlock, 0);
  setU16(into, Header.cellCount, count);
  setU16(into, Header.contentStart, content);
  into[Header.fragments] = 0;
  return true;
}

function setU16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 8;
  bytes[at + 1] = value;
}

function setChild(bytes: Uint8Array, at: number, child: PageNumber): void {
  setU16(bytes, at, child >>> 16);
  setU16(bytes, at + 2, child);
}
