/** Runs one job in a `deno test` process. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync } from "node:fs";
import { stripVTControlCharacters } from "node:util";
import { childSeconds, type Cost, costsByFile, MARK } from "./cpu_time.ts";
import type { Job } from "./jobs.ts";
import { parseReport, type TestResult } from "./report.ts";

const ROOT = new URL("../../", import.meta.url);
/**
 * The real time that one test or step may take, which is the deadline of any wait without its own. A test that starts
 * programs may download and build them, and a background job gets little CPU time until the others have finished.
 */
const TEST_MINUTES_MAX = { together: 10, sharing: 30, alone: 30, background: 90 };
const TEST_ENDED = /\b(ok|FAILED|ignored) \(\d/;
const FOLLOW_MS = 250;

/** Nodes in one thread make much short-lived garbage. These flags save about a fifth of their CPU time. */
const IN_PROCESS_V8_FLAGS =
  "--v8-flags=--min-semi-space-size=32,--max-semi-space-size=64,--single-threaded-gc";

export interface RunOptions {
  /** An empty directory that all jobs share. Tests find it in `TEST_SCRATCH`. */
  readonly scratch: string;
  readonly rotation: string | undefined;
  readonly filter: string | undefined;
  /** The bundle from which the tests start nodes and commands. Without it, they run the source. */
  readonly program: string | undefined;
  /** The directory of the run's record, if the run can be continued. */
  readonly record: string | undefined;
}

export interface JobResult {
  readonly job: Job;
  readonly tests: readonly TestResult[];
  /** Why the process failed, or undefined if it succeeded. */
  readonly failure: string | undefined;
  readonly output: string;
  readonly seconds: number;
  /** Includes the processes that the tests started, except those that outlived their parent. */
  readonly cpuSeconds: number;
  /** By file, or by the job's name if it has one file. If it has several, loading them is not included. */
  readonly costs: ReadonlyMap<string, Cost>;
}

const running = new Set<ChildProcess>();
let countedSeconds = 0;

/** Returns the CPU time of the child processes that have ended since the previous call. */
export function takeChildSeconds(): number {
  const before = countedSeconds;
  countedSeconds = childSeconds();
  return countedSeconds - before;
}

export async function runJob(
  job: Job,
  options: RunOptions,
  onOutput: (chunk: string) => void,
): Promise<JobResult> {
  const { scratch, rotation, filter } = options;
  const startMs = performance.now();
  const directory = await Deno.makeTempDir({ dir: scratch, prefix: "job-" });
  const [report, log, marks] = [`${directory}/report.xml`, `${directory}/output`, `${directory}/cpu`];
  // The third-party clients have their own dependencies, so that users do not download them.
  const isClient = job.files.some((file) => file.startsWith("tests/clients/"));
  const [program = "", ...args] = [
    ...job.runs === "background" ? ["nice", "-n", "15"] : [],
    Deno.execPath(),
    "test",
    "--allow-all",
    "--no-check",
    "--frozen",
    ...job.files.length > 1 ? [IN_PROCESS_V8_FLAGS] : [],
    `--config=${isClient ? "tests/clients/" : ""}deno.json`,
    ...Deno.env.get("TEST_SLOW_IO") ? ["--preload=./tests/support/real_io.ts"] : [],
    `--junit-path=${report}`,
    ...filter === undefined ? [] : [`--filter=${filter}`],
    await entryModule(job.files, directory, marks),
  ];
  // With a pipe instead of a file, a process that a test left behind would keep the job from ending.
  const descriptor = openSync(log, "w");
  const child = spawn(program, args, {
    cwd: ROOT,
    env: {
      ...Deno.env.toObject(),
      TEST_SCRATCH: scratch,
      TEST_ROTATION: rotation ?? "",
      TEST_PROGRAM: options.program ?? "",
      TEST_RECORD: options.record ?? "",
      ...job.environment,
    },
    stdio: ["ignore", descriptor, descriptor],
  });
  running.add(child);
  let failure: string | undefined;
  const minutesMax = TEST_MINUTES_MAX[job.runs];
  let progressMs = startMs;
  const stopFollowing = followFile(log, (chunk) => {
    if (TEST_ENDED.test(stripVTControlCharacters(chunk))) progressMs = performance.now();
    onOutput(chunk);
  });
  const timer = setInterval(() => {
    if (performance.now() - progressMs < minutesMax * 60_000) return;
    failure =
      `has a test that did not finish within ${minutesMax} minutes; its output ends with the test's name`;
    child.kill("SIGKILL");
  }, FOLLOW_MS);
  const [code, signal] = await once(child, "exit");
  const cpuSeconds = takeChildSeconds();
  clearInterval(timer);
  running.delete(child);
  closeSync(descriptor);
  stopFollowing();
  const tests = parseReport(await textOf(report)).filter(({ name }) => name !== MARK);
  if (code !== 0) failure ??= `exited with ${signal ?? `code ${code}`}`;
  else if (tests.length === 0 && filter === undefined) failure = "has no tests";
  const seconds = (performance.now() - startMs) / 1_000;
  const costs = job.files.length > 1
    ? costsByFile(await textOf(marks))
    : new Map([[job.name, { seconds, cpuSeconds }]]);
  return { job, tests, failure, output: await textOf(log), seconds, cpuSeconds, costs };
}

/** Passes on the text that is appended to a file. Returns a function that reads the rest and stops. */
function followFile(path: string, onText: (text: string) => void): () => void {
  const file = Deno.openSync(path);
  const decoder = new TextDecoder();
  const buffer = new Uint8Array(64 * 1024);
  const read = (): void => {
    for (let count = file.readSync(buffer); count !== null; count = file.readSync(buffer)) {
      onText(decoder.decode(buffer.subarray(0, count), { stream: true }));
    }
  };
  const timer = setInterval(read, FOLLOW_MS);
  return () => {
    clearInterval(timer);
    read();
    file.close();
  };
}

async function textOf(path: string): Promise<string> {
  return existsSync(path) ? await Deno.readTextFile(path) : "";
}

export function stopJobs(): void {
  for (const child of running) child.kill();
}

/** Deno starts an isolate for each file that it is given, so several files are imported by one module. */
async function entryModule(files: readonly string[], directory: string, marks: string): Promise<string> {
  const [first = ""] = files;
  if (files.length === 1) return first;
  const path = `${directory}/tests.js`;
  const url = (file: string): string => JSON.stringify(new URL(file, ROOT).href);
  const mark = (file: string): string => `markFile(${JSON.stringify(marks)}, ${JSON.stringify(file)});`;
  const lines = [
    `import { markFile } from ${url("tests/tiers/cpu_time.ts")};`,
    mark(""),
    ...files.map((file) => `await import(${url(file)}); ${mark(file)}`),
  ];
  await Deno.writeTextFile(path, lines.join("\n"));
  return path;
}
