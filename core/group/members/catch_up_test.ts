import { deepStrictEqual } from "node:assert/strict";
import { CatchUp, lagBytes, type LogExtent } from "./catch_up.ts";

/** A log that starts at index 11, with entries of one size. */
function logOf(entryBytes: number, lastIndex: () => number): LogExtent {
  return {
    firstIndex: () => 11,
    lastIndex,
    positionOf: (index) => (index - 1) * entryBytes,
    get endPosition() {
      return lastIndex() * entryBytes;
    },
    get bytes() {
      return (lastIndex() - 10) * entryBytes;
    },
  };
}

Deno.test("lagBytes() counts the entries that a node lacks, up to the whole log", () => {
  deepStrictEqual([20, 19, 10, 0].map((match) => lagBytes(logOf(100, () => 20), match)), [
    0,
    100,
    1_000,
    1_000,
  ]);
});

Deno.test("CatchUp counts bytes, and never accepts a learner that needs a snapshot", () => {
  const learners = [0, 9, 10, 19, 20].map((match, id) => ({ id, match }));
  const accepted = (entryBytes: number) =>
    new CatchUp(logOf(entryBytes, () => 20)).finished(learners, 0).map(({ match }) => match);
  deepStrictEqual([accepted(4_000), accepted(4_000_000)], [[10, 19, 20], [20]]);
});

Deno.test("CatchUp accepts a learner that keeps pace with heavy writes", () => {
  let tip = 100;
  const catchUp = new CatchUp(logOf(4_000_000, () => tip));
  const accepted = new Set<number>();
  for (let nowMs = 0; nowMs < 5_000; nowMs += 100, tip++) {
    const learners = [{ id: 2, match: tip - 3 }, { id: 3, match: tip - 30 }];
    for (const { id } of catchUp.finished(learners, nowMs)) accepted.add(id);
  }
  deepStrictEqual([...accepted], [2]);
});
