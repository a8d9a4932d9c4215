import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { type Epoch, OwnHistory } from "./own_history.ts";

/** @param entries each entry's term, followed by `d` for data or `?` if it is unreadable. Entry n has the hash 100 + n. */
function start(entries: string, base = 0, epochs: Epoch[] = []) {
  const all = ["0", ...entries.split(" ")];
  const state = { base, published: all.length - 1, changes: 0 };
  const history = new OwnHistory(
    {
      baseIndex: () => state.base,
      publishedIndex: () => state.published,
      termAt: (index) => index < state.base ? undefined : parseInt(all[index]!),
      hashAt: (index) => index < state.base ? undefined : 100 + index,
      isData: (index) => all[index]!.endsWith("?") ? undefined : all[index]!.endsWith("d"),
    },
    epochs,
    () => state.changes++,
  );
  const ranges =
    () => (history.follow(), history.epochs.map(({ first, last }) => `${first}-${last}`).join(" "));
  return { state, history, ranges };
}

const epoch = (first: number, last: number, hasData = true): Epoch => ({
  first,
  last,
  term: 1,
  hash: 100 + first,
  hasData,
});

Deno.test("OwnHistory starts an epoch at a term's first entry and at its first data entry", () => {
  for (
    const [entries, base, stored, expected, knownFrom] of [
      ["1 1 1d 1 1d 2d 2 3", 0, [], "1-2 3-5 6-7 8-8", 1],
      ["1 1d 1d 2 2d", 1, [], "4-4 5-5", 4],
      ["1 1? 1d 2d", 0, [], "1-1 4-4", 4],
      ["1d 1d 1d 1d", 3, [epoch(1, 1)], "1-4", 1],
      ["1 1d 1d 1d", 3, [epoch(1, 1, false)], "1-1", 5],
      ["1d 1d 2d 2d", 3, [epoch(1, 1)], "1-1", 5],
      ["1d 1d 1d", 1, [epoch(1, 3)], "1-3", 1],
    ] as const
  ) {
    const { history, ranges } = start(entries, base, [...stored]);
    deepStrictEqual([history.knownFrom, ranges()], [knownFrom, expected], entries);
  }
});

Deno.test("OwnHistory.judge() prefers the running hash, and uses the epoch after compaction", () => {
  const { state, history } = start("1d 1d 2? 2d 3d 3d");
  deepStrictEqual(history.markAt(2), { index: 2, epoch: 101, hash: 102 });
  state.base = 5;
  for (
    const [index, epoch, hash, verdict] of [
      [6, 1, 106, "own"],
      [6, 105, 1, "foreign"],
      [6, 105, 0, "own"],
      [7, 0, 0, "foreign"],
      [2, 101, 1, "own"],
      [2, 1, 102, "foreign"],
      [2, 0, 1, "unknown"],
      [3, 1, 1, "unknown"],
    ] as const
  ) strictEqual(history.judge({ index, epoch, hash }), verdict, `${index} ${epoch} ${hash}`);
});

Deno.test("OwnHistory.merge() adds only published entries that it does not know, and then rescans", () => {
  const { state, history, ranges } = start("1 1d 1d 1d 1d", 3);
  state.published = 4;
  strictEqual(ranges(), "");
  history.merge([epoch(2, 3), epoch(5, 5), epoch(1, 1, false)]);
  deepStrictEqual([ranges(), state.changes], ["1-1 2-4", 1]);
  history.merge([epoch(2, 3), epoch(2, 5)]);
  deepStrictEqual([ranges(), state.changes], ["1-1 2-4", 1]);
});
