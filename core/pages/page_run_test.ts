import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { newestAt } from "../../tests/support/page_index_of.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { fromBytes, toBytes } from "../codec/frames.ts";
import { Feed, type FeedChunk, FIELDS } from "./feed.ts";
import { PageIndex } from "./page_index.ts";
import { pack } from "./page_run.ts";

const PAGE = 512;
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

/** Appends a transaction in parts of 250 pages, and returns its versions as a flat array. */
function append(feed: Feed, index: number, pageCount: number, pages: readonly number[]): Float64Array {
  const positionOf = (at: number) => index * 1e10 + at * PAGE + Math.floor(at / 250) * 3_000;
  const parts = upTo(Math.ceil(pages.length / 250)).map((_, part) => {
    const pageNumbers = Uint32Array.from(pages.slice(part * 250, (part + 1) * 250));
    const positions = Float64Array.from(pageNumbers, (_, i) => positionOf(part * 250 + i));
    return { pageNumbers, positions, checksums: pageNumbers.map((page) => page * index) };
  });
  feed.append(index, pageCount, parts.pop()!, parts.map((part) => pack(part, PAGE)));
  return new Float64Array(
    pages.flatMap((page, at) => [index, pageCount, page, positionOf(at), page * index]),
  );
}

Deno.test("a large transaction takes under 5 bytes per page in a message to an executor", () => {
  const feed = new Feed(PAGE);
  append(feed, 1, 40_960, upTo(40_960));
  ok(toBytes(feed.through(1)).length < 5 * 40_960);
  deepStrictEqual([feed.oldestPosition, feed.pageCountAt(1), feed.replaces(5)], [1e10, 40_960, true]);
});

Deno.test("a feed and a page index give the same results for runs as for flat arrays", () => {
  const random = new SeededRandom(1);
  const [feed, compact, plain] = [new Feed(PAGE), new PageIndex(), new PageIndex()];
  const some = (count: number, share: number) => upTo(count).filter(() => random.chance(share));
  const transactions = [
    // A mount may send its pages in any order.
    [12_000, [...upTo(9_096).slice(5_000), ...upTo(4_096)]],
    [12_000, some(12_000, 0.9)],
    [12_000, some(12_000, 0.01)],
    [8_000, some(8_000, 0.9)],
    [11_000, some(11_000, 0.8)],
    [3_000, some(3_000, 0.1)],
    [9_000, upTo(9_000).reverse()],
  ] as const;
  transactions.forEach(([pageCount, pages], at) => {
    const first = feed.end;
    append(feed, at + 1, 9_000, upTo(at % 2 * 9_000 + 1));
    feed.dropFrom(at + 1);
    const flat = append(feed, at + 1, pageCount, pages);
    strictEqual(feed.endOf(at), first);
    for (let done = 0; done < flat.length;) {
      const from = first + done / FIELDS;
      const read = feed.read(from, Math.min(feed.end, from + 999));
      deepStrictEqual(read, flat.subarray(done, done += read.length));
    }
    plain.add(flat, 0);
  });
  const chunks = fromBytes(toBytes(feed.through(Infinity))) as FeedChunk[];
  ok(chunks.filter((chunk) => "extents" in chunk).length >= 6);
  for (const chunk of chunks) compact.add(chunk, 0);
  for (const from of [0, 4]) {
    for (const index of [compact, plain]) index.checkpointed(from, index.pageCountAt(from));
    for (let at = from + 1; at <= transactions.length; at++) {
      const stateOf = (index: PageIndex) =>
        JSON.stringify([
          newestAt(index, at),
          index.writtenBetween(from, at),
          upTo(12_000).map((page) => index.locate(page, at)),
        ]);
      ok(stateOf(compact) === stateOf(plain), `index ${at}`);
    }
  }
});
