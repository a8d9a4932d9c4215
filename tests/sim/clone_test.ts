import { deepStrictEqual } from "node:assert/strict";
import { simulateClone, simulateClones } from "./clone_simulation.ts";

Deno.test("simulateClone(): a seed is reproducible", async () => {
  deepStrictEqual(await simulateClone(1), await simulateClone(1));
});

Deno.test("simulateClone(): the archive never mixes the histories of a cluster and its copy", async () => {
  await simulateClones([2, 3, 4, 5]);
});
