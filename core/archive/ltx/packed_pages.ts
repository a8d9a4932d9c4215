import { assert } from "../../base/assert.ts";
import type { PageNumber } from "../../base/ids.ts";
import { crc64, type CrcState } from "./crc64.ts";
import { blockBytesMax, packBlock } from "./lz4_block.ts";

/** A run of page frames as they are stored in an archive file. */
export interface PackedPages {
  readonly frames: Uint8Array;
  /** The file's checksum up to the end of these frames. */
  readonly crc: CrcState;
}

/** Size of a frame header: the page number, flags and the length of the LZ4 block that follows. */
export const FRAME_HEAD_BYTES = 10;
/**
 * The page flag that marks the data as a length-prefixed LZ4 block. Litestream before 0.5.16 wrote neither
 * the flag nor the length.
 */
export const IS_BLOCK = 1;

/**
 * The number of bytes compressed per request. An executor needs about 10 ms for this many, so other work is
 * never delayed for long.
 */
const CHUNK_BYTES = 1024 * 1024;

/** Returns the number of pages to compress per executor request. */
export function pagesPerChunk(pageSize: number): number {
  return CHUNK_BYTES / pageSize;
}

/** Compresses pages into one chunk of a file. */
export class PagePacker {
  readonly #out: Uint8Array;
  readonly #view: DataView;
  #length = 0;
  #crc: CrcState;

  /** @param crc the file's checksum so far */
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
    // The checksum covers the uncompressed page.
    this.#crc = crc64(page, crc64(this.#out.subarray(start, start + FRAME_HEAD_BYTES), this.#crc));
    this.#length = end;
  }

  finish(): PackedPages {
    return { frames: this.#out.subarray(0, this.#length), crc: this.#crc };
  }
}

/** Yields the page number, offset and length of each frame. */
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
