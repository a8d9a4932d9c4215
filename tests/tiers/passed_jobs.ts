/** Records which jobs passed for which code, so that the release check and the soak can be continued. */
import { createHash } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync } from "node:fs";
import type { Job } from "./jobs.ts";
import { isManual } from "./test_code.ts";

/** This table decides only the order of jobs, and a run may rewrite it. */
const JOB_TIMES = "tests/tiers/job_times.json";

export interface TreeHashes {
  readonly code: string;
  readonly manual: string;
}

/** Hashes the names, contents and execute permissions of files, whether or not they are committed. */
export function treeHashes(root: string, paths: readonly string[]): TreeHashes {
  const [code, manual] = [createHash("sha256"), createHash("sha256")];
  for (const path of paths.toSorted()) {
    const file = statSync(`${root}/${path}`, { throwIfNoEntry: false });
    if (path === JOB_TIMES || !file?.isFile()) continue;
    const hash = isManual(path) ? manual : code;
    hash.update(`${path}\0${file.size}\0${file.mode & 0o100}\0`).update(readFileSync(`${root}/${path}`));
  }
  return { code: code.digest("hex").slice(0, 12), manual: manual.digest("hex").slice(0, 12) };
}

export class PassedJobs {
  /** The record of one version of the code. */
  readonly directory: string;
  readonly #manual: string;
  readonly #readsManual: (file: string) => boolean;
  readonly #lines: Set<string>;

  constructor(parent: string, { code, manual }: TreeHashes, readsManual: (file: string) => boolean) {
    this.directory = `${parent}/${code}`;
    this.#manual = manual;
    this.#readsManual = readsManual;
    mkdirSync(this.directory, { recursive: true });
    this.#lines = new Set(existsSync(this.#path) ? readFileSync(this.#path, "utf8").split("\n") : []);
  }

  has(job: Job): boolean {
    return this.#linesOf(job).every((line) => this.#lines.has(line));
  }

  add(job: Job): void {
    const lines = this.#linesOf(job);
    for (const line of lines) this.#lines.add(line);
    // The first line break ends a line that an interrupted run left incomplete.
    appendFileSync(this.#path, `\n${lines.join("\n")}`);
  }

  get #path(): string {
    return `${this.directory}/passed`;
  }

  /** Each file has its own line, because the next run may group the remaining files differently. */
  #linesOf({ files, environment }: Job): string[] {
    return files.map((file) =>
      JSON.stringify({ file, environment, manual: this.#readsManual(file) ? this.#manual : undefined })
    );
  }
}
