/** Reads a rollback journal as SQLite's recovery does: https://sqlite.org/fileformat2.html#the_rollback_journal */
import { Buffer } from "node:buffer";
import { uint32At } from "../../wal_format.ts";
import type { LocalDirectory, LocalFile } from "../ports.ts";
import { databaseOf, hasJournalMagic, JOURNAL_HEADER_BYTES } from "./sqlite_files.ts";
import { type Path, typeOf } from "../stored_format.ts";

const Header = { recordCount: 8, nonce: 12, pageCount: 16, sectorSize: 20, pageSize: 24 } as const;
const SECTOR_BYTES_MIN = 32;
const PAGE_BYTES = { min: 512, max: 65_536 } as const;
/** A record's checksum adds the bytes at this distance from each other, starting at the page's end. */
const CHECKSUM_STEP = 200;

/**
 * Whether a database equals what its journal would restore, so that ending the journal commits nothing. Only the
 * content shows that, because SQLite makes the same calls for a commit, even after an error.
 */
export function isRolledBack(disk: LocalDirectory, journalPath: Path): boolean {
  const path = databaseOf(journalPath);
  if (path === journalPath || typeOf(disk.status(path)) !== "file") return false;
  using database = disk.open(path, "read");
  using journal = disk.open(journalPath, "read");
  const header = new Uint8Array(JOURNAL_HEADER_BYTES);
  journal.readAt(header, 0);
  const pageCount = uint32At(header, Header.pageCount);
  const pageSize = uint32At(header, Header.pageSize);
  const sectorSize = uint32At(header, Header.sectorSize);
  if (pageSize < PAGE_BYTES.min || pageSize > PAGE_BYTES.max || sectorSize < SECTOR_BYTES_MIN) return false;
  if (database.status().size !== pageCount * pageSize) return false;
  const current = new Uint8Array(pageSize);
  for (const [number, original] of savedPages(journal, pageSize, sectorSize)) {
    if (number > pageCount) continue;
    database.readAt(current, (number - 1) * pageSize);
    if (Buffer.compare(current, original) !== 0) return false;
  }
  return true;
}

/** A journal has a header after each sync. It ends at the first invalid header or record. */
function* savedPages(
  journal: LocalFile,
  pageSize: number,
  sectorSize: number,
): Generator<[number, Uint8Array]> {
  const header = new Uint8Array(JOURNAL_HEADER_BYTES);
  const record = new Uint8Array(4 + pageSize + 4);
  const page = record.subarray(4, 4 + pageSize);
  let at = 0;
  while (journal.readAt(header, at) === header.length && hasJournalMagic(header)) {
    at += sectorSize;
    for (let left = uint32At(header, Header.recordCount); left > 0; left--, at += record.length) {
      if (journal.readAt(record, at) < record.length) return;
      let checksum = uint32At(header, Header.nonce);
      for (let index = pageSize - CHECKSUM_STEP; index > 0; index -= CHECKSUM_STEP) {
        checksum += page[index] ?? 0;
      }
      const number = uint32At(record, 0);
      if (number === 0 || checksum >>> 0 !== uint32At(record, 4 + pageSize)) return;
      yield [number, page];
    }
    at = Math.ceil(at / sectorSize) * sectorSize;
  }
}
