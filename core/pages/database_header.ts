/**
 * The parts of the SQLite database header on page 1 that a VFS needs
 * (https://sqlite.org/fileformat2.html#the_database_header). Numbers are big-endian.
 */
export const HEADER_BYTES = 100;
const MAGIC = "SQLite format 3\0";
const WRITE_VERSION_OFFSET = 18;
const READ_VERSION_OFFSET = 19;
const RESERVED_BYTES_OFFSET = 20;
const CHANGE_COUNTER_OFFSET = 24;
const PAGE_COUNT_OFFSET = 28;
const SCHEMA_COOKIE_OFFSET = 40;
const ENCODING_OFFSET = 56;
const UTF_8 = 1;
const VERSION_VALID_FOR_OFFSET = 92;
const SQLITE_VERSION_OFFSET = 96;
const ROLLBACK_JOURNAL = 1;
const WAL = 2;
/**
 * The SQLITE_VERSION_NUMBER written to new databases. SQLite overwrites it with the running version when it
 * next changes page 1.
 */
const SQLITE_VERSION_NUMBER = 3_053_000;

/** Returns page 1 of an empty UTF-8 database in WAL mode, as SQLite would create it. */
export function emptyDatabasePage(pageSize: number): Uint8Array {
  const page = new Uint8Array(pageSize);
  page.set(new TextEncoder().encode(MAGIC));
  const view = new DataView(page.buffer);
  view.setUint16(16, pageSize === 65_536 ? 1 : pageSize);
  presentAsWal(page);
  page[21] = 64; // The payload fractions, whose values are fixed by the file format.
  page[22] = 32;
  page[23] = 32;
  view.setUint32(CHANGE_COUNTER_OFFSET, 1);
  view.setUint32(PAGE_COUNT_OFFSET, 1);
  view.setUint32(ENCODING_OFFSET, UTF_8);
  view.setUint32(VERSION_VALID_FOR_OFFSET, 1);
  view.setUint32(SQLITE_VERSION_OFFSET, SQLITE_VERSION_NUMBER);
  page[HEADER_BYTES] = 13; // The schema table starts as an empty b-tree leaf page.
  view.setUint16(105, pageSize === 65_536 ? 0 : pageSize);
  return page;
}

/** Returns a page 1 that SQLite treats like an empty file, which has chosen neither WAL mode nor an encoding. */
export function unwrittenDatabasePage(pageSize: number): Uint8Array {
  const page = emptyDatabasePage(pageSize);
  page[WRITE_VERSION_OFFSET] = page[READ_VERSION_OFFSET] = ROLLBACK_JOURNAL;
  new DataView(page.buffer).setUint32(ENCODING_OFFSET, 0);
  return page;
}

/** Reads the page size from a file's first 100 bytes. Returns undefined if it is not an SQLite database. */
export function pageSizeOf(header: Uint8Array): number | undefined {
  if (header.length < HEADER_BYTES) return undefined;
  for (let i = 0; i < MAGIC.length; i++) if (header[i] !== MAGIC.charCodeAt(i)) return undefined;
  const stored = new DataView(header.buffer, header.byteOffset).getUint16(16);
  const pageSize = stored === 1 ? 65_536 : stored;
  const isPowerOfTwo = (pageSize & (pageSize - 1)) === 0;
  return pageSize >= 512 && isPowerOfTwo ? pageSize : undefined;
}

/** Whether the database's text encoding, which is fixed at creation, is UTF-16. */
export function isUtf16(header: Uint8Array): boolean {
  return new DataView(header.buffer, header.byteOffset).getUint32(ENCODING_OFFSET) > UTF_8;
}

/** Returns the version of SQLite that last changed page 1, such as 3053004 for 3.53.4. */
export function sqliteVersionOf(header: Uint8Array): number {
  return new DataView(header.buffer, header.byteOffset).getUint32(SQLITE_VERSION_OFFSET);
}

/**
 * Restores the previous SQLite version number in page 1, because SQLite overwrites the number on every
 * change. The old number shows which version built the indexes.
 */
export function keepSqliteVersion(page: Uint8Array, before: Uint8Array): void {
  page.set(before.subarray(SQLITE_VERSION_OFFSET, HEADER_BYTES), SQLITE_VERSION_OFFSET);
}

/**
 * Marks the header as WAL mode, which the writer requires even if the database was loaded from a file in
 * another mode.
 */
export function presentAsWal(page: Uint8Array): void {
  page[WRITE_VERSION_OFFSET] = WAL;
  page[READ_VERSION_OFFSET] = WAL;
}

export function isWalHeader(header: Uint8Array): boolean {
  return header[WRITE_VERSION_OFFSET] === WAL;
}

/** Returns the number of pages that SQLite sees in a file of the given size. */
export function pageCountOf(header: Uint8Array, filePages: number): number {
  const settled = header.slice(0, HEADER_BYTES);
  settlePageCount(settled, filePages);
  return new DataView(settled.buffer).getUint32(PAGE_COUNT_OFFSET);
}

