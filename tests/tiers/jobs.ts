/** Selects test files, and divides them into jobs. Each job is one `deno test` process. */
import { isTestFile, placementOf, SERVING_FILES, type Tier } from "./tiers.ts";

/**
 * The maximum number of files in one isolate. Larger jobs load the source fewer times, but can leave a core
 * idle for longer at the end of a run.
 */
const FILES_PER_JOB_MAX = 100;

export interface Job {
  readonly name: string;
  readonly files: readonly string[];
  readonly isBackground: boolean;
  readonly environment: Readonly<Record<string, string>>;
}

/** An invalid selection. The message includes a fix. */
export class SelectionError extends Error {}

/**
 * Returns the test files to run. Without a tier, this is the first tier, or else the given files and every
 * `x_test.ts` in the given directories that CI runs. The full tier includes CI's files.
 * @param all the path of every file in the repository
 */
export function selectFiles(
  all: readonly string[],
  paths: readonly string[],
  tier: Tier | undefined,
): string[] {
  const tests = all.filter(isTestFile);
  const unplaced = tests.filter((file) => placementOf(file) === undefined);
  if (unplaced.length > 0) {
    throw new SelectionError(`No tier includes ${unplaced.join(", ")}; add it to tests/tiers/tiers.ts`);
  }
  const isWanted = (file: string): boolean => {
    const own = placementOf(file)?.tier;
    if (tier !== undefined) return own === tier || (tier === "full" && own === "ci");
    if (paths.length === 0) return own === "first";
    return paths.includes(file) || (own !== "full" && file.endsWith("_test.ts"));
  };
  const wanted = tests.filter(isWanted);
  const isIn = (file: string, path: string): boolean => path === "" || `${file}/`.startsWith(`${path}/`);
  const empty = paths.find((path) => !wanted.some((file) => isIn(file, path)));
  if (empty !== undefined) {
    throw new SelectionError(
      `Found no tests in ${empty}; name a test file, or select another tier with --tier`,
    );
  }
  return paths.length === 0 ? wanted : wanted.filter((file) => paths.some((path) => isIn(file, path)));
}

/** Returns the jobs in the order in which they should start. The shared isolates are short, so they are last. */
export function jobsOf(files: readonly string[]): Job[] {
  const jobs: Job[] = [];
  const together: string[] = [];
  for (const file of files) {
    const runs = placementOf(file)?.runs;
    const job = { name: file, files: [file], isBackground: runs === "background", environment: {} };
    if (runs === "together") together.push(file);
    else jobs.push(job);
    if (SERVING_FILES.includes(file)) {
      jobs.push({ ...job, name: `${file} with serving processes`, environment: { WALRAFT_PROCESSES: "2" } });
    }
  }
  for (let at = 0; at < together.length; at += FILES_PER_JOB_MAX) {
    const group = together.slice(at, at + FILES_PER_JOB_MAX);
    const name = group.length === 1 ? `${group[0]}` : `${group[0]} and ${group.length - 1} more`;
    jobs.push({ name, files: group, isBackground: false, environment: {} });
  }
  return jobs;
}
