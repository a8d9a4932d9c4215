/** Prints the results of a run. */
import { directoryOf } from "../tidy/repository_files.ts";
import { childSeconds, type Cost } from "./cpu_time.ts";
import { replayCommand, type ReplayOptions } from "./report.ts";
import type { JobResult } from "./run_job.ts";

/** The summary repeats only the start of an error, so that it fits in the tail of a log. */
const ERROR_LENGTH_MAX = 1_000;

export function printJob(
  { job, tests, failure, output, seconds, cpuSeconds }: JobResult,
  progress: string,
): void {
  const status = failure === undefined ? "ok" : "FAILED";
  const times = `${seconds.toFixed(0)} s, ${cpuSeconds.toFixed(0)} s of CPU time`;
  console.log(`[${progress}] ${status} ${job.name} (${tests.length} tests, ${times})`);
  if (failure !== undefined) console.log(output.replace(/^.* \.\.\. \S*ok\b.*\n/gm, ""));
  else for (const notice of new Set(output.match(/^SKIPPED.*/gm))) console.log(`  ${notice}`);
}

export function printCosts(costs: ReadonlyMap<string, Cost>, count: number): void {
  console.log("\n  Elapsed  CPU time");
  for (const [name, cost] of [...costs].sort(([, a], [, b]) => b.cpuSeconds - a.cpuSeconds).slice(0, count)) {
    const times = [cost.seconds, cost.cpuSeconds].map((seconds) => `${seconds.toFixed(1).padStart(7)} s`);
    console.log(`${times.join(" ")}  ${name}`);
  }
}

export function printOmitted(files: readonly string[]): void {
  console.log(`\nThis run omitted ${files.length} files of its tier:`);
  for (const [directory, inside] of Map.groupBy(files, directoryOf)) {
    console.log(
      `  ${directory}: ${inside.map((file) => file.slice(directory.length, -".ts".length)).join(" ")}`,
    );
  }
}

/** Prints each failure with its replay command, and then the totals. Returns whether the run passed. */
export function printSummary(results: readonly JobResult[], options: ReplayOptions): boolean {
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
