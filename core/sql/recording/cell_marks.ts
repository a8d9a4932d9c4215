/**
 * A b-tree page with n cells has n + 1 slots: one before each cell, and one at the end. A slot's mark is a
 * hash of the keys on both sides, and of the child pointer or table row in between. If a later version of the
 * page still has that mark, the same key range leads to the same child or holds the same row.
 */
import type { Random } from "../../base/ports.ts";
import { sipHash53, SIPHASH_KEY_BYTES } from "../../codec/siphash.ts";
import type { BtreePage } from "../changes/btree_file.ts";

/** Stands for the whole page. No page has this mark. */
export const WHOLE_PAGE = 0;

/** A secret that keeps a writer from constructing two rows with the same mark. */
export type MarkKey = Uint8Array;

export function newMarkKey(random: Random): MarkKey {
  return random.bytes(SIPHASH_KEY_BYTES);
}

/** The page type, the child pointer and the length of the left key. */
const PREFIX_BYTES = 7;
/** The hash's input. Each of its two cells is smaller than the largest page. */
const input = new Uint8Array(PREFIX_BYTES + 2 * 65_536);
const prefix = new DataView(input.buffer);
const range = { start: 0, end: 0 };

export function markOf(page: BtreePage, slot: number, key: MarkKey): number {
  return hashInput(fillInput(page, slot), key);
}

/** A free or malformed page may have overlapping cells. Hashing stops after more bytes than a valid page needs. */
export function marksOf(page: BtreePage, key: MarkKey): Set<number> {
  const marks = new Set<number>();
  for (let slot = 0, hashed = 0; slot <= page.cellCount && hashed < 3 * page.bytes.length; slot++) {
    const length = fillInput(page, slot);
    marks.add(hashInput(length, key));
    hashed += length;
  }
  return marks;
}

/** Returns the input's length. */
function fillInput(page: BtreePage, slot: number): number {
  const leftEnd = slot === 0 ? PREFIX_BYTES : appendCell(page, slot - 1, true, PREFIX_BYTES);
  prefix.setUint8(0, page.bytes[0]!);
  prefix.setUint32(1, page.isLeaf ? 0 : page.child(slot));
  prefix.setUint16(5, leftEnd - PREFIX_BYTES);
  return slot === page.cellCount ? leftEnd : appendCell(page, slot, false, leftEnd);
}

function appendCell(page: BtreePage, cell: number, isKey: boolean, offset: number): number {
  page.locate(cell, isKey, range);
  const { start, end } = range;
  for (let i = 0; i < end - start; i++) input[offset + i] = page.bytes[start + i]!;
  return offset + end - start;
}

function hashInput(length: number, key: MarkKey): number {
  return Math.max(WHOLE_PAGE + 1, sipHash53(key, input, length));
}
