/** `deno task test`: runs a tier of tests, or the given files, on all cores. */
import { Command, InvalidArgumentError, Option } from "commander";
import { availableParallelism } from "node:os";
import { relative, resolve } from "node:path";
import { repositoryFiles } from "../tidy/repository_files.ts";
import { type Job, scheduled, secondsOf, SelectionError } from "./jobs.ts";
import { type Plan, planOf, ROOT, type Selection } from "./plan.ts";
import { Progress } from "./progress.ts";
import { resolveTmpdir } from "./real_tmpdir.ts";
import { recordCpuTimes, recordJobTimes } from "./recorded_times.ts";
import { type JobResult, runJob, type RunOptions, stopJobs, takeChildSeconds } from "./run_job.ts";
import { printCosts, printJob, printOmitted, printSummary } from "./summary.ts";
import { TestCode } from "./test_code.ts";
import { isPlacedByCost, OTHER_TIERS, TIERS } from "./tiers.ts";

/** Each job needs over 1 GB of memory, and more than eight would not shorten the longest one. */
const WORKERS = Math.min(availableParallelism(), 8);
const SLOWEST_SHOWN = 10;
const PROGRESS_MS = 8_000;

interface Flags extends Omit<Selection, "paths"> {
  readonly filter?: string;
  readonly minutes?: number;
  readonly programs?: true;
  readonly slowIo?: true;
  readonly times?: true;
  readonly bundle?: true;
}

/**
 * Runs one job per core, and starts none after the time limit. One more worker uses the CPU time that those leave
 * idle while they wait for nodes. It runs only background jobs, because a third cluster would starve the others'
 * long statements, unless it can start the last job of a small run.
 */
async function runAll(
  jobs: readonly Job[],
  options: RunOptions,
  minutes: number,
  onPassed: (job: Job) => void,
): Promise<JobResult[]> {
  const foreground = jobs.filter(({ runs }) => runs !== "background");
  const background = jobs.filter(({ runs }) => runs === "background");
  const spare = jobs.length <= WORKERS + 1 && background.length === 0 ? foreground : background;
  const results: JobResult[] = [];
  const progress = new Progress(jobs, options, console.log);
  const timer = setInterval(() => progress.printTotals(performance.now() / 1_000), PROGRESS_MS);
  const endMs = performance.now() + minutes * 60_000;
  const work = async (next: () => Job | undefined): Promise<void> => {
    for (let job = next(); job !== undefined && performance.now() < endMs; job = next()) {
      const result = await runJob(job, options, progress.follow(job));
      progress.onEnd(job);
      results.push(result);
      printJob(result, `${results.length}/${jobs.length}`);
      if (result.failure === undefined) onPassed(job);
    }
  };
  await Promise.all([
    ...Array.from({ length: WORKERS }, () => work(() => foreground.shift() ?? background.shift())),
    work(() => spare.shift()),
  ]);
  clearInterval(timer);
  return results;
}

/** A node starts from a bundle in about half the CPU time, and the bundle is what users run. */
async function bundledProgram(directory: string): Promise<string> {
  const { bundleProgram } = await import("../../net/cli/packaging/bundle_program.ts");
  const { EXECUTOR_BUNDLE } = await import("../../core/host/executor/program_files.ts");
  await Deno.mkdir(directory);
  const { programName } = await bundleProgram(`${ROOT}main.ts`, directory);
  // The launchers do this too, so that no node keeps the memory that analyzing the bundle takes.
  const { runDeno } = await import("../../net/cli/packaging/run_deno.ts");
  const bundles = [programName, EXECUTOR_BUNDLE].map((name) => `${directory}/${name}`);
  await runDeno(["cache", "--no-config", "--no-lock", ...bundles]);
  takeChildSeconds();
  return `${directory}/${programName}`;
}

function minutesOf(text: string): number {
  if (!(Number(text) > 0)) throw new InvalidArgumentError("Specify a number above 0, such as 30.");
  return Number(text);
}

