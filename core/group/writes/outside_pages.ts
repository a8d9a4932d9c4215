import { NodeError } from "../../base/errors.ts";
import type { PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Database } from "../../pages/database.ts";
import { HEADER_BYTES, pageSizeOf, presentAsWal } from "../../pages/database_header.ts";
import type { Frame } from "../../pages/entry_body.ts";
import { keepMark } from "../../pages/external_mark.ts";

/** Offsets in the header of page 1: https://sqlite.org/fileformat2.html#the_database_header */
export const Header = {
  reservedBytes: 20,
  changeCounter: 24,
  pageCount: 28,
  encoding: 56,
  versionValidFor: 92,
} as const;

interface CheckedPages {
  readonly frames: readonly Frame[];
  readonly pageCount: number;
}

/**
 * Validates the pages written by a transaction in an external SQLite instance, and adds any missing pages
 * that the log needs. Checks the page numbers, the page sizes and the header on page 1, so that the pages
 * form a readable file. Does not check page contents, which would require an `integrity_check`.
 * @param first the previous version of page 1
 * @throws NodeError
 */
export function checkOutsidePages(
  database: Database,
  first: Uint8Array,
  pages: readonly Frame[],
): CheckedPages {
  const { pageSize, tipPageCount } = database;
  const frames = new Map<PageNumber, Uint8Array>();
  for (const { pageNumber, bytes } of pages) {
    if (!Number.isInteger(pageNumber) || pageNumber < 1) throw rejected(`there is no page ${pageNumber}`);
    if (bytes.length !== pageSize) {
      throw rejected(
        `page ${pageNumber} has ${bytes.length} bytes, but the page size of ${database.name} is ${pageSize}`,
      );
    }
    frames.set(pageNumber, bytes);
  }
  const changed = frames.get(1);
  if (changed !== undefined) checkHeaderUnchanged(first, changed);
  const pageCount = changed === undefined ? Math.max(1, tipPageCount) : readUint32(changed, Header.pageCount);
  checkTransactionSize(frames.size, pageCount - tipPageCount, pageSize);
  // To clients, even an empty database appears to have page 1. The first write must store that page, whether
  // or not SQLite changed it.
  if (tipPageCount === 0 || changed !== undefined) frames.set(1, storedFirstPage(changed ?? first, first));
  // SQLite does not write pages that it allocated but left unused. Write zeros for them, to replace any older
  // versions in the log.
  for (let added = tipPageCount + 1; added <= pageCount; added++) {
    if (!frames.has(added)) frames.set(added, new Uint8Array(pageSize));
  }
  const inside: Frame[] = [];
  for (const [pageNumber, bytes] of frames) {
    if (pageNumber <= pageCount) inside.push({ pageNumber, bytes });
    // A page beyond the end is valid only if the transaction wrote it and then shrank the database. Shrinking
    // always changes page 1. If page 1 is unchanged, the page is therefore invalid.
    else if (changed === undefined) {
      throw rejected(`there is no page ${pageNumber} in a database of ${pageCount} pages`);
    }
  }
  return { frames: inside.sort((a, b) => a.pageNumber - b.pageNumber), pageCount };
}

/** Checks the header fields that SQLite never changes in a nonempty database. */
function checkHeaderUnchanged(before: Uint8Array, after: Uint8Array): void {
  if (pageSizeOf(after) === undefined) throw rejected("page 1 does not begin with a SQLite header");
  const isSame = (from: number, to: number): boolean =>
    before.subarray(from, to).every((byte, i) => byte === after[from + i]);
  if (!isSame(0, 18)) {
    throw rejected("page 1 has a different page size, which cannot be changed while the database is mounted");
  }
  if (!isSame(Header.reservedBytes, Header.changeCounter)) {
    throw rejected("page 1 has different payload fractions or a different amount of reserved space per page");
  }
  if (!isSame(Header.encoding, Header.encoding + 4)) throw rejected("page 1 has a different text encoding");
  if (validPageCount(after) === undefined) {
    throw rejected(
      "page 1 has no valid page count: its change counter and version-valid-for number differ",
    );
  }
}

/** SQLite trusts the header's page count only if two other fields are equal. Otherwise, it uses the file size. */
export function validPageCount(header: Uint8Array): number | undefined {
  const isCounted = readUint32(header, Header.changeCounter) === readUint32(header, Header.versionValidFor);
  return isCounted ? readUint32(header, Header.pageCount) || undefined : undefined;
}

export function readUint32(page: Uint8Array, offset: number): number {
  return new DataView(page.buffer, page.byteOffset, HEADER_BYTES).getUint32(offset);
}

function storedFirstPage(page: Uint8Array, before: Uint8Array): Uint8Array {
  const stored = page.slice();
  presentAsWal(stored);
  keepMark(stored, before);
  return stored;
}

function checkTransactionSize(count: number, addedCount: number, pageSize: number): void {
  const value = LIMITS.transactionBytesMax;
  if (Math.max(count, addedCount) * pageSize <= value) return;
  throw new NodeError(
    "transaction_too_large",
    `Cannot commit pages: they exceed the limit of ${value} bytes`,
    {
      limit: { name: "transactionBytesMax", value },
    },
  );
}

export function rejected(reason: string): NodeError {
  return new NodeError("bad_request", `Cannot commit pages: ${reason}; nothing was logged`);
}
