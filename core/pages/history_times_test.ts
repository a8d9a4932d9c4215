import { deepStrictEqual } from "node:assert/strict";
import { HistoryTimes } from "./history_times.ts";

Deno.test("HistoryTimes does not give an entry the time of a much later one", () => {
  const times = new HistoryTimes(3);
  const add = (index: number, wallMs: number) => {
    times.appended(index, wallMs);
    times.published(index);
  };
  add(1, 1_000);
  add(2, 1_002);
  // Entry 3 has no time, like the first entry of a term.
  add(4, 60_000);
  deepStrictEqual([0, 1, 2, 3, 4].map((index) => times.notBefore(index)), [
    1_000,
    1_000,
    1_002,
    1_002,
    60_000,
  ]);
  add(5, 70_000);
  add(6, 80_000);
  deepStrictEqual([4, 5, 6].map((index) => times.notBefore(index)), [60_000, 70_000, 80_000]);
  deepStrictEqual([0, 4, 6].map((index) => times.notAfter(index)), [undefined, 1_000, 70_000]);
});
