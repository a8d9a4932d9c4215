/** `deno task test`: runs a tier of tests, or the given files, on all cores. */
import { Command, Option } from "commander";
import { availableParallelism } from "node:os";
import { relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { repositoryFiles } from "../tidy/repository_files.ts";
import { type Job, jobsOf, selectFiles, SelectionError } from "./jobs.ts";
import { replayCommand } from "./report.ts";
import { type JobResult, runJob, type RunOptions, stopJobs } from "./run_job.ts";
import { type Tier, TIERS } from "./tiers.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** Each job needs up to 1 GB of memory, and more jobs would not shorten the longest one. */
const WORKERS_MAX = 8;
const SLOWEST_SHOWN = 10;

/**
 * Runs one job per core. One more worker runs the background jobs, which use the CPU time that the other jobs
 * leave idle while they wait for nodes.
 */
async function runAll(jobs: readonly Job[], options: RunOptions): Promise<JobResult[]> {
  const foreground = jobs.filter((job) => !job.isBackground);
  const background = jobs.filter((job) => job.isBackground);
  const results: JobResult[] = [];
  const work = async (next: () => Job | undefined): Promise<void> => {
    for (let job = next(); job !== undefined; job = next()) {
      const result = await runJob(job, options);
      results.push(result);
      printJob(result, `${results.length}/${jobs.length}`);
    }
  };
  const length = Math.min(availableParallelism(), WORKERS_MAX);
  await Promise.all([
    ...Array.from({ length }, () => work(() => foreground.shift() ?? background.shift())),
    work(() => background.shift()),
  ]);
  return results;
}

function printJob({ job, tests, failure, output, seconds }: JobResult, progress: string): void {
  const status = failure === undefined ? "ok" : "FAILED";
  console.log(`[${progress}] ${status} ${job.name} (${tests.length} tests, ${seconds.toFixed(0)} s)`);
  if (failure !== undefined) console.log(output.replace(/^.* \.\.\. \S*ok\b.*\n/gm, ""));
  else for (const notice of new Set(output.match(/^SKIPPED.*/gm))) console.log(`  ${notice}`);
}

function printSlowest(results: readonly JobResult[]): void {
  const tests = results.flatMap(({ tests }) => tests).sort((a, b) => b.seconds - a.seconds);
  console.log("\nSlowest tests:");
  for (const { seconds, file, name } of tests.slice(0, SLOWEST_SHOWN)) {
    console.log(`${seconds.toFixed(0).padStart(5)} s  ${file}: ${name}`);
  }
}

/** Prints each failure with its replay command, and then the totals. Returns whether the run passed. */
function printSummary(results: readonly JobResult[], rotation: string | undefined): boolean {
  let failed = 0;
  for (const { job, tests, failure } of results) {
    const failures = tests.filter(({ outcome }) => outcome === "failed");
    for (const test of failures) {
      console.log(`\nFAILED ${test.name}\n  ${replayCommand(job, test, rotation)}`);
    }
    failed += failures.length;
    if (failure === undefined || failures.length > 0) continue;
    console.log(`\nFAILED ${job.name} ${failure}\n  ${replayCommand(job, undefined, rotation)}`);
    failed++;
  }
  const tests = results.flatMap(({ tests }) => tests);
  const count = (wanted: string): number => tests.filter(({ outcome }) => outcome === wanted).length;
  const files = new Set(results.flatMap(({ job }) => job.files)).size;
  console.log(
    `\nRan ${tests.length} tests from ${files} files in ${(performance.now() / 1_000).toFixed(0)} s`,
  );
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
  .parse();
const { tier, rotation, filter } = command.opts<{ tier?: Tier; rotation?: string; filter?: string }>();
const paths = command.args.map((path) => relative(ROOT, resolve(Deno.env.get("INIT_CWD") ?? ".", path)));

let files: string[];
try {
  files = selectFiles([...(await repositoryFiles()).keys()], paths, tier);
} catch (error) {
  if (!(error instanceof SelectionError)) throw error;
  console.error(error.message);
  Deno.exit(2);
}

const scratch = await Deno.makeTempDir({ prefix: "walraft-tests-" });
addEventListener("unload", () => {
  stopJobs();
  Deno.removeSync(scratch, { recursive: true });
});
Deno.addSignalListener("SIGINT", () => Deno.exit(130));
Deno.addSignalListener("SIGTERM", () => Deno.exit(143));
const results = await runAll(jobsOf(files), { scratch, rotation, filter });
if (tier !== undefined) printSlowest(results);
Deno.exit(printSummary(results, rotation) ? 0 : 1);
