import { deepStrictEqual, ok } from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { FIELDS } from "./feed.ts";
import { PageIndex } from "./page_index.ts";

Deno.test("a page index gives the same results whether or not it stores large transactions as runs", () => {
  const random = new SeededRandom(1);
  const [compact, plain] = [new PageIndex(), new PageIndex()];
  const shapes = [[12_000, 0.9], [12_000, 0.01], [6_000, 0.9], [11_000, 0.01], [11_000, 0.5], [3_000, 0.1], [
    9_000,
    0.6,
  ]];
  shapes.forEach(([pageCount, share], at) => {
    const pages = Array.from({ length: pageCount! }, (_, i) => i + 1).filter(() => random.chance(share!));
    // A mount may send its pages in any order.
    if (at === 6) pages.reverse();
    const versions = Float64Array.from(
      pages.flatMap((page) => [at + 1, pageCount!, page, at * 1e6 + page, at]),
    );
    for (const [index, length] of [[compact, 4_096 * FIELDS], [plain, 100 * FIELDS]] as const) {
      for (let from = 0; from < versions.length; from += length) {
        index.add(versions.subarray(from, from + length), 0);
      }
    }
    if (at === 0) ok(compact.size < plain.size / 2);
  });
  for (const from of [0, 3]) {
    for (const index of [compact, plain]) index.checkpointed(from, index.pageCountAt(from));
    for (let at = from + 1; at <= shapes.length; at++) {
      const stateOf = (index: PageIndex) => [
        index.newestAt(at),
        index.writtenBetween(from, at).join(),
        Float64Array.from({ length: 12_000 }, (_, i) => index.locate(i + 1, at) ?? 0),
      ];
      deepStrictEqual(stateOf(compact), stateOf(plain), `index ${at}`);
    }
  }
});
