import { simulateAll } from "./simulation.ts";
import { sized } from "../support/rotation.ts";

/** `sim_soak.ts` runs many more seeds. */
const SEEDS = Array.from({ length: sized(2, 4) }, (_, i) => i + 1);

Deno.test("simulate(): the first seeds pass (promises 1, 2, 3, 4, 5, 6)", async () => {
  await simulateAll(SEEDS);
});
