/** Runs one job in a `deno test` process. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync } from "node:fs";
import type { Job } from "./jobs.ts";
import { parseReport, type TestResult } from "./report.ts";

const ROOT = new URL("../../", import.meta.url);
/**
 * These limits only detect a hang. The longest ordinary job takes about a third of its limit on a busy machine. A
 * background job gets little CPU time until the others have finished, so its limit covers a whole full run.
 */
const JOB_MINUTES_MAX = { ordinary: 60, background: 170 };

export interface RunOptions {
  /** An empty directory that all jobs share. Tests find it in `TEST_SCRATCH`. */
  readonly scratch: string;
  readonly rotation: string | undefined;
  readonly filter: string | undefined;
}

export interface JobResult {
  readonly job: Job;
  readonly tests: readonly TestResult[];
  /** Why the process failed, or undefined if it succeeded. */
  readonly failure: string | undefined;
  readonly output: string;
  readonly seconds: number;
}

const running = new Set<ChildProcess>();

export async function runJob(job: Job, { scratch, rotation, filter }: RunOptions): Promise<JobResult> {
  const startMs = performance.now();
  const directory = await Deno.makeTempDir({ dir: scratch, prefix: "job-" });
  const [report, log] = [`${directory}/report.xml`, `${directory}/output`];
  // The third-party clients have their own dependencies, so that users do not download them.
  const isClient = job.files.some((file) => file.startsWith("tests/clients/"));
  const [program = "", ...args] = [
    ...job.isBackground ? ["nice", "-n", "15"] : [],
    Deno.execPath(),
    "test",
    "--allow-all",
    "--no-check",
    "--frozen",
    `--config=${isClient ? "tests/clients/" : ""}deno.json`,
    `--junit-path=${report}`,
    ...filter === undefined ? [] : [`--filter=${filter}`],
    await entryModule(job.files, directory),
  ];
  // With a pipe instead of a file, a process that a test left behind would keep the job from ending.
  const descriptor = openSync(log, "w");
  const child = spawn(program, args, {
    cwd: ROOT,
    env: { ...Deno.env.toObject(), ...job.environment, TEST_SCRATCH: scratch, TEST_ROTATION: rotation ?? "" },
    stdio: ["ignore", descriptor, descriptor],
  });
  running.add(child);
  let failure: string | undefined;
  const minutesMax = JOB_MINUTES_MAX[job.isBackground ? "background" : "ordinary"];
  const timer = setTimeout(() => {
    failure = `did not finish within ${minutesMax} minutes`;
    child.kill("SIGKILL");
  }, minutesMax * 60_000);
  const [code, signal] = await once(child, "exit");
  clearTimeout(timer);
  running.delete(child);
  closeSync(descriptor);
  const tests = existsSync(report) ? parseReport(await Deno.readTextFile(report)) : [];
  if (code !== 0) failure ??= `exited with ${signal ?? `code ${code}`}`;
  else if (tests.length === 0 && filter === undefined) failure = "has no tests";
  const seconds = (performance.now() - startMs) / 1_000;
  return { job, tests, failure, output: await Deno.readTextFile(log), seconds };
}

export function stopJobs(): void {
  for (const child of running) child.kill();
}

/** Deno starts an isolate for each file that it is given, so several files are imported by one module. */
async function entryModule(files: readonly string[], directory: string): Promise<string> {
  const [first = ""] = files;
  if (files.length === 1) return first;
  const path = `${directory}/tests.js`;
  const imports = files.map((file) => `import ${JSON.stringify(new URL(file, ROOT).href)};\n`);
  await Deno.writeTextFile(path, imports.join(""));
  return path;
}
