import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { fileOf } from "../../../tests/support/scripted_archive.ts";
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

/** Parses files such as `9:1-4@20`, which was written at the time 20. */
function listed(files: string, bytes = 1): ListedFile[] {
  return files.split(" ").map((name) => {
    const [file, writtenMs] = name.split("@");
    return { ...fileOf(file!), name, writtenMs: Number(writtenMs), bytes };
  });
}

Deno.test("expiredFiles() deletes exactly what an old snapshot or an old merged file replaces", () => {
  for (
    const [files, expired] of [
      ["9:1-1@0 2@0 1:2-3@0 9:1-3@60 1:4-5@99", "9:1-1@0 2@0 1:2-3@0"],
      ["9:1-1@0 2@0 9:1-3@61 4@99", ""],
      ["9:1-1@0 2@61 9:1-3@0 4@99", ""],
      ["9:1-1@0 2@0 9:1-2@0", "9:1-1@0"],
      ["9:1-1@0 2@0 3@0 4@90 5@0 1:3-4@90 6@0", "3@0 4@90"],
      ["9:1-1@0 2@0 3@91 1:2-3@90 2:2-3@0 4@0", "2@0"],
      ["9:1-1@0 2@0 3@0 1:2-3@91 2:2-3@0 4@0", ""],
      ["9:1-1@0 2@0 3@0 1:2-3@0", "2@0"],
    ] as const
  ) {
    const found = expiredFiles(listed(files), { nowMs: 100, keepMs: 40, mergedKeepMs: 10 });
    strictEqual(found.map(({ name }) => name).join(" "), expired, files);
  }
});

Deno.test("needsSnapshot() turns true at half the snapshot's size or a quarter of the retention window", () => {
  for (const [bytes, nowMs, isNeeded] of [[24, 9, false], [25, 9, true], [24, 10, true]] as const) {
    const files = [...listed("9:1-1@0 9:1-2@0 2@0", 100), ...listed("3@0 4@0", bytes)];
    strictEqual(needsSnapshot(files, { nowMs, keepMs: 40, mergedKeepMs: 10 }), isNeeded);
  }
  strictEqual(needsSnapshot(listed("2@0"), { nowMs: 0, keepMs: 40, mergedKeepMs: 10 }), true);
});
