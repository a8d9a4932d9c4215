import { deepStrictEqual, ok } from "node:assert/strict";
import { isLaterPart, isRotating, rotatingSeeds, totalOfParts } from "../support/rotation.ts";
import { simulateClones } from "./clone_simulation.ts";
import { simulateFleet, simulateFleets } from "./fleet_simulation.ts";
import { STORE_FAULTS } from "./sim_store.ts";
import { planOf, simulate, simulateAll } from "./simulation.ts";
import { FAULTS, OPERATIONS, SICKNESSES } from "./swarm.ts";

/** The seeds of the soak. A rotating run tries new ones. */
const SEEDS = Array.from({ length: 300 }, (_, i) => 1_000 + i);
const ONCE = { ignore: isLaterPart };

/**
 * The events that must occur with these seeds. In addition, every fault must occur and every operation must
 * succeed at least once.
 */
const FEATURES = [
  ...SICKNESSES.map((name) => `progress despite ${name}`),
  "older member",
  "remote transaction",
  "provisional result confirmed",
  "provisional result withdrawn",
  "inline commit",
  "inline abort",
  "transaction handed over",
  "leadership_returned",
  "executor_replaced",
  "crash_after_vote",
  "large_commit_voided",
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
];

/** How often these events must occur with the `--serial` seeds. */
const SERIAL_COUNTS_MIN = {
  "concurrent commit on a leader": 300,
  "concurrent commit on a follower": 300,
  "concurrent conflict": 200,
  "lock after rehearsals": 80,
  "commit after a deferred violation": 2,
  "rowids committed out of order": 10,
  "leader killed during a commit": 8,
  "keyed commit committed": 100,
  "keyed commit not_done": 50,
};

Deno.test("simulate(): a seed is reproducible", ONCE, async () => {
  // The first seed generates a plan with an archive.
  for (const seed of [45, 5030]) {
    const [first, second] = [await simulate(seed), await simulate(seed)];
    deepStrictEqual(second, first);
  }
});

Deno.test("simulate(): the seeds pass, and the soak reaches every feature (promises 1, 2, 3, 4, 5, 6)", async () => {
  // In the soak, `sim_test.ts` has seeds 1 to 4.
  const early = Array.from({ length: 12 }, (_, i) => 5 + i);
  const seeds = rotatingSeeds("simulator", [...early, ...SEEDS], 20);
  const counts = totalOfParts("simulator", await simulateAll(seeds));
  if (counts === undefined) return;
  const wanted = [...FAULTS, ...OPERATIONS.map((name) => `${name} ok`), ...FEATURES];
  deepStrictEqual(wanted.filter((name) => !counts.has(name)), []);
});

Deno.test(
  "simulate(): the archive stays correct when files of deposed leaders arrive late",
  ONCE,
  async () => {
    const seeds = SEEDS.filter((seed) => planOf(seed).archive !== undefined && planOf(seed).machines > 1);
    let lateFiles = 0;
    for (const seed of seeds.slice(0, isRotating ? 1 : 4)) {
      // Other faults would leave the leaders little time to upload.
      const plan = { ...planOf(seed), deposeChance: 0.5, faultChance: 0, steps: 1_200 };
      const { responses } = await simulate(seed, undefined, plan);
      lateFiles += responses["archive file of a deposed leader"] ?? 0;
    }
    ok(lateFiles > 0, "No file of a deposed leader reached the store");
  },
);

Deno.test("simulate(): transactions equal a serial run, and the soak has many concurrent ones", async () => {
  const seeds = rotatingSeeds("serial", SEEDS.slice(0, 100), 8);
  const counts = totalOfParts("serial", await simulateAll(seeds, "serial"));
  if (counts === undefined) return;
  deepStrictEqual(
    Object.entries(SERIAL_COUNTS_MIN).filter(([name, min]) => (counts.get(name) ?? 0) < min),
    [],
  );
});

Deno.test("simulate(): witness reads are linearizable, and the soak has every fault that concerns them", async () => {
  const counts = totalOfParts(
    "witness",
    await simulateAll(rotatingSeeds("witness", SEEDS.slice(0, 60), 3), "witness"),
  );
  if (counts === undefined) return;
  const wanted = [
    "witness read",
    "isolate",
    "pause",
    "crash",
    "wipe",
    "transfer ok",
    "remove ok",
    "change_role to stand_by ok",
  ];
  deepStrictEqual(wanted.filter((name) => !counts.has(name)), []);
});

Deno.test("simulateClone(): the seeds pass, and the soak reaches every outcome", async () => {
  const outcomes = await simulateClones(rotatingSeeds("clones", SEEDS.slice(0, 40), 4));
  const counts = totalOfParts("clones", Array.from(outcomes, (outcome) => [outcome, 1] as const));
  if (counts === undefined) return;
  deepStrictEqual([...counts.keys()].sort(), [
    "copy kept out",
    "copy took over",
    "copy wrote first",
    "original took over",
    "past of the kept cluster",
    "past of the other cluster",
  ]);
});

Deno.test("simulateFleet(): a seed is reproducible", ONCE, async () => {
  deepStrictEqual(await simulateFleet(1), await simulateFleet(1));
});

Deno.test("simulateFleet(): the seeds pass, and the soak has 400 moves and every outcome", async () => {
  const counts = totalOfParts("fleets", await simulateFleets(rotatingSeeds("fleets", SEEDS.slice(0, 70), 5)));
  if (counts === undefined) return;
  ok(counts.get("arrival")! >= 400, `${counts.get("arrival")} moves`);
  const outcomes = [
    "move aborted",
    "move abandoned",
    "old image ok",
    "old image data_damaged",
    "store goes back",
    "store loses objects",
    "repair wrote records",
    "replacement",
  ];
  deepStrictEqual(
    [...outcomes, ...STORE_FAULTS, "crash_all", "isolate"].filter((name) => !counts.has(name)),
    [],
  );
});
