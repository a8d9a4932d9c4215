import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, PageNumber } from "../../base/ids.ts";
import { crc32 } from "../../codec/crc32.ts";

/**
 * The header of an archive file. Litestream uses the bytes of `index`, `clusterHash` and `databaseId` for
 * other purposes.
 */
export interface LtxHeader {
  readonly pageSize: number;
  /** The database's page count after this file is applied. */
  readonly pageCount: number;
  /** Set if a rollback replaced this database and kept it under a new name. */
  readonly isUndone?: true;
  /** Set if the database is another kind of paused copy. */
  readonly isPaused?: true;
  /** The range of file numbers that this file covers. A file that starts at 1 contains every page. */
  readonly first: number;
  readonly last: number;
  readonly timeMs: Milliseconds;
  /** Counts the times that `timeMs` has stepped back, from 1 to 255 and then from 1 again. */
  readonly clockRun?: number;
  /** Set if the file has the same state as the previous one, and only records a clock step or a resumption. */
  readonly isRepeat?: true;
  /** The log index of the database state after this file is applied. */
  readonly index: LogIndex;
  /** `clusterHash` and `databaseId` together identify the source of the file. Each is 32 bits wide. */
  readonly clusterHash: number;
  readonly databaseId: number;
  /** Missing in files written by Litestream or by older releases. */
  readonly stamp?: Stamp;
}

/** Identifies the history that a file belongs to, and the state that it extends. */
export interface Stamp {
  /** The number of the owner note under which the file was written. */
  readonly owner: number;
  /** `epoch` and `hash` identify the Raft log at `index`; see `HistoryMark`. */
  readonly epoch: number;
  readonly hash: number;
  /**
   * The id of the state to which this file's changes apply (see `stateIdOf`), or 0 if the file contains every
   * page.
   */
  readonly base: number;
  /** Whether this level-0 file is to be followed by a snapshot with the same number. */
  readonly hasSnapshot: boolean;
}

/** The fields that determine which history a file or drop note belongs to. */
export interface FileOrigin extends Pick<LtxHeader, "clusterHash" | "index"> {
  readonly stamp?: Pick<Stamp, "owner" | "epoch" | "hash">;
}

const STAMP_VERSION = 1;
const HAS_SNAPSHOT = 1;

/**
 * Returns the id of the state that results from applying a file. The id does not depend on the file's level
 * and is never 0. It omits `clockRun`, `isRepeat` and `isPaused`, which older releases do not read.
 */
export function stateIdOf(
  { stamp, clockRun: _run, isRepeat: _repeat, isPaused: _paused, ...header }: LtxHeader,
): number {
  const common = { ...header, first: 1, ...stamp && { stamp: { ...stamp, base: 0, hasSnapshot: false } } };
  return crc32(encodeHeader(common)) || 1;
}

export const HEADER_BYTES = 100;
const MAGIC = 0x4c54_5831; // "LTX1"
/**
 * The header flag that means "no database checksums". Litestream cannot merge files that have database
 * checksums.
 */
const NO_DATABASE_CHECKSUM = 2;
/**
 * The WAL offset that means "start of the WAL". Stock Litestream requires this value to continue an archive.
 * In Litestream's header layout, the WAL offset and size are at byte 48, the two salts at 64, and an unused
 * node id at 72.
 */
const WAL_BEGIN = 32;

/**
 * The offset of a byte that holds walraft's flags. Litestream's format reserves this byte, and its readers
 * ignore it.
 */
const OWN_FLAGS_AT = 83;
const FLAG_UNDONE = 1;
const FLAG_REPEAT = 2;
const FLAG_PAUSED = 4;
const CLOCK_RUN_AT = 82;

const PAGE_SIZE_MIN = 512;
const PAGE_SIZE_MAX = 65_536;
/** The offset of SQLite's lock byte. Its page is never written and must not appear in an archive file. */
const LOCK_BYTE = 0x4000_0000;

export function lockPage(pageSize: number): PageNumber {
  return LOCK_BYTE / pageSize + 1;
}

/** Counts the pages in an inclusive range, excluding the lock page. */
export function countPages(pageSize: number, from: PageNumber, to: PageNumber): number {
  const lock = lockPage(pageSize);
  return Math.max(0, to - from + 1) - (from <= lock && lock <= to ? 1 : 0);
}

