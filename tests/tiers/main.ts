/** `deno task test`: runs a tier of tests, or the given files, on all cores. */
import { Command, Option } from "commander";
import { availableParallelism } from "node:os";
import { relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { repositoryFiles } from "../tidy/repository_files.ts";
import { childSeconds } from "./cpu_time.ts";
import { type Job, jobsOf, selectFiles, SelectionError } from "./jobs.ts";
import { Progress } from "./progress.ts";
import { recordTimes } from "./recorded_times.ts";
import { replayCommand } from "./report.ts";
import { type JobResult, runJob, type RunOptions, stopJobs, takeChildSeconds } from "./run_job.ts";
import { isPlacedByCost, OTHER_TIERS, type Tier, TIERS } from "./tiers.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** Each job needs over 1 GB of memory, and more than eight would not shorten the longest one. */
const WORKERS = Math.min(availableParallelism(), 8);
const SLOWEST_SHOWN = 10;
/** The summary repeats only the start of an error, so that it fits in the tail of a log. */
const ERROR_LENGTH_MAX = 1_000;
const PROGRESS_MS = 8_000;

/**
 * Runs one job per core. One more worker uses the CPU time that those leave idle while they wait for nodes. If there
 * are background jobs, it runs only those, because a third cluster would starve the others' long statements.
 */
async function runAll(jobs: readonly Job[], options: RunOptions): Promise<JobResult[]> {
  const foreground = jobs.filter((job) => !job.isBackground);
  const background = jobs.filter((job) => job.isBackground);
  const spare = background.length > 0 ? background : foreground;
  const results: JobResult[] = [];
  const progress = new Progress(jobs, options, console.log);
  const timer = setInterval(() => progress.printTotals(performance.now() / 1_000), PROGRESS_MS);
  const work = async (next: () => Job | undefined): Promise<void> => {
    for (let job = next(); job !== undefined; job = next()) {
      const result = await runJob(job, options, progress.follow(job));
      progress.onEnd(job);
      results.push(result);
      printJob(result, `${results.length}/${jobs.length}`);
    }
  };
  await Promise.all([
    ...Array.from({ length: WORKERS }, () => work(() => foreground.shift() ?? background.shift())),
    work(() => spare.shift()),
  ]);
  clearInterval(timer);
  return results;
}

function printJob({ job, tests, failure, output, seconds, cpuSeconds }: JobResult, progress: string): void {
  const status = failure === undefined ? "ok" : "FAILED";
  const times = `${seconds.toFixed(0)} s, ${cpuSeconds.toFixed(0)} s of CPU time`;
  console.log(`[${progress}] ${status} ${job.name} (${tests.length} tests, ${times})`);
  if (failure !== undefined) console.log(output.replace(/^.* \.\.\. \S*ok\b.*\n/gm, ""));
  else for (const notice of new Set(output.match(/^SKIPPED.*/gm))) console.log(`  ${notice}`);
}

function printCpuTimes(results: readonly JobResult[], count: number): void {
  const files = results.flatMap(({ cpuSecondsByFile }) => [...cpuSecondsByFile]).sort((a, b) => b[1] - a[1]);
  console.log("\nCPU time by file:");
  for (const [file, seconds] of files.slice(0, count)) {
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${file}`);
  }
}

/** A node starts from a bundle in about half the CPU time, and the bundle is what users run. */
async function bundledProgram(directory: string): Promise<string> {
  const { bundleProgram } = await import("../../net/cli/packaging/bundle_program.ts");
  await Deno.mkdir(directory);
  const { programName } = await bundleProgram(`${ROOT}main.ts`, directory);
  // The launchers do this too, so that no node keeps the memory that analyzing the bundle takes.
  const { runDeno } = await import("../../net/cli/packaging/run_deno.ts");
  await runDeno(["cache", "--no-config", "--no-lock", `${directory}/${programName}`]);
  takeChildSeconds();
  return `${directory}/${programName}`;
}

/** Prints each failure with its replay command, and then the totals. Returns whether the run passed. */
function printSummary(results: readonly JobResult[], options: RunOptions): boolean {
  let failed = 0;
  for (const { job, tests, failure } of results) {
    const failures = tests.filter(({ outcome }) => outcome === "failed");
    for (const test of failures) {
      console.log(`\nFAILED ${test.name}\n  ${replayCommand(job, test, options)}`);
      console.log(test.errors.join("\n").slice(0, ERROR_LENGTH_MAX));
    }
    failed += failures.length;
    if (failure === undefined || failures.length > 0) continue;
    console.log(`\nFAILED ${job.name} ${failure}\n  ${replayCommand(job, undefined, options)}`);
    failed++;
  }
  const tests = results.flatMap(({ tests }) => tests);
  const count = (wanted: string): number => tests.filter(({ outcome }) => outcome === wanted).length;
  const files = new Set(results.flatMap(({ job }) => job.files)).size;
  const times = `${(performance.now() / 1_000).toFixed(0)} s, with ${
    childSeconds().toFixed(0)
  } s of CPU time`;
  console.log(`\nRan ${tests.length} tests from ${files} files in ${times}`);
  if (tests.length === 0 && failed === 0) console.log("No test name contains the text in --filter");
  console.log(`${count("passed")} passed, ${failed} failed, ${count("skipped")} skipped`);
  return failed === 0 && tests.length > 0;
}

const command = new Command("deno task test")
  .description("Runs the first tier of tests, or the tests in the given files and directories.")
  .argument("[paths...]")
  .addOption(new Option("--tier <name>", "run this tier; full includes ci, but not first").choices(TIERS))
  .option("--rotation <hash>", "run the part of each large matrix that this commit hash selects")
  .option("--filter <text>", "run the tests whose names contain this text")
  .option("--times", "print the CPU time of every file, not only of the slowest")
  .option("--bundle", "start nodes from a bundle, as the CI tier does, instead of from the source")
  .addOption(
    new Option("--record", "measure every in-process file, and choose the first tier from the results")
      .conflicts(["tier", "filter", "rotation", "bundle"]),
  )
  .parse();
const { tier, rotation, filter, times, bundle, record } = command.opts<
  { tier?: Tier; rotation?: string; filter?: string; times?: true; bundle?: true; record?: true }
>();
const paths = command.args.map((path) => relative(ROOT, resolve(Deno.env.get("INIT_CWD") ?? ".", path)));

let files: string[];
try {
  const all = [...(await repositoryFiles()).keys()];
  if (record && paths.length > 0) {
    throw new SelectionError("--record compares all files in one run; remove the paths");
  }
  files = record ? all.filter(isPlacedByCost) : selectFiles(all, paths, tier);
} catch (error) {
  if (!(error instanceof SelectionError)) throw error;
  console.error(error.message);
  Deno.exit(2);
}

const isFirstTier = !record && paths.length === 0 && (tier ?? "first") === "first";
if (isFirstTier) {
  console.log(`Running the first tier: ${files.length} files, in about two minutes on two cores`);
}

const scratch = await Deno.makeTempDir({ prefix: "walraft-tests-" });
addEventListener("unload", () => {
  stopJobs();
  Deno.removeSync(scratch, { recursive: true });
});
Deno.addSignalListener("SIGINT", () => Deno.exit(130));
Deno.addSignalListener("SIGTERM", () => Deno.exit(143));
// Bundling takes as long as starting ten nodes, so it pays only for many files.
const isBundled = bundle ?? (tier === "ci" || tier === "full");
const program = isBundled ? await bundledProgram(`${scratch}/program`) : undefined;
const options = { scratch, rotation, filter, program };
const results = await runAll(jobsOf(files, WORKERS, rotation), options);
if (times || tier !== undefined) printCpuTimes(results, times ? Infinity : SLOWEST_SHOWN);
// A job that crashed has not measured its remaining files.
const measured = results.flatMap(({ cpuSecondsByFile }) => [...cpuSecondsByFile]);
if (record && measured.length === files.length) recordTimes(measured);
if (isFirstTier) console.log(`\n${OTHER_TIERS}`);
Deno.exit(printSummary(results, options) ? 0 : 1);
