import { deepStrictEqual } from "node:assert/strict";
import { simulate, simulateAll } from "./simulation.ts";

/** `sim_soak.ts` runs many more seeds. */
const SEEDS = Array.from({ length: 16 }, (_, i) => i + 1);

Deno.test("simulate(): a seed is reproducible", async () => {
  // The first seed generates a plan with an archive, and the second has a recorded plan.
  for (const seed of [45, 5030]) {
    const [first, second] = [await simulate(seed), await simulate(seed)];
    deepStrictEqual(second, first);
  }
});

Deno.test("simulate(): the first seeds pass (promises 1, 2, 3, 4, 5, 6)", async () => {
  await simulateAll(SEEDS);
});