export function encodeHeader(header: LtxHeader): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, MAGIC);
  view.setUint32(4, NO_DATABASE_CHECKSUM);
  view.setUint8(
    OWN_FLAGS_AT,
    (header.isUndone ? FLAG_UNDONE : 0) | (header.isRepeat ? FLAG_REPEAT : 0) |
      (header.isPaused ? FLAG_PAUSED : 0),
  );
  view.setUint8(CLOCK_RUN_AT, header.clockRun ?? 0);
  view.setUint32(8, header.pageSize);
  view.setUint32(12, header.pageCount);
  view.setBigUint64(16, BigInt(header.first));
  view.setBigUint64(24, BigInt(header.last));
  view.setBigUint64(32, BigInt(header.timeMs));
  view.setBigUint64(48, BigInt(WAL_BEGIN));
  view.setUint32(64, header.clusterHash);
  view.setUint32(68, header.databaseId);
  view.setBigUint64(72, BigInt(header.index));
  const { stamp } = header;
  if (stamp === undefined) return bytes;
  view.setUint8(80, STAMP_VERSION);
  view.setUint8(81, stamp.hasSnapshot ? HAS_SNAPSHOT : 0);
  view.setUint32(84, stamp.owner);
  view.setUint32(88, stamp.epoch);
  view.setUint32(92, stamp.hash);
  view.setUint32(96, stamp.base);
  return bytes;
}

function decodeStamp(view: DataView): Stamp {
  return {
    owner: view.getUint32(84),
    epoch: view.getUint32(88),
    hash: view.getUint32(92),
    base: view.getUint32(96),
    hasSnapshot: (view.getUint8(81) & HAS_SNAPSHOT) !== 0,
  };
}

/**
 * @param bytes at least the first 100 bytes of a file
 * @throws NodeError `archive_failed` if the bytes are not a valid archive file header
 */
export function decodeHeader(bytes: Uint8Array): LtxHeader {
  if (bytes.length < HEADER_BYTES) {
    throw damaged(`it has ${bytes.length} bytes, but the header alone needs 100`);
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
  if (view.getUint32(0) !== MAGIC) throw damaged("it does not begin with LTX1");
  const flags = view.getUint32(4);
  if ((flags & ~NO_DATABASE_CHECKSUM) !== 0) throw damaged(`its flags ${flags} are unknown`);
  const pageSize = view.getUint32(8);
  if (pageSize < PAGE_SIZE_MIN || pageSize > PAGE_SIZE_MAX || (pageSize & (pageSize - 1)) !== 0) {
    throw damaged(`its pages have ${pageSize} bytes`);
  }
  const [first, last, timeMs] = [16, 24, 32].map((at) => Number(view.getBigUint64(at))) as [
    number,
    number,
    number,
  ];
  if (first < 1 || last < first || !Number.isSafeInteger(last)) {
    throw damaged(`it covers the invalid range of numbers ${first} to ${last}`);
  }
  if (!Number.isSafeInteger(timeMs)) throw damaged(`its time is ${timeMs}`);
  const index = Number(view.getBigUint64(72));
  return {
    pageSize,
    pageCount: view.getUint32(12),
    ...((view.getUint8(OWN_FLAGS_AT) & FLAG_UNDONE) === 0 ? {} : { isUndone: true }),
    first,
    last,
    timeMs,
    ...view.getUint8(CLOCK_RUN_AT) !== 0 && { clockRun: view.getUint8(CLOCK_RUN_AT) },
    ...(view.getUint8(OWN_FLAGS_AT) & FLAG_REPEAT) !== 0 && { isRepeat: true },
    ...(view.getUint8(OWN_FLAGS_AT) & FLAG_PAUSED) !== 0 && { isPaused: true },
    // Only files from other programs have an index outside the safe integer range.
    index: Number.isSafeInteger(index) ? index : 0,
    clusterHash: view.getUint32(64),
    databaseId: view.getUint32(68),
    ...view.getUint8(80) === STAMP_VERSION && { stamp: decodeStamp(view) },
  };
}

/** @param reason completes the message, such as "it is truncated" */
export function damaged(reason: string): NodeError {
  return new NodeError("archive_failed", `Cannot read an archive file: ${reason}`);
}
