/**
 * Tests the lock page, which exists only in databases over 1 GiB. `core/executor/jobs/pages_job_test.ts` covers
 * the rest with real databases.
 */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { emptyDatabasePage } from "../../pages/database_header.ts";
import { CRC_START } from "../ltx/crc64.ts";
import { lockPage } from "../ltx/header.ts";
import { framesIn } from "../ltx/packed_pages.ts";
import { FilePages } from "./file_pages.ts";
import { findDifference, packPages } from "./pack_pages.ts";

const PAGE_SIZE = 65_536;
const LOCK = lockPage(PAGE_SIZE);

/** Each page is filled with the low byte of its number. */
const source = {
  pageSize: PAGE_SIZE,
  readPage: (pageNumber: number, into: Uint8Array): boolean => into.fill(pageNumber) !== undefined,
};
const pages = new FilePages(source, { index: 1, pageCount: LOCK + 1, isEmpty: false });

Deno.test("packPages() skips the lock page and pages past the end", () => {
  const { frames } = packPages(pages, Uint32Array.of(LOCK - 1, LOCK, LOCK + 1, LOCK + 2), CRC_START);
  deepStrictEqual([...framesIn(frames)].map(([pageNumber]) => pageNumber), [LOCK - 1, LOCK + 1]);
});

Deno.test("findDifference() ignores the lock page", () => {
  const restored = (spoilt?: number) => ({
    readAt(into: Uint8Array, offset: number): number {
      const pageNumber = offset / PAGE_SIZE + 1;
      into.fill(pageNumber === LOCK || pageNumber === spoilt ? 0 : pageNumber);
      return pageNumber > LOCK + 1 ? 0 : PAGE_SIZE;
    },
  });
  strictEqual(findDifference(pages, restored(), LOCK - 1, 5), undefined);
  strictEqual(findDifference(pages, restored(LOCK + 1), LOCK - 1, 5), LOCK + 1);
});

Deno.test("FilePages records the index and the size in page 1, which it generates for an empty database", () => {
  const page = new FilePages(source, { index: 7, pageCount: 1, isEmpty: true }).read(1)!;
  const view = new DataView(page.buffer);
  deepStrictEqual([view.getUint32(24), view.getUint32(28)], [7, 1]);
  deepStrictEqual(page.slice(0, 18), emptyDatabasePage(PAGE_SIZE).slice(0, 18));
});
