/** This is a separate file from `sim_soak.ts` so that the two can run in parallel. */
import { REGRESSIONS } from "./regressions.ts";
import { simulateAll } from "./simulation.ts";

Deno.test("simulate(): recorded regressions pass (promises 1, 2, 3, 4, 5, 6)", async () => {
  await simulateAll(REGRESSIONS.keys());
});
