import { deepStrictEqual } from "node:assert/strict";
import { simulateClones } from "./clone_simulation.ts";
import { simulateAll } from "./simulation.ts";
import { FAULTS, OPERATIONS } from "./swarm.ts";

/** The seeds are fixed. Use `deno task sim` to try new ones. */
const SEEDS = Array.from({ length: 300 }, (_, i) => 1_000 + i);

/**
 * The events that must occur with these seeds. In addition, every fault must occur and every operation must
 * succeed at least once.
 */
const FEATURES = [
  "older member",
  "remote transaction",
  "provisional result confirmed",
  "provisional result withdrawn",
  "leadership_returned",
  "executor_replaced",
  "crash_after_vote",
  "live result",
  "live result unchanged",
  // The effects of quotas and cancellation on other operations.
  "group database_full",
  "append rate_limited",
  "append cancelled",
  // The ways in which a node recovers missing data.
  "snapshot_installed",
  "log_repaired",
  "damage_repaired",
  // Point-in-time recovery, branches and the archive.
  "copy from the log",
  "copy from the archive",
  "branch_copied",
  "archive_checked",
  "archive_resumed",
  "archive file removed",
  "archive file of a deposed leader",
];

Deno.test("simulate(): a fixed set of seeds passes and reaches every feature (promises 1, 2, 3, 4, 5, 6)", async () => {
  const counts = await simulateAll(SEEDS);
  const wanted = [...FAULTS, ...OPERATIONS.map((name) => `${name} ok`), ...FEATURES];
  deepStrictEqual(wanted.filter((name) => !counts.has(name)), []);
});

Deno.test("simulateClone(): a fixed set of seeds passes and reaches every outcome", async () => {
  deepStrictEqual([...await simulateClones(SEEDS.slice(0, 40))].sort(), [
    "copy kept out",
    "copy took over",
    "copy wrote first",
    "original took over",
    "past of the kept cluster",
    "past of the other cluster",
  ]);
});
