import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, PageNumber } from "../../base/ids.ts";
import { crc32 } from "../../codec/crc32.ts";

/** What a file of the archive says of itself. Files of Litestream have other things in the last three fields. */
export interface LtxHeader {
  readonly pageSize: number;
  /** Size of the database afterwards. */
  readonly pageCount: number;
  /** Set if a rollback kept the database. */
  readonly isUndone?: true;
  /** The numbers that the file stands for. With 1 as the first one it holds every page. */
  readonly first: number;
  readonly last: number;
  readonly timeMs: Milliseconds;
  /** What the pages are the state at. */
  readonly index: LogIndex;
  /** Of 32 bits, as is the id: they tell whose archive it is. */
  readonly clusterHash: number;
  readonly databaseId: number;
  /** Missing in files written by Litestream or by older releases. */
  readonly stamp?: Stamp;
}

/** Identifies the history that a file belongs to, and the state that it extends. */
export interface Stamp {
  /** The number of the owner note under which the file was written. */
  readonly owner: number;
  /** Hashes of the Raft log for `index`; see `HistoryMark`. */
  readonly epoch: number;
  readonly hash: number;
  /** The `stateIdOf` the state before `first`; 0 if the file has every page. */
  readonly base: number;
  /** The writer follows this level-0 file with a snapshot of the same number. */
  readonly hasSnapshot: boolean;
}

/** The fields that determine which history a file or drop note belongs to. */
export interface FileOrigin extends Pick<LtxHeader, "clusterHash" | "index"> {
  readonly stamp?: Pick<Stamp, "owner" | "epoch" | "hash">;
}

const STAMP_VERSION = 1;
const HAS_SNAPSHOT = 1;

/** Identifies the state that a file ends with. It is the same at every level, and never 0. */
export function stateIdOf({ stamp, ...header }: LtxHeader): number {
  const common = { ...header, first: 1, ...stamp && { stamp: { ...stamp, base: 0, hasSnapshot: false } } };
  return crc32(encodeHeader(common)) || 1;
}

export const HEADER_BYTES = 100;
const MAGIC = 0x4c54_5831; // "LTX1"
/** There are no checksums of the database: Litestream cannot merge files that have them. */
const NO_DATABASE_CHECKSUM = 2;
/**
 * "From the beginning of a WAL": stock Litestream goes on with an archive only if it finds that. 48: offset and size in the WAL; 64: its
 * two salts; 72: the id of a node, which nobody reads.
 */
const WAL_BEGIN = 32;

/** This byte is reserved in Litestream's format and ignored by its readers. Here it holds flags. */
const OWN_FLAGS_AT = 83;
const FLAG_UNDONE = 1;

const PAGE_SIZE_MIN = 512;
const PAGE_SIZE_MAX = 65_536;
/** SQLite locks the byte here. Its page is never written, and must not be in a file. */
const LOCK_BYTE = 0x4000_0000;

export function lockPage(pageSize: number): PageNumber {
  return LOCK_BYTE / pageSize + 1;
}

/** How many pages there are from one number to the other, without the lock page. */
export function countPages(pageSize: number, from: PageNumber, to: PageNumber): number {
  const lock = lockPage(pageSize);
  return Math.max(0, to - from + 1) - (from <= lock && lock <= to ? 1 : 0);
}

export function encodeHeader(header: LtxHeader): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, MAGIC);
  view.setUint32(4, NO_DATABASE_CHECKSUM);
  view.setUint8(OWN_FLAGS_AT, header.isUndone ? FLAG_UNDONE : 0);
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
 * @param bytes the first 100 bytes of a file, or more
 * @throws NodeError `archive_failed` when it is no file of an archive, or a damaged one
 */
export function decodeHeader(bytes: Uint8Array): LtxHeader {
  if (bytes.length < HEADER_BYTES) throw damaged(`it has ${bytes.length} bytes, its header alone has 100`);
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
    throw damaged(`it stands for the numbers ${first} to ${last}`);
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
    // No file of walraft's has a larger one.
    index: Number.isSafeInteger(index) ? index : 0,
    clusterHash: view.getUint32(64),
    databaseId: view.getUint32(68),
    ...view.getUint8(80) === STAMP_VERSION && { stamp: decodeStamp(view) },
  };
}

/** @param reason goes on the sentence "…: it …" */
export function damaged(reason: string): NodeError {
  return new NodeError("archive_failed", `Cannot read a file of the archive: ${reason}`);
}
