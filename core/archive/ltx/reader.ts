import type { PageNumber } from "../../base/ids.ts";
import type { DiskFile } from "../../base/ports.ts";
import { crc64, CRC_START, type CrcState, storedChecksum } from "./crc64.ts";
import { damaged, decodeHeader, HEADER_BYTES, lockPage, type LtxHeader } from "./header.ts";
import { blockBytesMax, unpackBlock } from "./lz4_block.ts";
import { FRAME_HEAD_BYTES, IS_BLOCK } from "./packed_pages.ts";

type LtxSource = Pick<DiskFile, "readAt" | "size">;

/**
 * The header of an LZ4 frame. Litestream before 0.5.16 wrote each page as one such frame: the header, the
 * block length, one block and an 8-byte trailer. The reader ignores the page checksum in the trailer, because
 * the file checksum also covers the page.
 */
const LZ4_FRAME_HEAD = Uint8Array.of(0x04, 0x22, 0x4d, 0x18, 0x64, 0x40, 0xa7);
const LZ4_FRAME_END_BYTES = 8;
/** The flag in an LZ4 frame's block length that marks the page as uncompressed. */
const IS_RAW = 0x8000_0000;

/** Size of a page's number and flags. */
const PAGE_HEAD_BYTES = 6;
/** The trailer holds the size of the page index, the database checksum and the file checksum. */
const TRAILER_BYTES = 24;
const BUFFER_BYTES = 256 * 1024;

/** Reads the pages of a walraft or Litestream archive file sequentially through a 256 KiB buffer. */
export class LtxReader {
  readonly header: LtxHeader;
  readonly #source: LtxSource;
  readonly #buffer: Uint8Array;
  readonly #size: number;
  /** The buffer's file offset, its filled length and the read position within it. */
  #start = 0;
  #filled = 0;
  #at = 0;
  #crc: CrcState = CRC_START;
  #lastPage: PageNumber = 0;

  /** @throws NodeError `archive_failed` if the source is not an archive file */
  constructor(source: LtxSource) {
    this.#source = source;
    this.#size = source.size();
    this.#buffer = new Uint8Array(Math.min(this.#size, BUFFER_BYTES));
    const head = this.#take(Math.min(this.#size, HEADER_BYTES));
    this.header = decodeHeader(head);
    this.#crc = crc64(head);
  }

  /**
   * Reads the next page into `page`. No page can be trusted until the whole file has been read, because the
   * checksum is verified at the end.
   * @returns the page number, or undefined once all pages are read and the file is verified
   * @throws NodeError `archive_failed` if the file is corrupt
   */
  next(page: Uint8Array): PageNumber | undefined {
    const head = this.#take(PAGE_HEAD_BYTES);
    const view = new DataView(head.buffer, head.byteOffset, PAGE_HEAD_BYTES);
    const pageNumber = view.getUint32(0);
    const flags = view.getUint16(4);
    this.#crc = crc64(head, this.#crc);
    if (pageNumber === 0) return this.#checkEnd();
    const { pageSize, pageCount } = this.header;
    if (pageNumber <= this.#lastPage || pageNumber > pageCount || pageNumber === lockPage(pageSize)) {
      throw damaged(`page ${pageNumber} comes after ${this.#lastPage} of ${pageCount}`);
    }
    this.#lastPage = pageNumber;
    if (flags > IS_BLOCK) throw damaged(`page ${pageNumber} has unknown flags ${flags}`);
    if (!(flags === IS_BLOCK ? this.#readBlock(page) : this.#readFrame(page))) {
      throw damaged(`page ${pageNumber} cannot be unpacked`);
    }
    this.#crc = crc64(page, this.#crc);
    return pageNumber;
  }

  #readBlock(page: Uint8Array): boolean {
    const head = this.#take(FRAME_HEAD_BYTES - PAGE_HEAD_BYTES);
    this.#crc = crc64(head, this.#crc);
    const length = new DataView(head.buffer, head.byteOffset).getUint32(0);
    return length <= blockBytesMax(page.length) && unpackBlock(this.#take(length), page);
  }

  #readFrame(page: Uint8Array): boolean {
    const head = this.#take(LZ4_FRAME_HEAD.length);
    if (!LZ4_FRAME_HEAD.every((byte, i) => head[i] === byte)) return false;
    const sizes = this.#take(4);
    const stored = new DataView(sizes.buffer, sizes.byteOffset).getUint32(0, true);
    const isRaw = stored >= IS_RAW;
    const length = isRaw ? stored - IS_RAW : stored;
    if (length > blockBytesMax(page.length) || (isRaw && length !== page.length)) return false;
    const block = this.#take(length);
    if (isRaw) page.set(block);
    else if (!unpackBlock(block, page)) return false;
    this.#take(LZ4_FRAME_END_BYTES);
    return true;
  }

  /**
   * Verifies the file checksum. The checksum covers the page index, so this method reads the index but does
   * not parse it.
   */
  #checkEnd(): undefined {
    const rest = this.#size - this.#start - this.#at;
    if (rest < TRAILER_BYTES) throw damaged("it is truncated");
    for (let left = rest - 8; left > 0;) {
      const chunk = this.#take(Math.min(left, this.#buffer.length));
      this.#crc = crc64(chunk, this.#crc);
      left -= chunk.length;
    }
    const expected = storedChecksum(this.#crc);
    const found = this.#take(8);
    if (!expected.every((byte, i) => byte === found[i])) throw damaged("its checksum does not match");
    return undefined;
  }

  /** Returns the next bytes, which are valid until the next call. */
  #take(length: number): Uint8Array {
    if (this.#at + length > this.#filled) this.#fill(length);
    this.#at += length;
    return this.#buffer.subarray(this.#at - length, this.#at);
  }

  #fill(length: number): void {
    this.#buffer.copyWithin(0, this.#at, this.#filled);
    this.#start += this.#at;
    this.#filled -= this.#at;
    this.#at = 0;
    this.#filled += this.#source.readAt(this.#buffer.subarray(this.#filled), this.#start + this.#filled);
    if (length > this.#filled) throw damaged("it is truncated");
  }
}
