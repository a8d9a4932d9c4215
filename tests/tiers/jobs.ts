/** Selects test files, and divides them into jobs. Each job is one `deno test` process. */
import { rotating } from "../support/rotation.ts";
import { recordedCost } from "./recorded_times.ts";
import { isTestFile, type Placement, placementOf, SERVING_FILES, SOAK_PARTS, type Tier } from "./tiers.ts";

/** Each isolate loads and optimizes the source again, so fewer files are not worth a second one. */
const FILES_PER_JOB_MIN = 30;
/** The assumed time of a file that has not been measured. A guess that is too high only starts it early. */
const UNMEASURED_SECONDS = { together: 1, sharing: 30, alone: 120, background: 120 };

export interface Job {
  readonly name: string;
  readonly files: readonly string[];
  readonly runs: Placement["runs"];
  readonly environment: Readonly<Record<string, string>>;
}

/** An invalid selection. The message includes a fix. */
export class SelectionError extends Error {}

/**
 * Returns the test files to run. Without a tier, this is the first tier, or else the given files and every
 * `x_test.ts` in the given directories that CI runs. The extended tier includes CI's files.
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
    if (tier !== undefined) return own === tier || (tier === "extended" && own === "ci");
    if (paths.length === 0) return own === "first";
    return paths.includes(file) || (own !== "extended" && file.endsWith("_test.ts"));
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

/** Returns a job for each file, and a second one for the files that also run with serving processes. */
export function jobsOf(files: readonly string[], rotation?: string): Job[] {
  const serving = rotation === undefined ? SERVING_FILES : rotating("serving", SERVING_FILES, 2, rotation);
  return [...files.map(jobOf), ...serving.filter((file) => files.includes(file)).map(servingJobOf)];
}

function jobOf(file: string): Job {
  return { name: file, files: [file], runs: placementOf(file)?.runs ?? "alone", environment: {} };
}

export function servingJobOf(file: string): Job {
  return { ...jobOf(file), name: `${file} with serving processes`, environment: { WALRAFT_PROCESSES: "2" } };
}

/** Returns the jobs that together run a file's whole matrices, at their full sizes. */
export function wholeJobsOf(file: string): Job[] {
  const count = SOAK_PARTS[file] ?? 1;
  const environment = { TEST_ROTATION: "", TEST_SIZES: "full" };
  // At its full size, a file is worth a process of its own, and may exceed the time limit of a quick test.
  const job = {
    ...jobOf(file),
    runs: placementOf(file)?.runs === "background" ? "background" : "alone",
  } as const;
  if (count === 1) return [{ ...job, name: `${file} in full`, environment }];
  return Array.from({ length: count }, (_, at) => `${at + 1}/${count}`).map((part) => (
    { ...job, name: `${file} part ${part}`, environment: { ...environment, TEST_PART: part } }
  ));
}

/** Returns the recorded time of a job, or a guess. */
export function secondsOf({ name, files, runs }: Job): number {
  const names = files.length === 1 ? [name] : files;
  return names.reduce((sum, each) => sum + (recordedCost(each)?.seconds ?? UNMEASURED_SECONDS[runs]), 0);
}

/**
 * Merges the files that can share a process, and returns the jobs with the longest first.
 * @param workers the number of jobs that run at the same time
 */
export function scheduled(jobs: readonly Job[], workers: number): Job[] {
  const { together = [], sharing = [], alone = [], background = [] } = Object.groupBy(
    jobs,
    ({ runs }) => runs,
  );
  const isolates = balanced(together, Math.min(workers, Math.ceil(together.length / FILES_PER_JOB_MIN)));
  // The third-party clients have their own configuration, and therefore their own process.
  const clusters = Map.groupBy(sharing, ({ name }) => name.startsWith("tests/clients/")).values();
  return longestFirst([...[...isolates, ...clusters].map(merged), ...alone, ...background]);
}

function longestFirst(jobs: readonly Job[]): Job[] {
  return jobs.toSorted((a, b) => secondsOf(b) - secondsOf(a));
}

/** Divides the jobs into groups that take about the same time. */
export function balanced(jobs: readonly Job[], count: number): Job[][] {
  const groups = Array.from({ length: count }, () => ({ seconds: 0, jobs: [] as Job[] }));
  for (const job of longestFirst(jobs)) {
    const shortest = groups.reduce((a, b) => b.seconds < a.seconds ? b : a);
    shortest.jobs.push(job);
    shortest.seconds += secondsOf(job);
  }
  return groups.map(({ jobs }) => jobs);
}

function merged(jobs: readonly Job[]): Job {
  const files = jobs.flatMap(({ files }) => files).sort();
  const name = files.length === 1 ? `${files[0]}` : `${files[0]} and ${files.length - 1} more`;
  return { ...jobs[0]!, name, files };
}
