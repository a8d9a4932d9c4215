/** Reads the header of a SQLite file: https://www.sqlite.org/fileformat2.html#the_database_header */
import { otherFormat } from "./other_formats.ts";

const MAGIC = "SQLite format 3\0";
export const HEADER_BYTES = 100;

export function isSqliteFile(header: Uint8Array): boolean {
  return new TextDecoder("latin1").decode(header.subarray(0, MAGIC.length)) === MAGIC;
}

export function isInWalMode(header: Uint8Array): boolean {
  return header[19] === 2;
}

/** Throws if the header is invalid, so that a large file is not uploaded in vain. */
export function checkSqliteHeader(
  header: Uint8Array,
  fileBytes: number,
): { pageSize: number; pages: number } {
  if (header.length < HEADER_BYTES) {
    throw new Error(`it has only ${fileBytes} bytes, less than a database header`);
  }
  if (!isSqliteFile(header)) {
    throw new Error(otherFormat(header) ?? "it is not a SQLite database");
  }
  const fields = new DataView(header.buffer, header.byteOffset, header.byteLength);
  const stored = fields.getUint16(16);
  const pageSize = stored === 1 ? 65_536 : stored;
  if (pageSize < 512 || (pageSize & (pageSize - 1)) !== 0) {
    throw new Error(`its page size ${pageSize} is invalid`);
  }
  if (fileBytes % pageSize !== 0) {
    throw new Error(
      `it is truncated: its ${fileBytes} bytes are not a whole number of ${pageSize}-byte pages`,
    );
  }
  const pages = fileBytes / pageSize;
  // SQLite trusts the page count at offset 28 only if the change counter (offset 24) equals the
  // "version-valid-for" number (offset 92).
  if (fields.getUint32(24) === fields.getUint32(92) && fields.getUint32(28) > pages) {
    throw new Error(`it is truncated: it has ${pages} of its ${fields.getUint32(28)} pages`);
  }
  return { pageSize, pages };
}