/**
 * Makes the header's page count valid. Old SQLite versions did not maintain the count. If such a version
 * wrote the file, the change counter differs from the version-valid-for field, and the file size determines
 * the page count.
 */
export function settlePageCount(page: Uint8Array, pageCount: number): void {
  const view = new DataView(page.buffer, page.byteOffset, HEADER_BYTES);
  const changes = view.getUint32(CHANGE_COUNTER_OFFSET);
  if (view.getUint32(PAGE_COUNT_OFFSET) !== 0 && view.getUint32(VERSION_VALID_FOR_OFFSET) === changes) return;
  view.setUint32(PAGE_COUNT_OFFSET, pageCount);
  view.setUint32(VERSION_VALID_FOR_OFFSET, changes);
}

/**
 * Changes the header to describe a plain file in rollback journal mode. The change counter is set to the
 * view's log index, so SQLite revalidates its page cache if and only if that index changes. The
 * version-valid-for field gets the same value, so that SQLite trusts the header's page count.
 */
export function presentAsView(page: Uint8Array, index: number, pageCount: number): void {
  settlePageCount(page, pageCount);
  page[WRITE_VERSION_OFFSET] = ROLLBACK_JOURNAL;
  page[READ_VERSION_OFFSET] = ROLLBACK_JOURNAL;
  const view = new DataView(page.buffer, page.byteOffset, HEADER_BYTES);
  view.setUint32(CHANGE_COUNTER_OFFSET, index % 0x1_0000_0000);
  view.setUint32(VERSION_VALID_FOR_OFFSET, index % 0x1_0000_0000);
}

/**
 * Changes the header to describe a plain file, and overwrites the fields that change without the schema: the
 * change counter, the page count and the freelist. No valid file has the new values, so SQLite empties its page
 * cache when it next sees the real header.
 */
export function presentWithoutCounters(page: Uint8Array): void {
  page[WRITE_VERSION_OFFSET] = ROLLBACK_JOURNAL;
  page[READ_VERSION_OFFSET] = ROLLBACK_JOURNAL;
  page.fill(0xff, CHANGE_COUNTER_OFFSET, SCHEMA_COOKIE_OFFSET);
  page.fill(0, VERSION_VALID_FOR_OFFSET, SQLITE_VERSION_OFFSET);
}

/** Returns the number that SQLite increments with each schema change. */
export function schemaCookieOf(header: Uint8Array): number {
  return new DataView(header.buffer, header.byteOffset).getUint32(SCHEMA_COOKIE_OFFSET);
}

/** Raises the schema cookie above that of the content which this page replaces, so that connections reread the schema. */
export function advanceSchemaCookie(page: Uint8Array, before: Uint8Array): void {
  const cookie = Math.max(schemaCookieOf(page), schemaCookieOf(before) + 1);
  new DataView(page.buffer, page.byteOffset).setUint32(SCHEMA_COOKIE_OFFSET, cookie);
}

/** Names a setting that differs between two headers, although it is fixed once a database has been written. */
export function changedSetting(before: Uint8Array, after: Uint8Array): string | undefined {
  if (pageSizeOf(before) !== pageSizeOf(after)) return "page size";
  // SQLite can write page 1 before the first table, but stores the encoding only with that table.
  if (schemaCookieOf(before) === 0) return undefined;
  if (before[RESERVED_BYTES_OFFSET] !== after[RESERVED_BYTES_OFFSET]) return "reserved space per page";
  return encodingOf(before) === encodingOf(after) ? undefined : "text encoding";
}

/** An unset encoding counts as UTF-8. */
function encodingOf(header: Uint8Array): number {
  return Math.max(UTF_8, new DataView(header.buffer, header.byteOffset).getUint32(ENCODING_OFFSET));
}

/** Returns the number by which a connection with a rollback journal detects other connections' changes. */
export function changeCounterOf(header: Uint8Array): number {
  return new DataView(header.buffer, header.byteOffset).getUint32(CHANGE_COUNTER_OFFSET);
}

/** Returns the space at the end of each page that belongs to an extension, such as a cipher. */
export function reservedBytesOf(header: Uint8Array): number {
  return header[RESERVED_BYTES_OFFSET]!;
}

export function addToSchemaCookie(header: Uint8Array, count: number): void {
  new DataView(header.buffer, header.byteOffset).setUint32(
    SCHEMA_COOKIE_OFFSET,
    schemaCookieOf(header) + count,
  );
}

/** The page count stays valid if it was. */
export function addToChangeCounter(header: Uint8Array, count: number): void {
  const view = new DataView(header.buffer, header.byteOffset);
  for (const at of [CHANGE_COUNTER_OFFSET, VERSION_VALID_FOR_OFFSET]) {
    view.setUint32(at, view.getUint32(at) + count);
  }
}
