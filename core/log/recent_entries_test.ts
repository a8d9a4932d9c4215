import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { RecentEntries } from "./recent_entries.ts";

Deno.test("RecentEntries.shrink() keeps the newest entries and those after the index", () => {
  const recent = new RecentEntries(Infinity);
  const data = new Uint8Array(200_000);
  recent.push(Array.from({ length: 10 }, (_, i) => ({ index: i + 1, term: 1, type: 0, hash: 0, data })));
  recent.shrink(3);
  strictEqual(recent.firstIndex, 4);
  recent.shrink(10);
  strictEqual(recent.firstIndex, 9);
});

Deno.test("RecentEntries holds the newest entries that fit, through evictions and truncations", () => {
  const recent = new RecentEntries(3 * 128);
  const push = (first: number, length: number, term: number) =>
    recent.push(
      Array.from(
        { length },
        (_, i) => ({ index: first + i, term, type: 0, hash: 0, data: new Uint8Array(0) }),
      ),
    );
  const terms = () =>
    [1_997, 1_998, 1_999, 2_000, 2_001].map((index) => recent.get(index)?.term ?? "-").join("");
  push(1, 2_000, 1);
  deepStrictEqual([recent.firstIndex, terms()], [1_998, "-111-"]);
  recent.truncateFrom(1_999);
  push(1_999, 2, 2);
  strictEqual(terms(), "-122-");
  push(2_001, 1, 2);
  recent.truncateFrom(1_997);
  deepStrictEqual([recent.firstIndex, terms()], [Infinity, "-----"]);
  push(1_997, 3, 3);
  strictEqual(terms(), "333--");
});
