import { editedSource } from "../support/source_edit.ts";
import type { Canary } from "./canaries.ts";
import { canaryRuns, type RecordedRun } from "./canary_runs.ts";
import { fleetPlanOf } from "./fleet_simulation.ts";
import { type Focus, planOf } from "./simulation.ts";
import type { Plan } from "./swarm.ts";

const ROOT = new URL("../../", import.meta.url);
/** The paths that must be copied so that the simulator can run outside the repository. */
const COPIED = ["core", "net", "tests/sim", "tests/support", "deno.json", "deno.lock"];
export const SEEDS_MAX = 400;
const SAME_PLAN_SEEDS_MAX = 50;

type Scenario = Focus | "fleet";

export function scenarioPlan(seed: number, scenario: Scenario | undefined): Plan {
  return scenario === "fleet" ? fleetPlanOf(seed) : planOf(seed, scenario);
}

let sourceCopy: Promise<string> | undefined;

/** Returns whether a recorded run still fails with the canary planted. */
export async function replayCanary(canary: Canary, { seed, plan }: RecordedRun): Promise<boolean> {
  return await failingSeed(canary, [`--seed=${seed}`], plan) !== undefined;
}

/**
 * Searches for a run that fails with the canary (a deliberate bug) planted. Returns undefined if no run
 * fails. The search first tries the canary's recorded plan with other seeds, because that plan is the most
 * likely to expose the bug.
 */
export async function searchCanary(
  canary: Canary,
  from = 1,
  scenario?: Scenario,
): Promise<RecordedRun | undefined> {
  const plan = canaryRuns().get(canary.name)?.plan;
  if (plan !== undefined) {
    const seed = await failingSeed(canary, [`--from=${from}`, `--count=${SAME_PLAN_SEEDS_MAX}`], plan);
    if (seed !== undefined) return { seed, found: canary.name, plan };
    if (plan.clusters !== undefined) scenario ??= "fleet";
    if (plan.serial !== undefined) scenario ??= "serial";
  }
  const option = scenario === undefined ? [] : [`--${scenario}`];
  const seed = await failingSeed(canary, [...option, `--from=${from}`, `--count=${SEEDS_MAX}`]);
  return seed === undefined ? undefined : { seed, found: canary.name, plan: scenarioPlan(seed, scenario) };
}

/** @throws Error if the canary's edits no longer apply, or if the simulator does not start */
async function failingSeed(
  canary: Canary,
  seeds: readonly string[],
  plan?: Plan,
): Promise<number | undefined> {
  const options = plan === undefined ? seeds : [...seeds, `--plan=${JSON.stringify(plan)}`];
  const args = ["run", "-A", "--no-check", "tests/sim/main.ts", ...options];
  const { code, stderr } = await runWithCanary(canary, args);
  if (code === 0) return undefined;
  const text = new TextDecoder().decode(stderr);
  const seed = /^Seed (\d+) failed after/m.exec(text)?.[1];
  if (seed === undefined) throw new Error(`The simulator did not run: ${text.slice(0, 2_000)}`);
  return Number(seed);
}

/**
 * Runs Deno on a copy of the source code that contains the canary. Calls must not overlap, because they share
 * the copy.
 */
export async function runWithCanary(canary: Canary, args: string[]): Promise<Deno.CommandOutput> {
  const directory = await (sourceCopy ??= copySource());
  const originals = new Map<string, string>();
  try {
    for (const edit of canary.edits) {
      const path = `${directory}/${edit.file}`;
      const text = await Deno.readTextFile(path);
      if (!originals.has(path)) originals.set(path, text);
      await Deno.writeTextFile(path, editedSource(text, edit));
    }
    const options = { args, cwd: directory, stdin: "null", env: { NO_COLOR: "1" } } as const;
    return await new Deno.Command(Deno.execPath(), options).output();
  } finally {
    for (const [path, text] of originals) await Deno.writeTextFile(path, text);
  }
}

/**
 * Copies the source code to a directory that is removed on exit. Deno caches compiled modules by path and
 * content, so reusing one copy means that only a canary's own files are compiled again.
 */
async function copySource(): Promise<string> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-canary-" });
  addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
  for (const path of COPIED) await copy(new URL(path, ROOT), `${directory}/${path}`);
  return directory;
}

async function copy(from: URL, to: string): Promise<void> {
  if ((await Deno.stat(from)).isFile) {
    await Deno.mkdir(to.slice(0, to.lastIndexOf("/")), { recursive: true });
    return await Deno.copyFile(from, to);
  }
  await Deno.mkdir(to, { recursive: true });
  for await (const { name } of Deno.readDir(from)) {
    await copy(new URL(`${from.href}/${name}`), `${to}/${name}`);
  }
}
