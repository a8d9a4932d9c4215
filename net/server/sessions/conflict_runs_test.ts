/** Tests the arithmetic of `ConflictHistory`. `conflict_history_test.ts` tests its effects in a cluster. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ConflictHistory } from "./conflict_history.ts";

/** Records writes until the reservations end, and returns their number. */
function runLength(history: ConflictHistory): number {
  let length = 0;
  for (; history.reserveMs !== undefined && length < 1_000; length++) history.record("wrote");
  return length;
}

function after(conflicts: number): ConflictHistory {
  const history = new ConflictHistory();
  for (let i = 0; i < conflicts; i++) history.record("conflicted");
  return history;
}

Deno.test("ConflictHistory lengthens reservations and their runs with each conflict, up to a limit", () => {
  const histories = [0, 1, 2, 3, 4, 5].map(after);
  deepStrictEqual(histories.map(({ reserveMs }) => reserveMs), [undefined, 500, 1_000, 2_000, 4_000, 4_000]);
  deepStrictEqual(histories.map(runLength), [0, 1, 4, 16, 64, 64]);
});

Deno.test("ConflictHistory shortens the next run after an unreserved write, and restarts after a read", () => {
  for (const [outcome, length] of [["wrote", 16], ["only_read", 1]] as const) {
    const history = after(3);
    runLength(history);
    history.record(outcome);
    history.record("conflicted");
    strictEqual(runLength(history), length);
  }
});

Deno.test("ConflictHistory ignores only an isolated conflict of a concurrent transaction", () => {
  const history = new ConflictHistory();
  const lengths = (["conflicted", "wrote", "conflicted", "conflicted", "conflicted"] as const).map(
    (outcome) => {
      history.record(outcome, true);
      return runLength(history);
    },
  );
  deepStrictEqual(lengths, [0, 0, 0, 1, 4]);
});

Deno.test("ConflictHistory.resume() reserves once, and never shortens the current run", () => {
  for (const [own, conflicts, length] of [[0, 1, 1], [2, 2, 4]] as const) {
    const history = after(own);
    history.resume(1);
    deepStrictEqual([history.conflicts, runLength(history)], [conflicts, length]);
  }
});
