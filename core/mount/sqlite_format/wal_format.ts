/** SQLite's WAL format: https://sqlite.org/fileformat2.html#the_write_ahead_log. Frames are counted from 0. */
import { Buffer } from "node:buffer";
import type { PageNumber } from "../../base/ids.ts";
import { bytesAt, isPageSize, type ReadableFile, uint32At } from "./file_bytes.ts";

export const WAL_HEADER_BYTES = 32;
export const FRAME_HEADER_BYTES = 24;
export const WalHeader = { magic: 0, version: 4, pageSize: 8, salt: 16, checksum: 24 } as const;
export const FrameHeader = { page: 0, pageCount: 4, salt: 8, checksum: 16 } as const;
/** The version of the WAL's format and of its index. SQLite cannot open any other. */
export const WAL_VERSION = 3_007_000;
/** The lowest bit selects the byte order of the checksums. */
const WAL_MAGIC = 0x377f0682;
const CHECKSUM_BYTES = 8;

export interface WalFrame {
  readonly page: PageNumber;
  /** The size of the database if the frame ends a transaction, and otherwise 0. */
  readonly pageCount: number;
  /** The offset of the page's content in the WAL. */
  readonly pageAt: number;
}

/** The positions of the frames in a WAL. */
export class WalLayout {
  readonly frameBytes: number;

  constructor(readonly pageSize: number) {
    this.frameBytes = FRAME_HEADER_BYTES + pageSize;
  }

  /** Returns undefined unless the bytes are a WAL's header. */
  static of(header: Uint8Array): WalLayout | undefined {
    const pageSize = uint32At(header, WalHeader.pageSize);
    const isKnown = hasWalMagic(header) && uint32At(header, WalHeader.version) === WAL_VERSION;
    return isKnown && isPageSize(pageSize) ? new WalLayout(pageSize) : undefined;
  }

  startOf(frame: number): number {
    return WAL_HEADER_BYTES + frame * this.frameBytes;
  }

  /** Returns -1 for an offset in the WAL's header. */
  frameAt(offset: number): number {
    return Math.floor((offset - WAL_HEADER_BYTES) / this.frameBytes);
  }

  /** Divides a range of the file at the start of each frame. */
  *pieces(at: number, end: number): Generator<[at: number, end: number]> {
    while (at < end) yield [at, at = Math.min(end, this.startOf(this.frameAt(at) + 1))];
  }
}

export function hasWalMagic(header: Uint8Array): boolean {
  return (uint32At(header, WalHeader.magic) & ~1) === WAL_MAGIC;
}

/** Returns the valid header of a WAL that has no frames. */
export function walHeaderFor(pageSize: number, salt: bigint, version = WAL_VERSION): Uint8Array {
  const header = Buffer.alloc(WAL_HEADER_BYTES);
  header.writeUInt32BE(WAL_MAGIC, WalHeader.magic);
  header.writeUInt32BE(version, WalHeader.version);
  header.writeUInt32BE(pageSize, WalHeader.pageSize);
  header.writeBigUInt64BE(salt, WalHeader.salt);
  const [first, second] = addToChecksum([0, 0], header.subarray(0, WalHeader.checksum), true);
  header.writeUInt32BE(first, WalHeader.checksum);
  header.writeUInt32BE(second, WalHeader.checksum + 4);
  return header;
}

/** Returns a valid header with an unknown version. SQLite fails on such a WAL, whereas it ignores an invalid one. */
export function unusableWalHeader(): Uint8Array {
  // It reads a header only if something follows.
  return Uint8Array.of(...walHeaderFor(512, 0n, 0), 0);
}

export function saltOf(frame: Uint8Array): Uint8Array {
  return frame.subarray(FrameHeader.salt, FrameHeader.checksum);
}

/** The salt changes whenever the WAL restarts, so it tells the frames of this generation from older ones. */
export function hasCurrentSalt(frame: Uint8Array, walHeader: Uint8Array): boolean {
  return Buffer.compare(saltOf(frame), walHeader.subarray(WalHeader.salt, WalHeader.checksum)) === 0;
}

