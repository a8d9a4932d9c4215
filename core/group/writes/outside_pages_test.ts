import { deepStrictEqual, equal, throws } from "node:assert/strict";
import { Database } from "../../pages/database.ts";
import { emptyDatabasePage } from "../../pages/database_header.ts";
import type { Frame } from "../../pages/entry_body.ts";
import { checkOutsidePages } from "./outside_pages.ts";

const PAGE_BYTES = 512;
const FIRST = emptyDatabasePage(PAGE_BYTES);

/** Returns page 1 as SQLite writes it for a database with the given page count. */
function firstPage(pageCount: number, change: (header: DataView) => void = () => {}): Frame {
  const bytes = FIRST.slice();
  const header = new DataView(bytes.buffer);
  header.setUint32(28, pageCount);
  change(header);
  return { pageNumber: 1, bytes };
}

function page(pageNumber: number, fill: number): Frame {
  return { pageNumber, bytes: new Uint8Array(PAGE_BYTES).fill(fill) };
}

function databaseOf(pageCount: number): Database {
  return new Database(1, "main", PAGE_BYTES, true, { index: 5, pageCount });
}

function check(database: Database, ...pages: Frame[]): { numbers: number[]; pageCount: number } {
  const { frames, pageCount } = checkOutsidePages(database, FIRST, pages);
  return { numbers: frames.map(({ pageNumber }) => pageNumber), pageCount };
}

Deno.test("external pages are completed for the log", () => {
  deepStrictEqual(check(databaseOf(3), page(2, 7)), { numbers: [2], pageCount: 3 });
  // The first write includes page 1.
  deepStrictEqual(check(new Database(1, "main", PAGE_BYTES, true), page(1, 0), firstPage(1)), {
    numbers: [1],
    pageCount: 1,
  });
  // Pages that SQLite added without writing are zero-filled, and pages beyond the new end are dropped.
  deepStrictEqual(check(databaseOf(3), page(6, 7), firstPage(6)), { numbers: [1, 4, 5, 6], pageCount: 6 });
  deepStrictEqual(check(databaseOf(3), page(2, 7), page(3, 7), firstPage(2)), {
    numbers: [1, 2],
    pageCount: 2,
  });
  const { frames } = checkOutsidePages(databaseOf(1), FIRST, [
    firstPage(2, (header) => header.setUint16(18, 0x0101)),
  ]);
  equal(new DataView(frames[0]!.bytes.buffer).getUint16(18), 0x0202, "page 1 is stored in WAL mode");
  equal(frames[1]!.bytes.every((byte) => byte === 0), true);
});

Deno.test("pages that would make the database unreadable are rejected", () => {
  const rejected: [string, Frame[]][] = [
    ["has 100 bytes", [{ pageNumber: 2, bytes: new Uint8Array(100) }]],
    ["no page 0", [page(0, 1)]],
    ["no page 4 in a database of 3 pages", [page(4, 1)]],
    ["does not begin with a SQLite header", [page(1, 1)]],
    ["different page size", [firstPage(3, (header) => header.setUint16(16, 1_024))]],
    ["reserved", [firstPage(3, (header) => header.setUint8(20, 8))]],
    ["payload fractions", [firstPage(3, (header) => header.setUint8(21, 1))]],
    ["text encoding", [firstPage(3, (header) => header.setUint32(56, 2))]],
    ["no valid page count", [firstPage(3, (header) => header.setUint32(92, 99))]],
    ["no valid page count", [firstPage(0)]],
  ];
  for (const [message, pages] of rejected) {
    throws(() => check(databaseOf(3), ...pages), { code: "bad_request", message: new RegExp(message) });
  }
  throws(() => check(databaseOf(3), firstPage(1_000_000)), { code: "transaction_too_large" });
});
