/**
 * A log record consists of a 64-byte header, the body, and zero padding to a multiple of 8 bytes. README.md
 * has the byte layout.
 */
import type { LogIndex, LogPosition, Term } from "../base/ids.ts";
import { crc32 } from "../codec/crc32.ts";
import type { Entry, EntryType } from "../raft/message.ts";
import { UnknownFormatError } from "./corruption.ts";
import { getUint64, setUint64 } from "./uint64.ts";

export const RECORD_HEADER_BYTES = 64;
/**
 * Records are aligned so that recovery needs to check only every eighth offset to find the next record after
 * corruption.
 */
export const RECORD_ALIGNMENT_BYTES = 8;
/** "wRLr", read as a little-endian number. */
export const RECORD_MAGIC = 0x724c_5277;
const RECORD_VERSION = 1;
/**
 * A sanity limit on lengths read from disk, checked before allocation. Real entries are far smaller
 * (LIMITS.entryBytesMax).
 */
const RECORD_BODY_BYTES_MAX = 64 * 1024 * 1024;

/**
 * The index stored in every note (see `encodeNote`). It distinguishes notes from entries: a note always
 * follows an entry, so a real entry at that position would have an index above 1.
 */
const NOTE_INDEX = 1;
const CRC_OFFSET = 60;
const ENTRY_TYPE_MAX = 2;

export interface RecordHeader {
  readonly type: EntryType;
  readonly bodyLength: number;
  readonly bodyCrc: number;
  readonly index: LogIndex;
  readonly term: Term;
  /**
   * The highest durable index when the record was written. Recovery uses it to distinguish a torn tail from
   * corruption.
   */
  readonly syncedIndex: LogIndex;
  /** The highest index known to be committed when the record was written. */
  readonly commitIndex: LogIndex;
  readonly hash: number;
  /**
   * The header's own position in the log. Recovery checks this value to detect a write that went to the wrong
   * place. The check also rejects a copy of a record that is embedded in another record's body.
   */
  readonly position: LogPosition;
}

/** Returns the size of a record on disk, including its header and padding. */
export function recordSize(bodyLength: number): number {
  const size = RECORD_HEADER_BYTES + bodyLength;
  return size + paddingAfter(size);
}

/** Returns the padding needed to reach the next record boundary. */
export function paddingAfter(size: number): number {
  return -size & (RECORD_ALIGNMENT_BYTES - 1);
}

/** Writes the header at `offset` of `bytes`; `view` covers the same bytes. */
export function writeRecordHeader(
  bytes: Uint8Array,
  view: DataView,
  offset: number,
  header: RecordHeader,
): void {
  view.setUint32(offset, RECORD_MAGIC, true);
  view.setUint16(offset + 4, RECORD_VERSION, true);
  view.setUint8(offset + 6, header.type);
  view.setUint8(offset + 7, 0);
  view.setUint32(offset + 8, header.bodyLength, true);
  view.setUint32(offset + 12, header.bodyCrc, true);
  setUint64(view, offset + 16, header.index);
  setUint64(view, offset + 24, header.term);
  setUint64(view, offset + 32, header.syncedIndex);
  setUint64(view, offset + 40, header.commitIndex);
  view.setUint32(offset + 48, header.hash, true);
  setUint64(view, offset + 52, header.position);
  view.setUint32(offset + CRC_OFFSET, crc32(bytes.subarray(offset, offset + CRC_OFFSET)), true);
}

/**
 * Encodes a note: a marker after the last entry, which records that the entry is durable. A note looks like a
 * record, but has an empty body and an impossibly low index. It is not part of the log, and the next record
 * overwrites it.
 * @param last the last entry, with its running hash
 */
export function encodeNote(last: Pick<Entry, "index" | "term" | "hash">, position: LogPosition): Uint8Array {
  const bytes = new Uint8Array(RECORD_HEADER_BYTES);
  const { index: syncedIndex, term, hash } = last;
  const place = { index: NOTE_INDEX, term, hash, syncedIndex, commitIndex: 0, position };
  const body = { type: 0, bodyLength: 0, bodyCrc: crc32(new Uint8Array(0)) } as const;
  writeRecordHeader(bytes, new DataView(bytes.buffer), 0, { ...place, ...body });
  return bytes;
}

