/**
 * The recorded costs. `cpu_times.json` has the CPU time of the in-process files whose cost decides their tier.
 * `job_times.json` has the elapsed and CPU time of all the others, which decide their order and which take turns.
 */
import type { Cost } from "./cpu_time.ts";
import RECORDED from "./cpu_times.json" with { type: "json" };
import JOBS from "./job_times.json" with { type: "json" };

/** The first tier gets the cheapest files up to this share of the total. Unlike a time, it suits any machine. */
const FIRST_TIER_SHARE = 0.07;

/** A file that has not been measured is not among these, so new tests start in the first tier. */
export const SLOW_FILES: ReadonlySet<string> = slowFiles(RECORDED, FIRST_TIER_SHARE);

/** Returns the files that remain after the cheapest ones have used up the share. */
export function slowFiles(seconds: Readonly<Record<string, number>>, share: number): Set<string> {
  const files = Object.entries(seconds).sort(([, a], [, b]) => a - b);
  let budget = share * files.reduce((sum, [, each]) => sum + each, 0);
  const slow = new Set<string>();
  for (const [file, each] of files) {
    budget -= each;
    if (budget < 0) slow.add(file);
  }
  return slow;
}

/** Returns the recorded cost of a file or a job, or undefined if it has not been measured. */
export function recordedCost(name: string): Cost | undefined {
  const cpuOnly = (RECORDED as Record<string, number>)[name];
  const [seconds = cpuOnly, cpuSeconds = cpuOnly] = (JOBS as Record<string, number[]>)[name] ?? [];
  return seconds === undefined || cpuSeconds === undefined ? undefined : { seconds, cpuSeconds };
}

export function recordCpuTimes(costs: ReadonlyMap<string, Cost>): void {
  writeTable("cpu_times.json", Array.from(costs, ([file, cost]) => [file, `${+cost.cpuSeconds.toFixed(2)}`]));
}

/** Keeps the entries of the jobs that did not run, unless their file is gone. */
export function recordJobTimes(costs: ReadonlyMap<string, Cost>, files: readonly string[]): void {
  const table = new Map<string, number[]>(Object.entries(JOBS));
  for (const [name, { seconds, cpuSeconds }] of costs) table.set(name, [seconds, cpuSeconds].map(Math.ceil));
  const kept = [...table].filter(([name]) => files.includes(name.split(" ")[0] ?? ""));
  writeTable("job_times.json", kept.map(([name, times]) => [name, `[${times.join(", ")}]`]));
}

function writeTable(file: string, entries: (readonly [name: string, json: string])[]): void {
  const lines = entries.sort().map(([name, json]) => `  "${name}": ${json}`);
  Deno.writeTextFileSync(new URL(file, import.meta.url), `{\n${lines.join(",\n")}\n}\n`);
}
