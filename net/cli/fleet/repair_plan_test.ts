import { deepStrictEqual, strictEqual } from "node:assert/strict";
import type { Holding } from "../../../core/service/fleet.ts";
import { copiesOf, type Holdings, outcomeOf, planOf } from "./repair_plan.ts";

/** Parses a list such as `a here 1 a db, b away 1 a`. */
function holdingsOf(text: string): Holdings {
  return new Map(
    text.split(", ").map((part) => {
      const [holder, state, epoch, cluster, database] = part.split(" ");
      return [
        holder!,
        { name: "shop", state, epoch: Number(epoch), cluster, hasDatabase: !!database } as Holding,
      ];
    }),
  );
}

Deno.test("outcomeOf() aborts a pending move unless one side has acted on its success", () => {
  for (
    const [text, owner] of [
      ["a sealed 2 b db", "a"],
      ["a sealed 2 b db, b away 1 a", "a"],
      ["a sealed 2 b db, b away 2 a", "a"],
      ["a sealed 2 b db, b arriving 2 a", "a"],
      ["a sealed 2 b db, b here 2 b db", "b"],
      ["a sealed 2 b db, b lost 2 b", "b"],
      ["a sealed 2 b db, b away 3 c", "b"],
      ["b arriving 2 a, a sealed 2 b db", "a"],
      ["b arriving 2 a, a here 2 a", "a"],
      ["b arriving 2 a, a away 3 c db", "a"],
      ["b arriving 2 a, a away 2 b db", "b"],
      ["b arriving 2 a, a here 1 a db", "a"],
      ["b arriving 2 a", "b"],
    ] as const
  ) strictEqual(outcomeOf(text[0]!, holdingsOf(text)), owner, text);
});

Deno.test("copiesOf() counts lost databases, but neither old copies nor dropped databases", () => {
  deepStrictEqual(copiesOf(holdingsOf("a here 0 a db, b lost 1 b, c away 1 b db, d here 3 d")), ["a", "b"]);
});

Deno.test("planOf() chooses the only copy, or else the highest epoch", () => {
  for (
    const [text, writer, epoch, yielding] of [
      ["a here 0 a, b here 0 b db", "b", 0, []],
      ["a away 1 b db, b here 1 b db", "b", 1, []],
      ["a away 1 c, b here 0 b db, c here 2 c", "b", 3, ["c"]],
      ["a away 2 b, b here 2 b", "b", 2, []],
      ["a away 3 c, b here 1 b", "a", 2, ["b"]],
    ] as const
  ) deepStrictEqual(planOf(holdingsOf(text)), { writer, epoch, yielding }, text);
});
