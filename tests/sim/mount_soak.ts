import { ok } from "node:assert/strict";
import { sized } from "../support/rotation.ts";
import { simulateMounts } from "./mount_simulation.ts";

/** A fault that so many seeds never reach is no longer simulated. */
const SEEDS_MAX = 40;

/** Runs further seeds until every kind of event has happened, because any change to the code can shift a schedule. */
async function simulateSeeds(count: number, hasFiles: boolean) {
  const totals: Record<string, number> = {};
  const hasAll = () => Object.values(totals).every((count) => count > 0);
  for (let seed = 1; seed <= count || (!hasAll() && seed <= SEEDS_MAX); seed++) {
    const { counts } = await simulateMounts(seed, undefined, hasFiles).catch((cause) => {
      const options = `--mount ${hasFiles ? "--files " : ""}--seed ${seed}`;
      throw new Error(`Seed ${seed}; replay it with: deno task sim ${options}`, { cause });
    });
    for (const [name, count] of Object.entries(counts)) totals[name] = (totals[name] ?? 0) + count;
  }
  ok(hasAll(), JSON.stringify(totals));
}

Deno.test("simulateMounts(): each owner has every acknowledged commit, and no two owners overlap", () =>
  simulateSeeds(sized(3, 20), false));

Deno.test("simulateMounts(): with files, each owner has one instant, no older than any sync or commit", () =>
  simulateSeeds(sized(3, 40), true));
