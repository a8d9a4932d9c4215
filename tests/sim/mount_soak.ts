import { ok } from "node:assert/strict";
import { sized } from "../support/rotation.ts";
import { simulateMounts } from "./mount_simulation.ts";

Deno.test("simulateMounts(): each owner has every acknowledged commit, and no two owners overlap", async () => {
  const totals: Record<string, number> = {};
  for (let seed = 1; seed <= sized(3, 20); seed++) {
    const { counts } = await simulateMounts(seed).catch((cause) => {
      throw new Error(`Seed ${seed}; replay it with: deno task sim --mount --seed ${seed}`, { cause });
    });
    for (const [name, count] of Object.entries(counts)) totals[name] = (totals[name] ?? 0) + count;
  }
  ok(Object.values(totals).every((count) => count > 0), JSON.stringify(totals));
});
