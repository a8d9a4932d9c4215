import { NodeError } from "../../base/errors.ts";
import type { PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Database } from "../../pages/database.ts";
import { HEADER_BYTES, pageSizeOf, presentAsWal } from "../../pages/database_header.ts";
import type { Frame } from "../../pages/entry_body.ts";

/** Offsets in the header of page 1: https://sqlite.org/fileformat2.html#the_database_header */
const Header = {
  fixedFractions: 20,
  changeCounter: 24,
  pageCount: 28,
  encoding: 56,
  versionValidFor: 92,
} as const;

export interface CheckedPages {
  readonly frames: readonly Frame[];
  readonly pageCount: number;
}

/**
 * Checks the pages that a transaction of a SQLite outside of walraft has written, and completes them for the log. Checked are page
 * numbers, sizes, and the header on page 1, so that the pages can be read as a file. What the other bytes mean is not: nothing short
 * of `integrity_check` would tell.
 *
 * @param first page 1 as it was before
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
        `page ${pageNumber} has ${bytes.length} bytes, and pages of ${database.name} have ${pageSize}`,
      );
    }
    frames.set(pageNumber, bytes);
  }
  const changed = frames.get(1);
  if (changed !== undefined) mustContinue(first, changed);
  const pageCount = changed === undefined ? Math.max(1, tipPageCount) : readUint32(changed, Header.pageCount);
  mustFit(frames.size, pageCount - tipPageCount, pageSize);
  // The first write to a database stores page 1 as well, which clients have seen and SQLite may not have changed.
  if (tipPageCount === 0 || changed !== undefined) frames.set(1, storedFirstPage(changed ?? first));
  // SQLite leaves out pages that it added and does not use. Zeros replace what the log may have of them from earlier times.
  for (let added = tipPageCount + 1; added <= pageCount; added++) {
    if (!frames.has(added)) frames.set(added, new Uint8Array(pageSize));
  }
  const inside: Frame[] = [];
  for (const [pageNumber, bytes] of frames) {
    if (pageNumber <= pageCount) inside.push({ pageNumber, bytes });
    // A transaction that made the database smaller may have written pages behind its new end before.
    else if (changed === undefined) throw rejected(`there is no page ${pageNumber} in ${pageCount}`);
  }
  return { frames: inside.sort((a, b) => a.pageNumber - b.pageNumber), pageCount };
}

/** SQLite never changes these parts of the header in a database that has any page. */
function mustContinue(before: Uint8Array, after: Uint8Array): void {
  if (pageSizeOf(after) === undefined) throw rejected("page 1 does not begin with a SQLite header");
  const isSame = (from: number, to: number): boolean =>
    before.subarray(from, to).every((byte, i) => byte === after[from + i]);
  if (!isSame(0, 18)) {
    throw rejected("page 1 has another page size; it cannot be changed while the database is mounted");
  }
  if (!isSame(Header.fixedFractions, Header.changeCounter)) {
    throw rejected("page 1 has other payload fractions, or other space reserved on each page");
  }
  if (!isSame(Header.encoding, Header.encoding + 4)) throw rejected("page 1 has another text encoding");
  // Otherwise SQLite would take the size of the file for the number of pages.
  const isCounted = readUint32(after, Header.changeCounter) === readUint32(after, Header.versionValidFor);
  if (!isCounted || readUint32(after, Header.pageCount) === 0) {
    throw rejected(
      "page 1 does not say how many pages there are: its change counter and its version-valid-for differ",
    );
  }
}

function readUint32(page: Uint8Array, offset: number): number {
  return new DataView(page.buffer, page.byteOffset, HEADER_BYTES).getUint32(offset);
}

function storedFirstPage(page: Uint8Array): Uint8Array {
  const stored = page.slice();
  presentAsWal(stored);
  return stored;
}

function mustFit(count: number, addedCount: number, pageSize: number): void {
  const value = LIMITS.transactionBytesMax;
  if (Math.max(count, addedCount) * pageSize <= value) return;
  throw new NodeError("transaction_too_large", `Cannot commit pages: they are more than ${value} bytes`, {
    limit: { name: "transactionBytesMax", value },
  });
}

function rejected(reason: string): NodeError {
  return new NodeError("bad_request", `Cannot commit pages: ${reason}; nothing was logged`);
}
