import { deepStrictEqual } from "node:assert/strict";
import { warmUp } from "./warm_up.ts";

/** Warms up systems whose rate depends on the number of their turn. Returns each one's total time too. */
async function warmedUp(systems: readonly ((turn: number) => number)[], secondsMax: number) {
  const turns = systems.map((): number[] => []);
  const result = await warmUp(
    [...systems.keys()],
    (at, seconds) => Promise.resolve(systems[at]!(turns[at]!.push(seconds))),
    secondsMax,
  );
  return { ...result, totals: turns.map((each) => each.reduce((sum, seconds) => sum + seconds, 0)) };
}

Deno.test("warmUp() gives every system the time that the slowest one needs to level off", async () => {
  deepStrictEqual(await warmedUp([() => 500, (turn) => 100 * Math.min(turn, 8)], 20), {
    seconds: 15,
    isSteady: true,
    coldRates: [500, 100],
    totals: [15, 15],
  });
});

Deno.test("warmUp() ends at its limit, which may be shorter than a turn", async () => {
  for (const secondsMax of [20, 0.1, 0]) {
    const { seconds, isSteady, totals } = await warmedUp([(turn) => turn], secondsMax);
    deepStrictEqual([seconds, isSteady, totals], [secondsMax, false, [secondsMax]]);
  }
});
