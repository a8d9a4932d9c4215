/** Prints the progress of a run, and each failure as soon as a job reports it. */
import { stripVTControlCharacters } from "node:util";
import { MARK } from "./cpu_time.ts";
import type { Job } from "./jobs.ts";
import { replayCommand, type ReplayOptions } from "./report.ts";

/** The line with which `deno test` ends a test. A step's line is indented. */
const RESULT = /^(\S.*) \.\.\. (ok|FAILED)\b/;

export class Progress {
  readonly #options: ReplayOptions;
  readonly #print: (line: string) => void;
  /** The number of files that each job has finished. */
  readonly #finished: Map<Job, number>;
  #passed = 0;
  #failed = 0;

  constructor(jobs: readonly Job[], options: ReplayOptions, print: (line: string) => void) {
    this.#options = options;
    this.#print = print;
    this.#finished = new Map(jobs.map((job) => [job, 0]));
  }

  /** Returns a function that takes a job's output in chunks of any size. */
  follow(job: Job): (chunk: string) => void {
    let unfinishedLine = "";
    let marks = 0;
    return (chunk) => {
      const lines = (unfinishedLine + chunk).split("\n");
      unfinishedLine = lines.pop() ?? "";
      for (const line of lines) {
        const [, name = "", outcome] = RESULT.exec(stripVTControlCharacters(line)) ?? [];
        // A mark precedes each file.
        if (name === MARK) this.#finished.set(job, marks++);
        else if (outcome === "ok") this.#passed++;
        else if (outcome === "FAILED") this.#onFailure(job, name, job.files[marks - 1] ?? "");
      }
    };
  }

  onEnd(job: Job): void {
    this.#finished.set(job, job.files.length);
  }

  printTotals(seconds: number): void {
    const finished = this.#finished.values().reduce((sum, count) => sum + count, 0);
    const total = this.#finished.keys().reduce((sum, { files }) => sum + files.length, 0);
    const tests = `passed: ${this.#passed}, failed: ${this.#failed}`;
    this.#print(`${seconds.toFixed(0).padStart(4)} s  files: ${finished} of ${total}, ${tests}`);
  }

  #onFailure(job: Job, name: string, file: string): void {
    this.#failed++;
    this.#print(`FAILED ${name}\n  ${replayCommand(job, { name, file }, this.#options)}`);
  }
}
