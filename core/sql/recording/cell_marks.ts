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
/** The hash's input. Both cells come from one page of at most 64 KiB. */
const input = new Uint8Array(PREFIX_BYTES + 65_536);
const prefix = new DataView(input.buffer);

export function markOf(page: BtreePage, slot: number, key: MarkKey): number {
  const { bytes, isLeaf, cellCount } = page;
  const ranges = slot === 0 ? [0, 0] : [];
  if (slot > 0) page.locate(slot - 1, true, ranges);
  if (slot < cellCount) page.locate(slot, false, ranges);
  prefix.setUint8(0, bytes[0]!);
  prefix.setUint32(1, isLeaf ? 0 : page.child(slot));
  prefix.setUint16(5, ranges[1]! - ranges[0]!);
  let length = PREFIX_BYTES;
  for (let range = 0; range < ranges.length; range += 2) {
    for (let at = ranges[range]!; at < ranges[range + 1]!; at++) input[length++] = bytes[at]!;
  }
  return sipHash53(key, input, length) || 1;
}

export function marksOf(page: BtreePage, key: MarkKey): Set<number> {
  const marks = new Set<number>();
  for (let slot = 0; slot <= page.cellCount; slot++) marks.add(markOf(page, slot, key));
  return marks;
}
