import { ok, strictEqual } from "node:assert/strict";
import { nextRangeStart } from "./index_range.ts";

const NOW_MS = Date.UTC(2027, 0, 1);

Deno.test("nextRangeStart() exceeds what an earlier restore of the same backup can have reached", () => {
  const first = nextRangeStart(7, NOW_MS);
  ok(nextRangeStart(7, NOW_MS + 1_000) > first + 50_000);
  ok(nextRangeStart(7, Date.UTC(2300, 0, 1)) < 1e15);
});

Deno.test("nextRangeStart() leaves a large gap if the clock is wrong", () => {
  const last = nextRangeStart(7, NOW_MS);
  for (const wallMs of [0, NOW_MS - 1, Date.UTC(9999, 0, 1)]) {
    strictEqual(nextRangeStart(last, wallMs), last + 2 ** 40);
  }
});
