import { assert } from "../../base/assert.ts";
import type { PageNumber } from "../../base/ids.ts";
import { crc64, type CrcState } from "./crc64.ts";
import { blockBytesMax, packBlock } from "./lz4_block.ts";

/** Some pages as they lie in a file of the archive, one behind the other. */
export interface PackedPages {
  readonly frames: Uint8Array;
  /** Of the file up to here. */
  readonly crc: CrcState;
}

/** Before each page: its number, flags, and how long the block of LZ4 is that follows. */
export const FRAME_HEAD_BYTES = 10;
/** Litestream before 0.5.16 wrote pages without this flag, and without a length. */
export const IS_BLOCK = 1;

/** A request of this size takes an executor some 10 ms, and holds up others for no longer. */
const CHUNK_BYTES = 1024 * 1024;

/** How many pages are worth being packed at once. */
export function pagesPerChunk(pageSize: number): number {
  return CHUNK_BYTES / pageSize;
}

/** Packs pages into one piece of a file. */
export class PagePacker {
  readonly #out: Uint8Array;
  readonly #view: DataView;
  #length = 0;
  #crc: CrcState;

  /** @param crc of the file up to here */
  constructor(pageSize: number, countMax: number, crc: CrcState) {
    this.#out = new Uint8Array(countMax * (FRAME_HEAD_BYTES + blockBytesMax(pageSize)));
    this.#view = new DataView(this.#out.buffer);
    this.#crc = crc;
  }

  add(pageNumber: PageNumber, page: Uint8Array): void {
    const start = this.#length;
    const end = packBlock(page, this.#out, start + FRAME_HEAD_BYTES);
    this.#view.setUint32(start, pageNumber);
    this.#view.setUint16(start + 4, IS_BLOCK);
    this.#view.setUint32(start + 6, end - start - FRAME_HEAD_BYTES);
    // The checksum is one of the pages, not of what they are packed into.
    this.#crc = crc64(page, crc64(this.#out.subarray(start, start + FRAME_HEAD_BYTES), this.#crc));
    this.#length = end;
  }

  finish(): PackedPages {
    return { frames: this.#out.subarray(0, this.#length), crc: this.#crc };
  }
}

/** Number, start and length of each page in packed ones. */
export function* framesIn(frames: Uint8Array): Generator<[PageNumber, start: number, length: number]> {
  const view = new DataView(frames.buffer, frames.byteOffset, frames.length);
  let at = 0;
  while (at < frames.length) {
    const length = FRAME_HEAD_BYTES + view.getUint32(at + 6);
    yield [view.getUint32(at), at, length];
    at += length;
  }
  assert(at === frames.length, () => `Packed pages end at ${at} instead of ${frames.length}`);
}
