import { deepStrictEqual } from "node:assert/strict";
import { planOf, simulate } from "./simulation.ts";

Deno.test("simulate(): concurrent transactions equal a serial run", async () => {
  // Without faults, one short run has enough transactions. `sim_soak.ts` runs generated plans.
  const serial = {
    setting: "on",
    clients: 8,
    accounts: 20,
    hasAutoincrementTags: true,
    hasFees: false,
    pauseMsMax: 10,
    lockChance: 0.05,
    killChance: 0,
  } as const;
  const { responses } = await simulate(2, undefined, {
    ...planOf(2, "serial"),
    machines: 3,
    faultChance: 0,
    serial,
  });
  const wanted = [
    "concurrent commit on a leader",
    "concurrent commit on a follower",
    "concurrent conflict",
    "lock after rehearsals",
  ];
  deepStrictEqual(wanted.filter((name) => (responses[name] ?? 0) < 3), []);
});
