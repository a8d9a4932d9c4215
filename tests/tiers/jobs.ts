/** Selects test files, and divides them into jobs. Each job is one `deno test` process. */
import { rotating } from "../support/rotation.ts";
import { isTestFile, type Placement, placementOf, SERVING_FILES, type Tier } from "./tiers.ts";

/** Each isolate loads and optimizes the source again, so fewer files are not worth a second one. */
const FILES_PER_JOB_MIN = 30;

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

/**
 * Returns the jobs in the order in which they should start. Those with several files are long, so they are first.
 * @param workers the number of jobs that run at the same time
 */
export function jobsOf(files: readonly string[], workers = 1, rotation?: string): Job[] {
  const placed = (runs: Placement["runs"]): string[] =>
    files.filter((file) => placementOf(file)?.runs === runs);
  const together = placed("together");
  const count = Math.min(workers, Math.ceil(together.length / FILES_PER_JOB_MIN));
  // Neighboring files take similar times, so dealing them out in turn gives jobs of similar lengths.
  const isolates = Array.from({ length: count }, (_, job) => together.filter((_, at) => at % count === job));
  // The third-party clients have their own configuration, and therefore their own process.
  const sharing = Map.groupBy(placed("sharing"), (file) => file.startsWith("tests/clients/")).values();
  const serving =
    (rotation === undefined ? SERVING_FILES : rotating("serving files", SERVING_FILES, 2, rotation)).filter((
      file,
    ) => files.includes(file));
  return [
    ...[...isolates, ...sharing, ...placed("alone").map((file) => [file])].map(jobOf),
    ...serving.map((file) => (
      { ...jobOf([file]), name: `${file} with serving processes`, environment: { WALRAFT_PROCESSES: "2" } }
    )),
    ...placed("background").map((file) => ({ ...jobOf([file]), isBackground: true })),
  ];
}

function jobOf(files: readonly string[]): Job {
  const name = files.length === 1 ? `${files[0]}` : `${files[0]} and ${files.length - 1} more`;
  return { name, files, isBackground: false, environment: {} };
}
