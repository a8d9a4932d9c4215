/** Examines the first page of a SQLite file. */

/** The largest page size. */
export const FIRST_PAGE_BYTES_MAX = 65_536;
const HEADER_BYTES = 100;
const TABLE_LEAF = 0x0d;
const LEAF_HEADER_BYTES = 8;
const VARINT_BYTES_MAX = 9;

/**
 * Whether a database has only SQLite's and walraft's internal tables. A schema that exceeds the first page is
 * assumed to have tables. See https://www.sqlite.org/fileformat2.html#b_tree_pages.
 * @param start the file's first page, or more
 */
export function lacksTables(start: Uint8Array): boolean {
  if (start[HEADER_BYTES] !== TABLE_LEAF) return false;
  const shortAt = (offset: number): number => (start[offset] ?? 0) << 8 | (start[offset + 1] ?? 0);
  const skipVarint = (offset: number): number =>
    offset + 1 + start.subarray(offset, offset + VARINT_BYTES_MAX).findIndex((byte) => byte < 0x80);
  for (let cell = 0; cell < shortAt(HEADER_BYTES + 3); cell++) {
    // A cell has its size and rowid, and then a record whose first columns are the object's type and name.
    const record = skipVarint(skipVarint(shortAt(HEADER_BYTES + LEAF_HEADER_BYTES + 2 * cell)));
    const values = record + (start[record] ?? 0);
    // Dropping zero bytes also decodes ASCII characters in UTF-16.
    const text = String.fromCharCode(...start.subarray(values, values + 26).filter((byte) => byte !== 0));
    if (/^table(?!sqlite_|walraft_)/i.test(text)) return false;
  }
  return true;
}