/** Returns what a frame's checksum continues from: the previous frame's, or the header's. */
export function checksumBefore(wal: ReadableFile, layout: WalLayout, frame: number): Uint8Array {
  const at = frame === 0 ? WalHeader.checksum : layout.startOf(frame - 1) + FrameHeader.checksum;
  return bytesAt(wal, at, CHECKSUM_BYTES);
}

/** Writes the salt and the checksum into a frame's header. */
export function sealFrame(frame: Uint8Array, walHeader: Uint8Array, previous: Uint8Array): void {
  frame.set(walHeader.subarray(WalHeader.salt, WalHeader.checksum), FrameHeader.salt);
  frame.set(frameChecksum(frame, walHeader, previous), FrameHeader.checksum);
}

/** Returns the header that makes a frame valid, if the frames before it are. */
export function sealedHeader(wal: ReadableFile, layout: WalLayout, frame: number): Uint8Array {
  const bytes = bytesAt(wal, layout.startOf(frame), layout.frameBytes);
  sealFrame(bytes, bytesAt(wal, 0, WAL_HEADER_BYTES), checksumBefore(wal, layout, frame));
  return bytes.subarray(0, FRAME_HEADER_BYTES);
}

/** Whether SQLite's recovery would accept a frame that follows valid ones. */
export function isValidFrame(frame: Uint8Array, walHeader: Uint8Array, previous: Uint8Array): boolean {
  if (uint32At(frame, FrameHeader.page) === 0 || !hasCurrentSalt(frame, walHeader)) return false;
  const stored = frame.subarray(FrameHeader.checksum, FRAME_HEADER_BYTES);
  return Buffer.compare(stored, frameChecksum(frame, walHeader, previous)) === 0;
}

/**
 * Yields the frames that SQLite's recovery would accept, one for each frame that it reads. Those after the last one
 * with a page count belong to no commit.
 * @param first the frames before it must be valid
 */
export function* validFrames(wal: ReadableFile, first = 0): Generator<WalFrame> {
  const header = bytesAt(wal, 0, WAL_HEADER_BYTES);
  const layout = WalLayout.of(header);
  if (layout === undefined) return;
  const bytes = new Uint8Array(layout.frameBytes);
  for (let frame = first; wal.readAt(bytes, layout.startOf(frame)) === bytes.length; frame++) {
    if (!isValidFrame(bytes, header, checksumBefore(wal, layout, frame))) return;
    yield {
      page: uint32At(bytes, FrameHeader.page),
      pageCount: uint32At(bytes, FrameHeader.pageCount),
      pageAt: layout.startOf(frame) + FRAME_HEADER_BYTES,
    };
  }
}

/** Continues SQLite's checksum over more bytes, whose length is a multiple of eight. */
export function addToChecksum(
  [first, second]: readonly [number, number],
  bytes: Uint8Array,
  isLittleEndian: boolean,
): [number, number] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < bytes.length; at += 8) {
    first = first + view.getInt32(at, isLittleEndian) + second | 0;
    second = second + view.getInt32(at + 4, isLittleEndian) + first | 0;
  }
  return [first >>> 0, second >>> 0];
}

/** The checksum covers the header's first eight bytes and the page. */
function frameChecksum(frame: Uint8Array, walHeader: Uint8Array, previous: Uint8Array): Uint8Array {
  const isLittleEndian = uint32At(walHeader, WalHeader.magic) % 2 === 0;
  let sums: [number, number] = [uint32At(previous, 0), uint32At(previous, 4)];
  for (const part of [frame.subarray(0, FrameHeader.salt), frame.subarray(FRAME_HEADER_BYTES)]) {
    sums = addToChecksum(sums, part, isLittleEndian);
  }
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32BE(sums[0], 0);
  checksum.writeUInt32BE(sums[1], 4);
  return checksum;
}
