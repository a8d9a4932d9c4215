/** SQLite's rollback journal: https://sqlite.org/fileformat2.html#the_rollback_journal */
import { Buffer } from "node:buffer";
import type { PageNumber } from "../../base/ids.ts";
import { bytesAt, isPageSize, type ReadableFile, uint32At } from "./file_bytes.ts";

export const JOURNAL_HEADER_BYTES = 28;
/** These bytes start a journal that SQLite would roll back, and end the name of its super-journal. */
export const JOURNAL_MAGIC: Uint8Array = Uint8Array.fromHex("d9d505f920a163d7");
export const PAGE_NUMBER_BYTES = 4;
const Header = { recordCount: 8, nonce: 12, pageCount: 16, sectorSize: 20, pageSize: 24 } as const;
const SECTOR_BYTES_MIN = 32;
/** A record's checksum adds the bytes at this distance from each other, starting at the page's end. */
const CHECKSUM_STEP = 200;
/** A super-journal's name is followed by its length, its checksum and the magic. */
const TRAILER_BYTES = 16;
const PATH_BYTES_MAX = 4_096;

export interface JournalHeader {
  /** The size of the database before the transaction. */
  readonly pageCount: number;
  readonly pageSize: number;
  readonly sectorSize: number;
}

export function hasJournalMagic(bytes: Uint8Array): boolean {
  return JOURNAL_MAGIC.every((byte, at) => byte === bytes[at]);
}

/** Returns the offset of the first record. It needs no magic, which SQLite writes only when it syncs the journal. */
export function firstRecordAt(header: Uint8Array): number {
  return uint32At(header, Header.sectorSize);
}

/** Returns undefined unless SQLite would roll the journal back. */
export function journalHeaderOf(journal: ReadableFile): JournalHeader | undefined {
  const header = bytesAt(journal, 0, JOURNAL_HEADER_BYTES);
  const pageSize = uint32At(header, Header.pageSize);
  const sectorSize = uint32At(header, Header.sectorSize);
  if (!hasJournalMagic(header) || !isPageSize(pageSize) || sectorSize < SECTOR_BYTES_MIN) return undefined;
  return { pageCount: uint32At(header, Header.pageCount), pageSize, sectorSize };
}

/**
 * Like `journalHeaderOf`, but it also returns undefined if the first record is complete and has a wrong checksum. A VFS can
 * encrypt a page after SQLite has computed that, and only such a VFS can then restore the pages.
 */
export function readableJournalOf(journal: ReadableFile): JournalHeader | undefined {
  const header = journalHeaderOf(journal);
  if (header === undefined) return undefined;
  const record = new Uint8Array(PAGE_NUMBER_BYTES + header.pageSize + 4);
  const hasRecord = uint32At(bytesAt(journal, 0, JOURNAL_HEADER_BYTES), Header.recordCount) > 0 &&
    journal.readAt(record, header.sectorSize) === record.length && uint32At(record, 0) > 0;
  return hasRecord && savedPages(journal, header).next().done ? undefined : header;
}

/**
 * Yields the pages that a rollback would restore, with their offsets. Each one is valid until the next is read. A journal has a header
 * after each sync, and ends at the first invalid header or record.
 */
export function* savedPages(
  journal: ReadableFile,
  { pageSize, sectorSize }: JournalHeader,
): Generator<[PageNumber, Uint8Array, offset: number]> {
  const header = new Uint8Array(JOURNAL_HEADER_BYTES);
  const record = new Uint8Array(PAGE_NUMBER_BYTES + pageSize + 4);
  const page = record.subarray(PAGE_NUMBER_BYTES, PAGE_NUMBER_BYTES + pageSize);
  let at = 0;
  while (journal.readAt(header, at) === header.length && hasJournalMagic(header)) {
    at += sectorSize;
    for (let left = uint32At(header, Header.recordCount); left > 0; left--, at += record.length) {
      if (journal.readAt(record, at) < record.length) return;
      let checksum = uint32At(header, Header.nonce);
      for (let index = pageSize - CHECKSUM_STEP; index > 0; index -= CHECKSUM_STEP) checksum += page[index]!;
      const number = uint32At(record, 0);
      if (number === 0 || checksum >>> 0 !== uint32At(record, PAGE_NUMBER_BYTES + pageSize)) return;
      yield [number, page, at + PAGE_NUMBER_BYTES];
    }
    at = Math.ceil(at / sectorSize) * sectorSize;
  }
}

/**
 * Returns the absolute path of the super-journal that a journal names, with one character for each byte. SQLite rolls
 * such a journal back only if that file exists.
 */
export function superJournalOf(journal: ReadableFile, size: number): string | undefined {
  if (size < TRAILER_BYTES) return undefined;
  const trailer = bytesAt(journal, size - TRAILER_BYTES, TRAILER_BYTES);
  const length = uint32At(trailer, 0);
  if (!hasJournalMagic(trailer.subarray(8))) return undefined;
  if (length === 0 || length > Math.min(PATH_BYTES_MAX, size - TRAILER_BYTES)) return undefined;
  const name = bytesAt(journal, size - TRAILER_BYTES - length, length);
  // SQLite adds the bytes as C's `char`, which is signed on some platforms.
  const sums = [[...name], [...new Int8Array(name.buffer)]].map((bytes) =>
    bytes.reduce((a, b) => a + b) >>> 0
  );
  return sums.includes(uint32At(trailer, 4)) ? Buffer.from(name).toString("latin1") : undefined;
}
