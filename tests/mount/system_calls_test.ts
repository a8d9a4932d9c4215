/**
 * Kills a writer, or fails the call, at each system call of a transaction, a checkpoint and a recovery, with real
 * SQLite on a real mount. A rotating run tries some of the calls in two modes: WAL with one SQLite, and a rollback
 * mode with the other. The soak divides the modes among its jobs.
 */
import { ok } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { isMissing } from "../support/installed_program.ts";
import { inPart, isRotating, rotating, rotatingSeeds } from "../support/rotation.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { APSW_PYTHON } from "./apsw.ts";
import { type Mode, scenarios } from "./faults/scenarios.ts";
import { type Fault, Search } from "./faults/search.ts";
import { Workers } from "./faults/workers.ts";
import { lacksFuse } from "./mount_process.ts";

/** The system's Python uses the system's SQLite, and APSW has the newest one. */
const PYTHONS = { old: "/usr/bin/python3", new: APSW_PYTHON! };
const JOURNALS = ["wal", "delete", "truncate", "persist"] as const;
const ACCESSES = ["alone", "shared", "exclusive"] as const;
const KINDS = ["kill", "fail"] as const;
/** A mode's calls are divided among this many tests, so that each takes about a minute. */
const PARTS = isRotating ? 1 : 2;
/** For each scenario of a rotating run. One successor can check that many. */
const SAMPLED_CALLS = 8;
/** Set `MOUNT_SCENARIO` to run only the matching scenarios. */
const SCENARIO = new RegExp(Deno.env.get("MOUNT_SCENARIO") ?? "");
/** Set `MOUNT_SEED` to try other settings without a rotation. */
const [SEED] = isRotating ? rotatingSeeds("mount faults", [], 1) : [Number(Deno.env.get("MOUNT_SEED") ?? 1)];

const ignore = await lacksFuse() ||
  await isMissing("strace", { command: "apt-get install strace", version: /^strace/ }) ||
  await isMissing(PYTHONS.old, { command: "apt-get install python3", version: /^Python 3/ }) ||
  APSW_PYTHON === undefined;

async function search(python: string, mode: Mode, kind: Fault["kind"], part: number, random: SeededRandom) {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  await using workers = new Workers(python);
  await using trials = new Search(cluster, workers, mode, {
    pageSize: random.pick([512, 1_024, 4_096, 4_096, 16_384]),
    autoVacuum: random.pick(["none", "full"]),
  });
  let count = 0;
  for (const scenario of scenarios(mode, random).filter(({ name }) => SCENARIO.test(name))) {
    const calls = await trials.trial(scenario);
    ok(calls.length > 0, `strace saw no system call in the ${scenario.name}`);
    const faults = calls.map((call, at) => ({
      kind,
      call,
      position: calls.slice(0, at + 1).filter((each) => each === call).length,
    })).filter((_, at) => at % PARTS === part);
    const tried = isRotating ? rotating(`${scenario.name} ${random.seed}`, faults, SAMPLED_CALLS) : faults;
    for (const fault of tried) {
      await trials.trial(scenario, fault);
      count++;
    }
  }
  await trials.takeOver();
  const [, version] = await workers.run("reader", [".open :memory:", "SELECT sqlite_version()", ".close"]);
  console.log(`Checked ${count} faults with SQLite ${version}`);
}

const seeds = new SeededRandom(SEED!);
const isOldInWalMode = seeds.chance(0.5);
for (const [age, python] of Object.entries(PYTHONS)) {
  const cases = JOURNALS.flatMap((journal) =>
    ACCESSES.flatMap((access) => KINDS.map((kind) => ({ journal, access, kind, seed: seeds.word() })))
  );
  const sampled = cases.filter(({ journal }) => (journal === "wal") === (isOldInWalMode === (age === "old")));
  for (const { kind, seed, ...mode } of isRotating ? rotating(age, sampled, 1) : inPart(cases)) {
    for (let part = 0; part < PARTS; part++) {
      Deno.test(
        `mount: all copies agree after a fault: ${age} SQLite, ${mode.journal}, ${mode.access}, ${kind}, part ${
          part + 1
        }`,
        { ignore },
        () => search(python, mode, kind, part, new SeededRandom(seed)),
      );
    }
  }
}
