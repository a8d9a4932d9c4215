import { deepStrictEqual } from "node:assert/strict";
import type { NodeId } from "../../base/ids.ts";
import { LeadershipReturn } from "./leadership_return.ts";

/**
 * A change of state. From the given minute on, `preferred` is the preferred voter, and `isHeld` indicates
 * whether a transaction is open.
 */
type Change = readonly [minute: number, preferred: NodeId | undefined, isHeld?: boolean];

const CASES: readonly {
  readonly name: string;
  readonly changes: readonly Change[];
  readonly handsOver: readonly (readonly [minute: number, to: NodeId])[];
}[] = [
  { name: "stays if no voter has a lower weight", changes: [], handsOver: [] },
  {
    name: "transfers after a minute and then at most once an hour",
    changes: [[5, 2]],
    handsOver: [[6, 2], [66, 2], [126, 2]],
  },
  {
    name: "restarts the wait if the voter briefly falls behind",
    changes: [[5, 2], [5.5, undefined], [5.75, 2]],
    handsOver: [[6.75, 2], [66.75, 2], [126.75, 2]],
  },
  {
    name: "stays if the voter never keeps up for a minute",
    changes: Array.from({ length: 299 }, (_, i) => [i / 2, i % 2 === 0 ? 2 : undefined]),
    handsOver: [],
  },
  {
    name: "restarts the wait if the preferred voter changes",
    changes: [[5, 2], [5.5, 3]],
    handsOver: [[6.5, 3], [66.5, 3], [126.5, 3]],
  },
  {
    name: "transfers again when the voter returns much later",
    changes: [[5, 2], [6.25, undefined], [100, 2]],
    handsOver: [[6, 2], [101, 2]],
  },
  {
    name: "waits for an open transaction to end",
    changes: [[5, 2, true], [9, 2, false], [10, undefined]],
    handsOver: [[9, 2]],
  },
  {
    name: "waits at most ten minutes for open transactions",
    changes: [[5, 2, true]],
    handsOver: [[16, 2], [86, 2]],
  },
];

for (const { name, changes, handsOver } of CASES) {
  Deno.test(`LeadershipReturn: ${name}`, () => {
    const rule = new LeadershipReturn();
    const found: [number, NodeId][] = [];
    for (let minute = 0; minute < 150; minute += 0.25) {
      const [, preferred, isHeld = false] = changes.findLast(([from]) => from <= minute) ?? [0, undefined];
      const to = rule.next(preferred, { isHeld, hasLongWrite: false }, minute * 60_000);
      if (to !== undefined) found.push([minute, to]);
    }
    deepStrictEqual(found, handsOver);
  });
}

Deno.test("LeadershipReturn waits for a long statement, however long it takes", () => {
  const rule = new LeadershipReturn();
  const next = (hasLongWrite: boolean, hour: number) =>
    rule.next(2, { isHeld: false, hasLongWrite }, hour * 3_600_000);
  deepStrictEqual([true, true, false].map(next), [undefined, undefined, 2]);
});
