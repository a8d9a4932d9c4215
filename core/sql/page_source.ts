import type { LogIndex, PageNumber } from "../base/ids.ts";
import type { DiskFile } from "../base/ports.ts";
import { isUtf16, sqliteVersionOf } from "../pages/database_header.ts";

/**
 * Where a connection finds the pages of its database. Calls are synchronous and come on the thread of the
 * connection. What a call throws ends the session that made it.
 */
export interface PageSource {
  /** A power of two from 512 to 65,536. */
  readonly pageSize: number;
  /** 0 for a database that nothing was written to yet. */
  pageCount(): number;
  /** Fills `into`, which is one page long. False when there is no such page: it reads as zeros. */
  readPage(pageNumber: PageNumber, into: Uint8Array): boolean;
}

/** Whether a database stores its texts as UTF-16, which never changes: what walraft creates is in UTF-8. */
export function storesUtf16(source: PageSource): boolean {
  const page = new Uint8Array(source.pageSize);
  return source.readPage(1, page) && isUtf16(page);
}

/** See `sqliteVersionOf`; undefined for a database without pages. */
export function sqliteVersionIn(source: PageSource): number | undefined {
  const page = new Uint8Array(source.pageSize);
  return source.readPage(1, page) ? sqliteVersionOf(page) : undefined;
}

/** A page source that can be moved. */
export interface ViewSource extends PageSource {
  /** `pageCount` and `readPage` answer as of this log index. */
  at: LogIndex;
}

/** The pages of a plain `.db` file, which are the same at every index. */
export function fileSource(file: DiskFile, pageSize: number, pageCount: number): ViewSource {
  return {
    pageSize,
    pageCount: () => pageCount,
    readPage: (pageNumber, into) =>
      pageNumber <= pageCount && file.readAt(into, (pageNumber - 1) * pageSize) === pageSize,
    at: 0,
  };
}
