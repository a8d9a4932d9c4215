/**
 * Compares two versions of walraft. They are measured alternately, so that background load affects both
 * equally.
 */
import { PRESENT_PROGRAM } from "../../tests/cluster/process_cluster.ts";
import type { BenchLine } from "../main/bench_line.ts";
import { markdownTable } from "./report.ts";

/** A version of the program and its label in the results. */
export interface Version {
  readonly name: string;
  /** The path of the version's `main.ts`. */
  readonly program: string;
}

const PRESENT = "walraft";
const BEFORE = "walraft before";

/** The number of rounds per measurement. The round with the median rate is reported. */
export const ROUNDS = 3;

/** Returns the round with the median rate. Its spread is the fastest round's rate divided by the slowest round's. */
export function medianRound<T extends { readonly perSecond: number }>(
  rounds: readonly T[],
): T & { readonly spread: number } {
  const sorted = rounds.toSorted((a, b) => a.perSecond - b.perSecond);
  return { ...sorted[sorted.length >> 1]!, spread: sorted.at(-1)!.perSecond / sorted[0]!.perSecond };
}

/**
 * Returns the versions to measure.
 * @param before the value of `--before`: another version's source directory
 */
export function versionsOf(before: string | undefined): readonly Version[] {
  const present = { name: PRESENT, program: PRESENT_PROGRAM };
  return before === undefined
    ? [present]
    : [{ name: BEFORE, program: `${Deno.realPathSync(before)}/main.ts` }, present];
}

/**
 * Measures the systems in turn for several rounds. Returns each system's median result, together with that
 * system's errors from all rounds.
 */
export async function inTurns<T>(
  systems: readonly T[],
  measure: (system: T) => Promise<BenchLine>,
  rounds = ROUNDS,
): Promise<BenchLine[]> {
  const lines = systems.map((): BenchLine[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [at, system] of systems.entries()) lines[at]?.push(await measure(system));
  }
  return lines.map((of) => {
    const errors = of.reduce((sum, line) => sum + line.errors, 0);
    return rounds === 1 ? of[0]! : { ...medianRound(of), errors };
  });
}

/**
 * Returns a table that compares the current version's results with the earlier version's. Returns no lines if
 * only one version was measured.
 */
export function comparison(lines: readonly BenchLine[]): string[] {
  const rows = lines.flatMap((line) => {
    const { system, workload, title, connections } = line;
    const before = lines.find((each) =>
      each.system === system.replace(PRESENT, BEFORE) && each.workload === workload &&
      each.connections === connections
    );
    if (before === undefined || before === line) return [];
    return [[
      system,
      title,
      String(connections),
      ratioText(line.perSecond, before.perSecond),
      ratioText(line.p50Ms, before.p50Ms),
      ratioText(line.serverCpuMs, before.serverCpuMs),
    ]];
  });
  const head = ["present / before", "workload", "connections", "calls/s", "p50", "server CPU"];
  return rows.length === 0 ? [] : [markdownTable(head, rows, 2)];
}

export function ratioText(part: number | null, base: number | null): string {
  return part === null || base === null || base === 0 ? "–" : (part / base).toFixed(2);
}
