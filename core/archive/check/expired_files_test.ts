import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { restorableNumbers } from "../restore_plan.ts";
import { MergeWindows, wholeSet } from "../write/merge_windows.ts";
import { expiredFiles, type ListedFile, needsSnapshot } from "./expired_files.ts";

const file = (level: number, first: number, last: number, writtenMs: number, bytes = 10): ListedFile => ({
  level,
  first,
  last,
  writtenMs,
  bytes,
  name: `${level}/${first}-${last}`,
});

Deno.test("needsSnapshot() is true after large changes or old small ones, and never without changes", () => {
  const keeping = { nowMs: 1_000, keepMs: 400, mergedKeepMs: 10 };
  strictEqual(needsSnapshot([file(9, 1, 1, 0, 100)], keeping), false);
  strictEqual(needsSnapshot([file(9, 1, 1, 950, 100), file(0, 2, 2, 960, 49)], keeping), false);
  strictEqual(needsSnapshot([file(9, 1, 1, 950, 100), file(0, 2, 2, 960, 50)], keeping), true);
  strictEqual(needsSnapshot([file(9, 1, 1, 900, 100), file(0, 2, 2, 960, 1)], keeping), true);
  strictEqual(needsSnapshot([], keeping), false);
});

Deno.test("expiredFiles() keeps a state within two level-1 windows of every point in the retention window", () => {
  const WINDOW = 30;
  for (let seed = 1; seed <= 50; seed++) {
    const random = new SeededRandom(seed);
    const windows = new MergeWindows([WINDOW, 300]);
    const times = [0, 0];
    let files = [file(9, 1, 1, 0)];
    let removedCount = 0;
    for (let number = 2; number < 600; number++) {
      const nowMs = times[number - 1]! + 1 +
        Math.floor(random.next() < 0.9 ? random.next() * 15 : random.next() * 500);
      times.push(nowMs);
      files.push(file(0, number, number, nowMs));
      for (
        const { level, first, last } of windows.add(number, nowMs, times[number - 1]!, wholeSet(1), number)
      ) {
        files.push(file(level, first, last, nowMs));
      }
      if (random.next() > 0.03) continue;
      const keeping = { nowMs, keepMs: 3_000, mergedKeepMs: 200 };
      const expired = new Set(expiredFiles(files, keeping));
      removedCount += expired.size;
      files = files.filter((each) => !expired.has(each));
      if (needsSnapshot(files, keeping)) files.push(file(9, 1, number, nowMs));

      const numbers = restorableNumbers(files);
      strictEqual(numbers.at(-1), number);
      for (let timestampMs = Math.max(0, nowMs - keeping.keepMs); timestampMs <= nowMs; timestampMs += 7) {
        const exact = times.findLastIndex((timeMs) => timeMs <= timestampMs);
        const found = numbers.findLast((each) => each <= exact)!;
        ok(
          found === exact || timestampMs - times[found + 1]! <= 2 * WINDOW,
          `seed ${seed}: ${found} for ${exact}`,
        );
        if (times[exact]! > nowMs - keeping.mergedKeepMs) deepStrictEqual(found, exact);
      }
    }
    ok(removedCount > 400, `seed ${seed}: ${removedCount} were removed`);
  }
});
