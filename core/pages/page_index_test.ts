import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { Feed } from "./feed.ts";
import { PageIndex, ZERO_PAGE } from "./page_index.ts";
import { newestAt } from "../../tests/support/page_index_of.ts";

/** Returns an arbitrary checksum that is distinct for each position. */
function checksumOf(position: number): number {
  return 0xffff_ffff - position;
}

/** Returns the versions of one transaction. `pages` maps page numbers to positions. */
function versionsOf(index: number, pageCount: number, pages: Record<number, number>): Float64Array {
  const feed = new Feed(4_096);
  feed.append(index, pageCount, {
    pageNumbers: Uint32Array.from(Object.keys(pages), Number),
    positions: Float64Array.from(Object.values(pages)),
    checksums: Uint32Array.from(Object.values(pages), checksumOf),
  });
  return feed.read(0, feed.end);
}

Deno.test("PageIndex locates the newest version at or below an index", () => {
  const pages = new PageIndex();
  pages.add(versionsOf(5, 2, { 1: 100, 2: 200 }), 0);
  pages.add(versionsOf(9, 2, { 2: 300 }), 0);
  deepStrictEqual([4, 5, 8, 9, 99].map((at) => pages.locate(2, at)), [undefined, 200, 200, 300, 300]);
  deepStrictEqual([4, 5].map((at) => pages.pageCountAt(at)), [0, 2]);
});

Deno.test("PageIndex.add() forgets versions that no view needs, and keeps the one at the oldest view", () => {
  const pages = new PageIndex();
  for (const index of [2, 4, 6, 8]) pages.add(versionsOf(index, 1, { 1: index * 10 }), 5);
  deepStrictEqual([3, 5, 6, 8].map((at) => pages.locate(1, at)), [undefined, 40, 60, 80]);
});

Deno.test("PageIndex: a page beyond a shrink reads as zeros until it is written again (promise 4)", () => {
  const pages = new PageIndex(1, 10);
  pages.add(versionsOf(2, 10, { 8: 80 }), 0);
  pages.add(versionsOf(3, 4, { 1: 10 }), 0);
  pages.add(versionsOf(4, 9, { 1: 11, 9: 91 }), 0);
  deepStrictEqual([8, 9, 7, 3].map((page) => pages.locate(page, 4)), [ZERO_PAGE, 91, ZERO_PAGE, undefined]);
  strictEqual(pages.locate(8, 2), 80);
  strictEqual(pages.smallestPageCount(4), 4);
  deepStrictEqual(newestAt(pages, 4), {
    pageNumbers: [1, 9],
    positions: [11, 91],
    checksums: [11, 91].map(checksumOf),
  });
});

Deno.test("PageIndex reads checkpointed pages from the file and removes them incrementally", () => {
  const pages = new PageIndex();
  pages.add(versionsOf(2, 3, { 1: 10, 2: 20, 3: 30 }), 0);
  pages.add(versionsOf(5, 3, { 2: 25 }), 0);
  pages.checkpointed(2, 3);
  deepStrictEqual([1, 2, 3].map((page) => pages.locate(page, 9)), [undefined, 25, undefined]);
  strictEqual(pages.pageCountAt(2), 3);
  for (let index = 6; index < 12; index++) pages.add(versionsOf(index, 3, { 2: index }), index);
  strictEqual(pages.size, 1);
});

Deno.test("PageIndex stays bounded as a database ages", () => {
  const pages = new PageIndex();
  let largest = 0;
  for (let index = 1; index <= 20_000; index++) {
    pages.add(versionsOf(index, 1_000_000, { [index]: index }), index);
    if (index % 100 === 0) pages.checkpointed(index, 1_000_000);
    largest = Math.max(largest, pages.size);
  }
  ok(largest <= 300, `${largest} pages were indexed, but at most 100 were live`);
});

/** An entry in the reference model, which keeps every version of every page. */
interface Entry {
  readonly index: number;
  readonly size: number;
  readonly pages: readonly number[];
}

function locateSlowly(entries: readonly Entry[], page: number, at: number): number | undefined {
  let found: number | undefined;
  let pageCount = 0;
  for (const { index, size, pages } of entries) {
    if (index > at) break;
    if (size < pageCount && size < page) found = ZERO_PAGE;
    pageCount = size;
    if (pages.includes(page)) found = index * 100 + page;
  }
  return found;
}

Deno.test("PageIndex agrees with a slow model over random entries", async () => {
  const drawn = fc.record({
    pages: fc.uniqueArray(fc.integer({ min: 1, max: 12 }), { minLength: 1 }),
    size: fc.integer({ min: 1, max: 12 }),
  });
  await fc.assert(
    fc.property(fc.array(drawn, { maxLength: 30 }), (steps) => {
      const pages = new PageIndex();
      const entries: Entry[] = [];
      for (const { pages: touched, size } of steps) {
        const index = entries.length + 1;
        const inside = touched.filter((page) => page <= size);
        const entry = { index, size, pages: inside.length === 0 ? [1] : inside };
        entries.push(entry);
        pages.add(
          versionsOf(index, size, Object.fromEntries(entry.pages.map((page) => [page, index * 100 + page]))),
          0,
        );
        for (let at = 0; at <= index; at++) {
          for (let page = 1; page <= pages.pageCountAt(at); page++) {
            const position = locateSlowly(entries, page, at);
            strictEqual(pages.locate(page, at), position);
            if (position === undefined || position === ZERO_PAGE) continue;
            strictEqual(pages.find(page, at)?.checksum, checksumOf(position));
          }
        }
      }
    }),
    { numRuns: 200 },
  );
});
