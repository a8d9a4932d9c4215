/** SQLite's WAL index, the `-shm` file: https://sqlite.org/walformat.html. It has the machine's byte order. */
import { Buffer } from "node:buffer";
import { addToChecksum, WAL_VERSION } from "./wal_format.ts";

/** The offsets that SQLite locks in the index. */
export const WRITE_LOCK = 120;
export const CHECKPOINT_LOCK = 121;
export const READ_LOCKS = { first: 123, last: 127 } as const;
/** A process locks this byte when it opens the index. */
export const OPEN_LOCK = 128;

/** The index starts with two copies of its header. */
export const INDEX_HEADER_BYTES = 48;
export const INDEX_HEADERS_BYTES: number = 2 * INDEX_HEADER_BYTES;
const Header = {
  version: 0,
  isInitialized: 12,
  pageSize: 14,
  frameCount: 16,
  pageCount: 20,
  checksum: 40,
} as const;
/** Each block lists the page numbers of this many frames. In the first, the headers and locks take the place of some. */
const BLOCK_BYTES = 32_768;
const FRAMES_PER_BLOCK = 4_096;
const DISPLACED_FRAMES = 34;
const IS_LITTLE_ENDIAN = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1;

/** The last commit that SQLite's readers can see. */
export interface IndexHeader {
  readonly frameCount: number;
  readonly pageCount: number;
  readonly pageSize: number;
}

/** Returns undefined if SQLite would rebuild the index. */
export function indexHeaderOf(start: Uint8Array): IndexHeader | undefined {
  const header = start.subarray(0, INDEX_HEADER_BYTES);
  const copy = start.subarray(INDEX_HEADER_BYTES, INDEX_HEADERS_BYTES);
  if (copy.length < INDEX_HEADER_BYTES || Buffer.compare(header, copy) !== 0) return undefined;
  const sums = addToChecksum([0, 0], header.subarray(0, Header.checksum), IS_LITTLE_ENDIAN);
  const isValid = numberAt(header, Header.version) === WAL_VERSION && header[Header.isInitialized] === 1 &&
    sums.every((sum, at) => sum === numberAt(header, Header.checksum + 4 * at));
  if (!isValid) return undefined;
  const pageSize = viewOf(header).getUint16(Header.pageSize, IS_LITTLE_ENDIAN);
  return {
    frameCount: numberAt(header, Header.frameCount),
    pageCount: numberAt(header, Header.pageCount),
    pageSize: pageSize === 1 ? 65_536 : pageSize,
  };
}

/** Returns valid headers with an unknown version. SQLite then neither uses nor rebuilds the index. */
export function unusableIndexHeaders(): Uint8Array {
  const header = new Uint8Array(INDEX_HEADER_BYTES);
  header[Header.isInitialized] = 1;
  const sums = addToChecksum([0, 0], header.subarray(0, Header.checksum), IS_LITTLE_ENDIAN);
  new Uint32Array(header.buffer).set(sums, Header.checksum / 4);
  return Uint8Array.of(...header, ...header);
}

/** Returns the offset of a frame's page number. Frames are counted from 0. */
export function pageNumberOffset(frame: number): number {
  const slot = frame + DISPLACED_FRAMES;
  return Math.floor(slot / FRAMES_PER_BLOCK) * BLOCK_BYTES + slot % FRAMES_PER_BLOCK * 4;
}

export function numberAt(bytes: Uint8Array, at: number): number {
  return viewOf(bytes).getUint32(at, IS_LITTLE_ENDIAN);
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
