import { deepEqual, equal } from "node:assert/strict";
import { pageSteps, pageText } from "./page_steps.ts";
import { FIRST_PAGE, type PagePosition, type RowCount } from "./table_reader.ts";

const row = (id: bigint) => ({ key: [id], cells: [id], storedHex: new Map() });
const count: RowCount = { count: 250, precision: "exact" };
const page = { rows: [row(101n), row(200n)], hasMore: true };
const facts = { page, count, hasKey: true, pageRows: 100 };

Deno.test("pageSteps() anchors the next page on the last row and the previous page on the first", () => {
  const position: PagePosition = { direction: "forward", row: row(100n), offset: 150 };
  deepEqual(pageSteps({ ...facts, position }), {
    first: FIRST_PAGE,
    previous: { direction: "backward", row: page.rows[0], offset: 50 },
    next: { direction: "forward", row: page.rows[1], offset: 152 },
    last: { direction: "backward", row: undefined, offset: 150 },
  });
  equal(pageText({ ...facts, position }), "Rows 151 to 152 of 250");
});

Deno.test("pageSteps() stops at the first and last pages", () => {
  const first = pageSteps({ ...facts, position: FIRST_PAGE });
  deepEqual([first.first, first.previous], [undefined, undefined]);
  const last = pageSteps({ ...facts, position: { direction: "backward", row: undefined, offset: 150 } });
  deepEqual([last.next, last.last], [undefined, undefined]);
});

Deno.test("pageSteps() limits the offset to 10,000 rows when there is no key", () => {
  const at = (offset: number) => pageSteps({ ...facts, hasKey: false, position: { ...FIRST_PAGE, offset } });
  equal(at(9_900).next?.offset, 10_000);
  equal(at(10_000).next, undefined);
  equal(at(10_000).previous?.offset, 9_900);
});

Deno.test("pageText() marks an inexact row count", () => {
  const text = (count: RowCount) => pageText({ ...facts, count, position: FIRST_PAGE });
  equal(text({ count: 3_200_000, precision: "about" }), "Rows 1 to 2 of about 3,200,000");
  equal(text({ count: 100_000, precision: "least" }), "Rows 1 to 2 of more than 100,000");
});
