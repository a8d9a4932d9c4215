import { FAULTS, OPERATIONS, type Plan } from "./swarm.ts";

/**
 * A run that exposed a bug. The record includes the full plan, so that the run stays the same when `drawPlan`
 * changes.
 */
export interface RecordedRun {
  readonly seed: number;
  /** A description of the bug, or the name of the canary. */
  readonly found: string;
  readonly plan: Plan;
}

const FILE = new URL("regressions.jsonl", import.meta.url);

export const REGRESSIONS: ReadonlyMap<number, RecordedRun> = new Map(
  readRuns(FILE).map((run) => [run.seed, run]),
);

/** Records a run as a regression. From then on, `simulate` uses the recorded plan for that seed. */
export function record(run: RecordedRun): void {
  Deno.writeTextFileSync(FILE, formatRun(run), { append: true });
}

/** Reads a file with one run per line. Weights that are missing from a plan default to 0. */
export function readRuns(file: URL): RecordedRun[] {
  return Deno.readTextFileSync(file).split("\n").filter((line) => line !== "").map((line) => {
    const { plan, ...run } = JSON.parse(line) as RecordedRun;
    const faults = weightsOf(FAULTS, plan.faults);
    const operations = weightsOf(OPERATIONS, plan.operations);
    return { ...run, plan: { ...plan, faults, operations } };
  });
}

export function formatRun({ seed, found, plan }: RecordedRun): string {
  const faults = withoutZeros(plan.faults);
  const operations = withoutZeros(plan.operations);
  return `${JSON.stringify({ seed, found, plan: { ...plan, faults, operations } })}\n`;
}

function weightsOf<K extends string>(names: readonly K[], known: Partial<Record<K, number>>) {
  return Object.fromEntries(names.map((name) => [name, known[name] ?? 0])) as Record<K, number>;
}

function withoutZeros(weights: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(weights).filter(([, weight]) => weight > 0));
}