/** Whether the record is a note. `expected` is the index that a real entry at this position would have. */
export function isNote({ index, bodyLength }: RecordHeader, expected: LogIndex): boolean {
  return index === NOTE_INDEX && expected > index && bodyLength === 0;
}

/** Encodes a complete record, including padding. */
export function encodeRecord(entry: Entry, position: LogPosition, syncedIndex: LogIndex): Uint8Array {
  const { index, term, type, hash, data } = entry;
  const bytes = new Uint8Array(recordSize(data.length));
  const header = { index, term, type, hash, syncedIndex, commitIndex: 0, position };
  const body = { bodyLength: data.length, bodyCrc: crc32(data) };
  writeRecordHeader(bytes, new DataView(bytes.buffer), 0, { ...header, ...body });
  bytes.set(data, RECORD_HEADER_BYTES);
  return bytes;
}

/**
 * Returns the header at `offset`, or the reason that it is invalid.
 *
 * @param position the header's position in the log
 * @throws UnknownFormatError for an intact record from a newer version, which is neither a torn tail nor
 * corruption
 */
export function readRecordHeader(
  bytes: Uint8Array,
  view: DataView,
  offset: number,
  position: LogPosition,
): RecordHeader | string {
  if (bytes.length - offset < RECORD_HEADER_BYTES) return "the file ends inside a record header";
  if (view.getUint32(offset, true) !== RECORD_MAGIC) return "no record begins here";
  const crc = crc32(bytes.subarray(offset, offset + CRC_OFFSET));
  if (crc !== view.getUint32(offset + CRC_OFFSET, true)) return "the checksum of the record header is wrong";
  const header: RecordHeader = {
    type: view.getUint8(offset + 6) as EntryType,
    bodyLength: view.getUint32(offset + 8, true),
    bodyCrc: view.getUint32(offset + 12, true),
    index: getUint64(view, offset + 16),
    term: getUint64(view, offset + 24),
    syncedIndex: getUint64(view, offset + 32),
    commitIndex: getUint64(view, offset + 40),
    hash: view.getUint32(offset + 48, true),
    position: getUint64(view, offset + 52),
  };
  if (header.position !== position) return "the record belongs at a different log position";
  const version = view.getUint16(offset + 4, true);
  const flags = view.getUint8(offset + 7);
  if (version !== RECORD_VERSION || flags !== 0 || header.type > ENTRY_TYPE_MAX) {
    throw new UnknownFormatError(
      `Cannot read record ${header.index} of the log: it has version ${version}, flags ${flags} and type ` +
        `${header.type}; start this node with the newer walraft that wrote it`,
    );
  }
  if (header.bodyLength > RECORD_BODY_BYTES_MAX) return `the record claims ${header.bodyLength} bytes`;
  if (!(header.index > 0 && header.term > 0 && header.syncedIndex >= 0 && header.commitIndex >= 0)) {
    return "the record header contains invalid values";
  }
  return header;
}

const chainBytes = new Uint8Array(32);
const chainView = new DataView(chainBytes.buffer);

/** {@link chainHash} for a body whose length and CRC-32 are known. */
export function chainHashOfBody(
  previousHash: number,
  term: Term,
  index: LogIndex,
  type: EntryType,
  bodyLength: number,
  bodyCrc: number,
): number {
  chainView.setUint32(0, previousHash, true);
  chainView.setUint32(4, type, true);
  setUint64(chainView, 8, term);
  setUint64(chainView, 16, index);
  chainView.setUint32(24, bodyLength, true);
  chainView.setUint32(28, bodyCrc, true);
  return crc32(chainBytes);
}

/**
 * Returns the unsigned 32-bit running hash of the log through this entry. It is the CRC-32 of the previous
 * hash and the entry's type, term, index, data length and data CRC-32. The empty log has hash 0.
 */
export function chainHash(
  previousHash: number,
  term: Term,
  index: LogIndex,
  type: EntryType,
  data: Uint8Array,
): number {
  return chainHashOfBody(previousHash, term, index, type, data.length, crc32(data));
}
