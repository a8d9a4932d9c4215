import type { LogIndex, PageNumber } from "../base/ids.ts";
import type { DiskFile } from "../base/ports.ts";
import { isUtf16, schemaCookieOf, sqliteVersionOf } from "../pages/database_header.ts";
import { isMarked } from "../pages/external_mark.ts";

/**
 * Supplies database pages to a connection. Calls are synchronous and run on the connection's thread. If a
 * method throws, the session that called it becomes unusable.
 */
export interface PageSource {
  /** A power of two from 512 to 65,536. */
  readonly pageSize: number;
  /** Returns 0 for a database that has never been written. */
  pageCount(): number;
  /**
   * Reads one page into `into`. Returns false if the page does not exist. A missing page is treated as all
   * zeros.
   */
  readPage(pageNumber: PageNumber, into: Uint8Array): boolean;
}

/**
 * Whether the database stores text as UTF-16. The encoding never changes once there is a schema, and walraft
 * creates only UTF-8 databases.
 */
export function storesUtf16(source: PageSource): boolean {
  const page = new Uint8Array(source.pageSize);
  return source.readPage(1, page) && isUtf16(page);
}

/** Returns the SQLite version in page 1 (see `sqliteVersionOf`), or undefined if the database has no pages. */
export function sqliteVersionIn(source: PageSource): number | undefined {
  const page = new Uint8Array(source.pageSize);
  return source.readPage(1, page) ? sqliteVersionOf(page) : undefined;
}

export function isExternallyWritten(source: PageSource): boolean {
  const page = new Uint8Array(source.pageSize);
  return source.readPage(1, page) && isMarked(page);
}

/** Whether the database has never had a schema, so that a mount can still choose its encoding. */
export function lacksSchema(source: PageSource): boolean {
  const page = new Uint8Array(source.pageSize);
  return !source.readPage(1, page) || schemaCookieOf(page) === 0;
}

/** A page source that can be moved to a different Raft log index. */
export interface ViewSource extends PageSource {
  /** The Raft log index at which `pageCount` and `readPage` read the database. */
  at: LogIndex;
  /**
   * Returns the pages that may differ between two indexes. If the method is missing or returns undefined, any
   * page may differ.
   */
  changedBetween?(one: LogIndex, other: LogIndex): PageNumber[] | undefined;
  /**
   * Returns the pages that were written between two indexes, given in either order, or undefined if there are
   * more than `countMax`. Unlike `changedBetween`, it reaches back to the last checkpoint.
   */
  writtenBetween?(one: LogIndex, other: LogIndex, countMax: number): PageNumber[] | undefined;
}

/** Reads pages from a plain `.db` file. The pages are the same at every index. */
export function fileSource(file: DiskFile, pageSize: number, pageCount: number): ViewSource {
  return {
    pageSize,
    pageCount: () => pageCount,
    readPage: (pageNumber, into) =>
      pageNumber <= pageCount && file.readAt(into, (pageNumber - 1) * pageSize) === pageSize,
    at: 0,
  };
}
