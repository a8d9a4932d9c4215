/**
 * `deno task sim`: runs simulator seeds until one fails or the time is up.
 *
 *   deno task sim --seed 17             run one seed and print a report; --trace also prints every event
 *   deno task sim --seed 17 --plan JSON run it with the given plan
 *   deno task sim --minutes 5           run consecutive seeds, starting at a random one
 *   deno task sim --from 1 --count 200  run seeds 1 to 200
 *   deno task sim --clone --minutes 5   simulate a cluster and its copy sharing one archive
 *   deno task sim --serial --count 2000 run only the transactions that are compared with a serial run
 *   deno task sim --witness --count 100 let TypeScript clients read with witnesses
 *   deno task sim --fleet --count 100   move databases between the clusters of a fleet
 *   deno task sim --mount --count 100   let two mounts compete for one database
 *   deno task sim --mount --files       let them replicate a directory too
 *   deno task sim --canary "name"       find a run that detects the canary and store it in canaries.jsonl
 */
import { parseArgs } from "node:util";
import { CANARIES } from "./canaries.ts";
import { recordCanaryRun } from "./canary_runs.ts";
import { simulateClone } from "./clone_simulation.ts";
import { simulateFleet } from "./fleet_simulation.ts";
import { simulateMounts } from "./mount_simulation.ts";
import { scenarioPlan, searchCanary, SEEDS_MAX } from "./plant_canary.ts";
import { type OnNote, simulate } from "./simulation.ts";
import type { Plan } from "./swarm.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    minutes: { type: "string" },
    from: { type: "string" },
    count: { type: "string" },
    trace: { type: "boolean", default: false },
    clone: { type: "boolean", default: false },
    serial: { type: "boolean", default: false },
    witness: { type: "boolean", default: false },
    fleet: { type: "boolean", default: false },
    mount: { type: "boolean", default: false },
    files: { type: "boolean", default: false },
    canary: { type: "string" },
    plan: { type: "string" },
  },
});

function numberOf(name: "seed" | "minutes" | "from" | "count"): number | undefined {
  const text = values[name];
  if (text === undefined) return undefined;
  const number = Number(text);
  if (!(number >= 0)) {
    console.error(`Cannot use --${name} ${text}: it must be a number`);
    Deno.exit(2);
  }
  return number;
}

const scenario = (["fleet", "serial", "witness"] as const).find((name) => values[name]);
if (values.canary !== undefined) {
  const canary = CANARIES.find(({ name }) => name === values.canary);
  if (canary === undefined) {
    console.error(`Unknown canary "${values.canary}"; use a name from tests/sim/canaries.ts`);
    Deno.exit(2);
  }
  const run = await searchCanary(canary, numberOf("from"), scenario);
  if (run === undefined) {
    console.error(`None of ${SEEDS_MAX} seeds detected the canary; search other seeds with --from`);
    Deno.exit(1);
  }
  recordCanaryRun(run);
  console.log(`Recorded seed ${run.seed} for "${canary.name}"`);
  Deno.exit(0);
}
const plan = values.plan === undefined ? undefined : JSON.parse(values.plan) as Plan;
const only = numberOf("seed");
const minutes = numberOf("minutes") ?? 1;
const from = only ?? numberOf("from") ?? Math.floor(Math.random() * 2 ** 31);
const count = only !== undefined ? 1 : numberOf("count") ?? Infinity;
const onNote: OnNote | undefined = values.trace
  ? (atMs, what) => console.log(`${String(atMs).padStart(7)} ${what}`)
  : undefined;
const startMs = performance.now();
let runs = 0;
let steps = 0;
let moves = 0;
for (let seed = from; runs < count; seed++) {
  if (count === Infinity && performance.now() - startMs > minutes * 60_000) break;
  try {
    const own = plan ?? scenarioPlan(seed, scenario);
    const report =
      await (values.clone
        ? simulateClone(seed, onNote)
        : values.mount
        ? simulateMounts(seed, onNote, values.files)
        : (own.clusters === undefined ? simulate : simulateFleet)(seed, onNote, own));
    if (values.fleet && "counts" in report) {
      moves += report.counts.arrival ?? 0;
    }
    if (only !== undefined) {
      console.log(JSON.stringify(report, undefined, 2));
    }
    steps += report.steps;
  } catch (error) {
    const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
    console.error(`Seed ${seed} failed after ${runs} passing seeds in ${seconds} s:`);
    console.error(error);
    const option = values.clone
      ? "--clone "
      : values.mount
      ? `--mount ${values.files ? "--files " : ""}`
      : scenario === undefined
      ? ""
      : `--${scenario} `;
    console.error(`Replay it with: deno task sim ${option}--seed ${seed}`);
    Deno.exit(1);
  }
  runs++;
}
const seconds = (performance.now() - startMs) / 1_000;
console.log(
  `${runs} seeds passed (${from} to ${from + runs - 1}): ${(runs / seconds).toFixed(2)} seeds and ` +
    `${Math.round(steps / seconds)} steps of 5 ms per second${values.fleet ? `; ${moves} moves` : ""}`,
);
