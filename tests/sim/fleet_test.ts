import { deepStrictEqual, ok } from "node:assert/strict";
import { simulateFleet } from "./fleet_simulation.ts";

Deno.test("simulateFleet(): databases move under faults, and a seed is reproducible", async () => {
  const report = await simulateFleet(1);
  ok(report.counts.arrival! > 0);
  deepStrictEqual(await simulateFleet(1), report);
});
