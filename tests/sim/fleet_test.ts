import { ok } from "node:assert/strict";
import { simulateFleet } from "./fleet_simulation.ts";

Deno.test("simulateFleet(): databases move under faults", async () => {
  ok((await simulateFleet(1)).counts.arrival! > 0);
});
