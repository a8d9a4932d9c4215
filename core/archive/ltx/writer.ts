import { assert } from "../../base/assert.ts";
import type { PageNumber } from "../../base/ids.ts";
import { crc64, type CrcState, storedChecksum } from "./crc64.ts";
import { countPages, encodeHeader, lockPage, type LtxHeader } from "./header.ts";
import { framesIn, type PackedPages } from "./packed_pages.ts";

/** The frame that terminates the pages, with page number 0 and no flags. */
const END_OF_PAGES = new Uint8Array(6);
const INDEX_CHUNK_BYTES = 1024 * 1024;
/** An index entry is three varints: two 32-bit numbers and a 53-bit offset. */
const INDEX_ENTRY_BYTES_MAX = 5 + 8 + 5;

/**
 * Produces an archive file in chunks. The caller writes `head`, calls `add` for each run of pages in
 * ascending order, and finishes with `end`. The file ends with a page index, for which the writer keeps about
 * 8 bytes per page in memory.
 */
export class LtxWriter {
  readonly head: Uint8Array;
  readonly #header: LtxHeader;
  #crc: CrcState;
  #offset: number;
  #pageCount = 0;
  #lastPage: PageNumber = 0;
  readonly #index: Uint8Array[] = [];
  #indexChunk = new Uint8Array(1024);
  #indexLength = 0;

  constructor(header: LtxHeader) {
    assert(header.first >= 1 && header.last >= header.first, "Archive files are numbered from 1");
    this.#header = header;
    this.head = encodeHeader(header);
    this.#crc = crc64(this.head);
    this.#offset = this.head.length;
  }

  /** The checksum so far, which is needed to pack the next pages. */
  get crc(): CrcState {
    return this.#crc;
  }

  /** @returns the next chunk of the file */
  add({ frames, crc }: PackedPages): Uint8Array {
    const { pageSize, pageCount } = this.#header;
    for (const [pageNumber, start, length] of framesIn(frames)) {
      assert(
        pageNumber > this.#lastPage && pageNumber <= pageCount && pageNumber !== lockPage(pageSize),
        () => `Page ${pageNumber} cannot come after ${this.#lastPage} of ${pageCount}`,
      );
      this.#lastPage = pageNumber;
      this.#pageCount++;
      this.#note(pageNumber, this.#offset + start, length);
    }
    this.#offset += frames.length;
    this.#crc = crc;
    return frames;
  }

  /** Yields the page terminator, the index and the trailer. */
  *end(): Generator<Uint8Array> {
    const { first, pageSize, pageCount } = this.#header;
    const expected = countPages(pageSize, 1, pageCount);
    assert(
      first > 1 || this.#pageCount === expected,
      () => `A file that begins with number 1 needs all ${expected} pages, but has ${this.#pageCount}`,
    );
    yield this.#sum(END_OF_PAGES);
    this.#indexChunk[this.#indexLength++] = 0;
    let indexBytes = 0;
    for (const chunk of [...this.#index, this.#indexChunk.subarray(0, this.#indexLength)]) {
      indexBytes += chunk.length;
      yield this.#sum(chunk);
    }
    const ends = new Uint8Array(24);
    new DataView(ends.buffer).setBigUint64(0, BigInt(indexBytes));
    // The next eight bytes, the database checksum, stay zero.
    this.#sum(ends.subarray(0, 16));
    ends.set(storedChecksum(this.#crc), 16);
    yield ends;
  }

  #sum(chunk: Uint8Array): Uint8Array {
    this.#crc = crc64(chunk, this.#crc);
    return chunk;
  }

  #note(pageNumber: PageNumber, offset: number, length: number): void {
    if (this.#indexLength + INDEX_ENTRY_BYTES_MAX + 1 > this.#indexChunk.length) this.#growIndex();
    for (const value of [pageNumber, offset, length]) {
      let rest = value;
      for (; rest > 127; rest = Math.floor(rest / 128)) {
        this.#indexChunk[this.#indexLength++] = rest % 128 + 128;
      }
      this.#indexChunk[this.#indexLength++] = rest;
    }
  }

  /**
   * Doubles the size of the index buffer. If the buffer has already reached `INDEX_CHUNK_BYTES`, this method
   * starts a new buffer instead.
   */
  #growIndex(): void {
    const full = this.#indexChunk;
    if (full.length >= INDEX_CHUNK_BYTES) {
      this.#index.push(full.subarray(0, this.#indexLength));
      this.#indexChunk = new Uint8Array(INDEX_CHUNK_BYTES);
      this.#indexLength = 0;
      return;
    }
    this.#indexChunk = new Uint8Array(2 * full.length);
    this.#indexChunk.set(full);
  }
}
