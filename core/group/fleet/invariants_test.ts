import { deepStrictEqual } from "node:assert/strict";
import { clusterOf, ScriptedFleetNode, shop } from "../../../tests/support/scripted_fleet_node.ts";
import { AssertionError } from "../../base/assert.ts";
import { assertFollowsRecord, assertMayBegin, assertMayCompete, assertNextRoster } from "./invariants.ts";

function holds(check: () => void): boolean {
  try {
    check();
    return true;
  } catch (error) {
    if (error instanceof AssertionError) return false;
    throw error;
  }
}

Deno.test("assertMayBegin() admits a seal only by the owner, and an arrival only in another cluster", () => {
  const befores = [
    undefined,
    shop("here", 1, "a"),
    shop("away", 1, "b"),
    shop("away", 2, "b"),
    shop("lost", 1, "a"),
  ];
  const results = (["sealed", "arriving"] as const).map((state) =>
    befores.map((before) => holds(() => assertMayBegin(before, shop(state, 2, "b"))))
  );
  deepStrictEqual(results, [[false, true, false, false, false], [true, false, true, false, false]]);
});

Deno.test("assertFollowsRecord() requires the record's owner and epoch, and no earlier epoch", () => {
  const cases = [
    ["here", 2, "a", 2],
    ["away", 2, "b", 2],
    ["here", 2, "b", 2],
    ["lost", 2, "b", 2],
    ["here", 3, "a", 2],
    ["here", 1, "a", 1],
  ] as const;
  const results = cases.map(([state, own, cluster, epoch]) =>
    holds(() =>
      assertFollowsRecord("a", shop("sealed", 2, "b"), shop(state, own, cluster), { cluster, epoch })
    )
  );
  deepStrictEqual(results, [true, true, false, false, false, false]);
});

Deno.test("assertMayCompete() requires a published placement", () => {
  const [node, sealed] = [new ScriptedFleetNode(), shop("sealed", 2, "b")];
  const results = [undefined, shop("here", 1, "a"), sealed, shop("away", 3, "b")].map((placement) => {
    node.place(placement);
    return holds(() => assertMayCompete(node.store, sealed));
  });
  deepStrictEqual(results, [false, false, true, true]);
});

Deno.test("assertNextRoster() rejects a removed name and a reused index range", () => {
  const roster = (...ranges: number[]) => ({
    id: "fleet",
    revision: 1,
    clusters: ranges.map((range, at) => ({ ...clusterOf(`${at}`), range })),
  });
  const results = [[0, 5], [0, 5, 6], [6, 5], [0], [0, 5, 5], [4, 5]].map((ranges) =>
    holds(() => assertNextRoster(roster(0, 5), roster(...ranges)))
  );
  deepStrictEqual(results, [true, true, true, false, false, false]);
});