const SELECTING = ["tier", "since", "rotation", "filter"];
const command = new Command("deno task test")
  .description("Runs the first tier of tests, or the tests in the given files and directories.")
  .argument("[paths...]")
  .addOption(new Option("--tier <name>", "run this tier; extended includes ci, but not first").choices(TIERS))
  .addOption(
    new Option("--since <commit>", "run the CI tier's tests for the changes since a commit").conflicts(
      "tier",
    ),
  )
  .addOption(new Option("--release", "run or continue the release check").conflicts([...SELECTING, "soak"]))
  .addOption(new Option("--soak", "run or continue the large matrices in full").conflicts(SELECTING))
  .option("--minutes <count>", "start no job after this time", minutesOf)
  .option("--rotation <hash>", "run the part of each large matrix that this commit hash selects")
  .option("--filter <text>", "run the tests whose names contain this text")
  .option("--slow-io", "delay the results of the tests' socket and file calls, to expose timing assumptions")
  .option("--times", "print the cost of every file, not only of the slowest")
  .option("--bundle", "start nodes from a bundle, as the CI tier does, instead of from the source")
  .option("--programs", "list the programs that the selected tests need, and run nothing")
  .addOption(
    new Option(
      "--record",
      "store the jobs' costs; alone, measure the in-process files and choose the first tier",
    )
      .conflicts(["filter", "slowIo"]),
  )
  .parse();
const flags = command.opts<Flags>();
const paths = command.args.map((path) => relative(ROOT, resolve(Deno.env.get("INIT_CWD") ?? ".", path)));
const files = await repositoryFiles();

let plan: Plan;
try {
  plan = planOf({ ...flags, paths }, files);
} catch (error) {
  if (!(error instanceof SelectionError)) throw error;
  console.error(error.message);
  Deno.exit(2);
}
const { rotation, omitted, passed } = plan;
const remaining = (): Job[] => plan.jobs.filter((job) => !passed?.has(job));
const jobs = scheduled(remaining(), WORKERS);
if (flags.programs) {
  console.log(new TestCode(files).programsOf(jobs.flatMap((job) => job.files)).join(" "));
  Deno.exit(0);
}
if (passed !== undefined) {
  const count = plan.jobs.length - remaining().length;
  console.log(
    `${count} of ${plan.jobs.length} files and parts have passed for this code; see ${passed.directory}`,
  );
  if (jobs.length === 0) Deno.exit(0);
}

const isLater = flags.since !== undefined || passed !== undefined || (flags.tier ?? "first") !== "first";
const isDefault = !isLater && paths.length === 0;
if (isDefault && !flags.record) {
  console.log(`Running the first tier: ${plan.jobs.length} files, in two to four minutes on two cores`);
} else if (isLater) {
  const minutes = jobs.reduce((sum, job) => sum + secondsOf(job), 0) / WORKERS / 60;
  console.log(`Running ${jobs.length} jobs, which should take about ${Math.ceil(minutes)} minutes`);
}

resolveTmpdir();
const scratch = await Deno.makeTempDir({ prefix: "walraft-tests-" });
addEventListener("unload", () => {
  stopJobs();
  Deno.removeSync(scratch, { recursive: true });
});
Deno.addSignalListener("SIGINT", () => Deno.exit(130));
Deno.addSignalListener("SIGTERM", () => Deno.exit(143));
if (flags.slowIo) Deno.env.set("TEST_SLOW_IO", "1");
// Bundling takes as long as starting ten nodes, so it pays only for many files.
const program = flags.bundle ?? isLater ? await bundledProgram(`${scratch}/program`) : undefined;
const options = { scratch, rotation, filter: flags.filter, program, record: passed?.directory };
const results = await runAll(jobs, options, flags.minutes ?? Infinity, (job) => passed?.add(job));

const costs = new Map(results.flatMap((result) => [...result.costs]));
if (flags.times || isLater) printCosts(costs, flags.times ? Infinity : SLOWEST_SHOWN);
if (flags.record && isDefault && flags.tier === undefined) {
  // A job that crashed has not measured its remaining files.
  if (costs.size === plan.jobs.length) recordCpuTimes(costs);
} else if (flags.record) {
  const measured = results.flatMap((result) => result.failure === undefined ? [...result.costs] : []);
  recordJobTimes(new Map(measured.filter(([name]) => !isPlacedByCost(name))), [...files.keys()]);
}
if (omitted.length > 0) printOmitted(omitted);
if (isDefault && !flags.record) console.log(`\n${OTHER_TIERS}`);
if (results.length < jobs.length) {
  console.log(`\nThe time limit left ${jobs.length - results.length} jobs to run`);
}
if (passed !== undefined) {
  const count = remaining().length;
  console.log(
    count === 0
      ? "\nComplete: everything has passed for this code"
      : `\nIncomplete: run again for ${count} more`,
  );
}
Deno.exit(printSummary(results, options) ? 0 : 1);
