/** Turns the options of `deno task test` into the jobs to run. */
import { execFileSync } from "node:child_process";
import { homedir } from "node:os";
import { fileURLToPath } from "node:url";
import { rotating } from "../support/rotation.ts";
import type { RepositoryFiles } from "../tidy/repository_files.ts";
import { testsFor } from "./changed_tests.ts";
import {
  balanced,
  type Job,
  jobsOf,
  selectFiles,
  SelectionError,
  servingJobOf,
  wholeJobsOf,
} from "./jobs.ts";
import { PassedJobs, treeHashes } from "./passed_jobs.ts";
import { recordedCost } from "./recorded_times.ts";
import { TestCode } from "./test_code.ts";
import {
  CORE_FILES,
  isPlacedByCost,
  isTestFile,
  SERVING_FILES,
  STORED_RELEASES,
  TAKING_TURNS,
  type Tier,
} from "./tiers.ts";

export const ROOT: string = fileURLToPath(new URL("../../", import.meta.url));
const RECORDS = `${Deno.env.get("XDG_CACHE_HOME") || `${homedir()}/.cache`}/walraft-test-records`;

export interface Selection {
  readonly paths: readonly string[];
  readonly tier?: Tier;
  readonly rotation?: string;
  readonly since?: string;
  readonly release?: true;
  readonly soak?: true;
  readonly record?: true;
}

export interface Plan {
  /** Each has one file. */
  readonly jobs: readonly Job[];
  readonly rotation: string | undefined;
  /** The files of the tier that this run leaves out. */
  readonly omitted: readonly string[];
  /** Set if the run can be continued. `jobs` then includes those that have already passed. */
  readonly passed?: PassedJobs;
}

export function planOf(selection: Selection, files: RepositoryFiles): Plan {
  const { paths, tier, rotation, since, release, soak, record } = selection;
  const all = [...files.keys()];
  const code = new TestCode(files);
  if (release || soak) {
    if (paths.length > 0) {
      throw new SelectionError("--release and --soak select their files; remove the paths");
    }
    const hashes = treeHashes(ROOT, git("ls-files", "-z", "--cached", "--others", "--exclude-standard"));
    const passed = new PassedJobs(RECORDS, hashes, (file) => code.readsManual(file));
    // A commit's hash would select other seeds after a change to only the manual.
    const jobs = soak ? soakJobs(all, code) : releaseJobs(all, hashes.code);
    return { jobs, rotation: soak ? undefined : hashes.code, omitted: [], passed };
  }
  if (record && tier === undefined && paths.length === 0) {
    return { jobs: jobsOf(all.filter(isPlacedByCost)), rotation, omitted: [] };
  }
  const tests = selectFiles(all, paths, since === undefined ? tier : "ci");
  const takesTurns = tier === "ci" && rotation !== undefined && paths.length === 0 && !record;
  const selected = since !== undefined
    ? testsForChange(changedSince(since), tests, code)
    : takesTurns
    ? inTurn(tests, rotation)
    : tests;
  return {
    jobs: jobsOf(selected, rotation),
    rotation,
    omitted: tests.filter((test) => !selected.includes(test)),
  };
}

function inTurn(tests: readonly string[], rotation: string): string[] {
  const costly = jobsOf(tests).filter(({ name, runs }) =>
    (runs === "alone" || runs === "sharing") && !CORE_FILES.includes(name) && tests.includes(name) &&
    (recordedCost(name)?.cpuSeconds ?? 0) >= TAKING_TURNS.cpuSecondsMin
  );
  const groups = balanced(costly, TAKING_TURNS.groups);
  const [own] = rotating("turns", groups, 1, rotation);
  const waiting = groups.filter((group) => group !== own).flat().map(({ name }) => name);
  return tests.filter((test) => !waiting.includes(test));
}

export function testsForChange(
  changed: readonly string[],
  tests: readonly string[],
  code: TestCode,
): string[] {
  const selected = new Set([...CORE_FILES, ...changed.flatMap((path) => testsFor(path, tests, code))]);
  return tests.filter((test) => selected.has(test));
}

/** Every file outside the first tier once, and the data directories of every release. */
export function releaseJobs(all: readonly string[], rotation: string): Job[] {
  const files = selectFiles(all, [], "extended").filter((file) => file !== STORED_RELEASES);
  return [...jobsOf(files, rotation), ...wholeJobsOf(STORED_RELEASES)];
}

/** Everything that a rotation or a reduced size leaves out. */
export function soakJobs(all: readonly string[], code: TestCode): Job[] {
  const files = all.filter((file) => isTestFile(file) && code.hasMatrix(file));
  return [...files.flatMap(wholeJobsOf), ...SERVING_FILES.map(servingJobOf)];
}

/** Includes uncommitted and deleted files, and both names of a moved one. */
function changedSince(commit: string): string[] {
  return [
    ...git("diff", "-z", "--name-only", "--no-renames", "--end-of-options", commit, "--"),
    ...git("ls-files", "-z", "--others", "--exclude-standard"),
  ];
}

function git(...args: string[]): string[] {
  try {
    return execFileSync("git", args, { cwd: ROOT, encoding: "utf8", stdio: "pipe" }).split("\0").filter(
      Boolean,
    );
  } catch (cause) {
    const reason = String((cause as { stderr?: string }).stderr || cause).trim();
    throw new SelectionError(
      `git ${args[0]} failed (${reason}); run this in a clone, with a commit that it has`,
    );
  }
}
