import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { balance, isBalanced, spread, type Weighted } from "./move_plans.ts";

const inA = (weights: readonly number[]): Weighted[] =>
  weights.map((weight, at) => ({ name: `t${at}`, cluster: "a", weight }));

function loadsOf(databases: readonly Weighted[], clusters: string): Map<string, number> {
  const loads = new Map([...clusters].map((name) => [name, 0]));
  for (const { cluster, weight } of databases) loads.set(cluster, loads.get(cluster)! + weight);
  return loads;
}

Deno.test("spread() gives the heaviest database to the lightest cluster, and leaves those in a target", () => {
  const databases = [...inA([1, 9, 5]), { name: "stays", cluster: "b", weight: 3 }];
  deepStrictEqual(
    [...spread(databases, new Map([["b", 3], ["c", 0]]))],
    [["t1", "c"], ["t2", "b"], ["t0", "b"]],
  );
  deepStrictEqual([...spread(inA([0, 0]), loadsOf([], "bc")).values()], ["b", "c"]);
});

Deno.test("balance() moves few databases, and none that does not help", () => {
  const moved = (
    weights: number[],
    clusters = "ab",
  ): string[] => [...balance(inA(weights), loadsOf(inA(weights), clusters)).keys()];
  deepStrictEqual(moved([52, ...Array(50).fill(1)]), ["t0"]);
  deepStrictEqual(moved([100, 0, 1]), ["t2"]);
  deepStrictEqual(moved([1, 1, 1, 1]), ["t3", "t2"]);
  equal(moved(Array(300).fill(1), "abc").length, 194);
});

Deno.test("balance() reaches the tolerance with enough databases, and a second run moves nothing", () => {
  for (let count = 1; count <= 200; count++) {
    const weights = [...new SeededRandom(count).bytes(count)];
    const before = inA(weights).map((each, at) => ({ ...each, cluster: "aaabbc"[at % 6]! }));
    const targets = balance(before, loadsOf(before, "abcd"));
    ok(before.every(({ name, cluster }) => targets.get(name) !== cluster));
    const after = before.map((each) => ({ ...each, cluster: targets.get(each.name) ?? each.cluster }));
    const loads = loadsOf(after, "abcd");
    equal(balance(after, loads).size, 0);
    const sorted = [...loads.values()].sort((a, b) => a - b);
    ok(count < 100 || isBalanced(sorted[0]!, sorted[3]!));
  }
});
