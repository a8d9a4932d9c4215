import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { filesUpTo, lastWhere, restorableNumbers } from "./restore_plan.ts";

interface Range {
  readonly first: number;
  readonly last: number;
}

const ranges = (text: string): Range[] =>
  text.split(" ").map((range) => {
    const [first, last = first] = range.split("-").map(Number) as [number, number?];
    return { first, last };
  });
const texts = (files: readonly Range[]): string =>
  files.map(({ first, last }) => `${first}-${last}`).join(" ");

Deno.test("filesUpTo() starts with the newest snapshot and takes the files that reach furthest", () => {
  const files = ranges("1 2 3 4 5 6 7 8 9 1-3 2-4 1-6 5-8");
  strictEqual(texts(filesUpTo(files, 9)), "1-6 5-8 9-9");
  strictEqual(texts(filesUpTo(files, 7)), "1-6 7-7");
  strictEqual(texts(filesUpTo(files, 6)), "1-6");
  strictEqual(texts(filesUpTo(files, 5)), "1-3 4-4 5-5");
});

Deno.test("filesUpTo() prefers the shorter of two files that end at the same number", () => {
  strictEqual(texts(filesUpTo(ranges("1-4 2-6 4-6 5-6 6"), 6)), "1-4 5-6");
});

Deno.test("restorableNumbers() skips from a gap to the next snapshot", () => {
  deepStrictEqual(restorableNumbers(ranges("1 2 4 5-7 1-8 9 11")), [1, 2, 8, 9]);
  deepStrictEqual(restorableNumbers(ranges("2 3 4")), []);
  deepStrictEqual(restorableNumbers([]), []);
});

Deno.test("restorableNumbers() and filesUpTo() find every restorable state, whichever files are missing", () => {
  const random = new SeededRandom(27);
  const upTo = (max: number): number => 1 + Math.floor(random.next() * max);
  for (let round = 0; round < 300; round++) {
    const files = Array.from({ length: upTo(16) }, () => {
      const first = random.next() < 0.2 ? 1 : upTo(20);
      return { first, last: first + upTo(6) - 1 };
    });
    const reachable = new Set([0]);
    for (let before = 0; before !== reachable.size;) {
      before = reachable.size;
      for (const { first, last } of files) {
        if ([...reachable].some((number) => first - 1 <= number && number < last)) reachable.add(last);
      }
    }
    reachable.delete(0);
    const numbers = restorableNumbers(files);
    deepStrictEqual(numbers, [...reachable].sort((a, b) => a - b));
    for (const number of numbers) {
      let reached = 0;
      for (const { first, last } of filesUpTo(files, number)) {
        strictEqual(first <= reached + 1 && last > reached, true, texts(files));
        reached = last;
      }
      strictEqual(reached, number, texts(files));
    }
  }
});

Deno.test("lastWhere() finds the boundary in logarithmically few calls", async () => {
  const items = Array.from({ length: 1000 }, (_, i) => i);
  let looks = 0;
  const below = (border: number) => (item: number) => Promise.resolve(++looks > 0 && item < border);
  strictEqual(await lastWhere(items, below(700)), 699);
  strictEqual(looks <= 10, true);
  strictEqual(await lastWhere(items, below(0)), undefined);
  strictEqual(await lastWhere(items, below(5000)), 999);
});
