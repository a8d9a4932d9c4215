import { deepStrictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { PageSet } from "./page_set.ts";

const listed = (set: PageSet, last: number, countMax = 7): number[] =>
  [...set.chunks(last, countMax)].flatMap((chunk) => [...chunk]);

Deno.test("PageSet returns the added page numbers in order", () => {
  const random = new SeededRandom(27);
  const upTo = (max: number): number => 1 + Math.floor(random.next() * max);
  for (let round = 0; round < 200; round++) {
    const set = new PageSet();
    const expected = new Set<number>();
    for (let step = upTo(12); step > 0; step--) {
      const from = upTo(300);
      const to = from - 1 + upTo(60);
      const other = new PageSet();
      const part = random.next() < 0.5 ? set : other;
      if (random.next() < 0.5) part.addRange(from, to);
      else for (let pageNumber = from; pageNumber <= to; pageNumber++) part.add(pageNumber);
      set.addAll(other);
      for (let pageNumber = from; pageNumber <= to; pageNumber++) expected.add(pageNumber);
    }
    const last = upTo(400);
    const wanted = [...expected].filter((pageNumber) => pageNumber <= last).sort((a, b) => a - b);
    deepStrictEqual(listed(set, last), wanted);
  }
  deepStrictEqual(listed(new PageSet(), 100), []);
});
