import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PERIODS } from "../archive_options.ts";
import { MergeWindows, wholeSet } from "./merge_windows.ts";

/**
 * Returns the merged files that result from level-0 files written at the given times, in seconds. File n
 * contains only page n.
 */
function merge(seconds: number[], from = 0): string[] {
  const windows = new MergeWindows(PERIODS.windowsMs);
  return seconds.slice(from + 1).flatMap((second, at) => {
    const number = from + at + 2;
    const pages = wholeSet(0);
    pages.add(number);
    return windows.add(number, second * 1_000, seconds[number - 2]! * 1_000, pages, number).map((file) => {
      const list = [...file.pages.chunks(1_000, 1_000)].flatMap((chunk) => [...chunk]);
      deepStrictEqual(list, Array.from({ length: file.last + 1 - file.first }, (_, i) => file.first + i));
      return `${file.level}: ${file.first}-${file.last}`;
    });
  });
}

Deno.test("MergeWindows closes a window with the first file of the next one", () => {
  deepStrictEqual(merge([1, 11, 21, 31, 41, 51, 61, 71]), ["1: 5-7"]);
  const each10s = Array.from({ length: 1_000 }, (_, i) => 1 + 10 * i);
  const files = merge(each10s);
  strictEqual(files.filter((file) => file.startsWith("1")).length, 332);
  strictEqual(files.filter((file) => file.startsWith("2")).length, 32);
  strictEqual(files.filter((file) => file.startsWith("3")).length, 1);
});

Deno.test("MergeWindows does not write a range that a single file already covers", () => {
  deepStrictEqual(merge([1, 40, 80, 120]), []);
  deepStrictEqual(merge([1, 40, 80, 310, 350, 390, 610]), ["2: 5-7"]);
});

Deno.test("MergeWindows on a new leader chooses the same ranges from its first full window on", () => {
  const seconds = Array.from({ length: 500 }, (_, i) => 1 + 7 * i);
  const all = merge(seconds);
  const later = merge(seconds, 200);
  strictEqual(later.length > 50, true);
  deepStrictEqual(later.filter((file) => !all.includes(file)), []);
});

Deno.test("MergeWindows does not merge away the last file before an idle period", () => {
  deepStrictEqual(merge([1, 31, 41, 51, 61]), ["1: 3-5"]);
  deepStrictEqual(merge([1, 31, 41, 51, 100]), []);
});

Deno.test("MergeWindows writes a range of several files once, at the lowest level", () => {
  const windows = new MergeWindows([10, 10]);
  const merged = [10, 20, 20, 30].map((ms, at, all) =>
    windows.add(at + 2, ms, all[at - 1] ?? 9, wholeSet(1), 7)
  );
  deepStrictEqual(merged.flat().map(({ level, first, last }) => [level, first, last]), [[1, 4, 5]]);
});
