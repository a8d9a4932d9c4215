/** Loads the data for the Jobs panel. */
import type { ReadList } from "./built_in_reader.ts";

/** One result of `jobs.count`, which groups jobs by name. */
export interface JobCount {
  readonly name: string;
  readonly waiting: number;
  readonly running: number;
  readonly failed: number;
}

/** One result of `jobs.list`. */
export interface FailedJob {
  readonly id: number;
  readonly name: string;
  readonly attempt: number;
  readonly added_ms: number;
  readonly error: string | null;
}

export interface JobsShown {
  readonly counts: readonly JobCount[];
  readonly failedTotal: number;
  /** The first failed jobs, up to the requested limit. */
  readonly failed: readonly FailedJob[];
}

export async function readJobs(read: ReadList, failedMax: number): Promise<JobsShown> {
  const counts = await read<JobCount>("jobs.count");
  const failedTotal = counts.reduce((sum, { failed }) => sum + failed, 0);
  const failed = failedTotal === 0
    ? []
    : await read<FailedJob>("jobs.list", { state: "failed", count: failedMax });
  return { counts, failedTotal, failed };
}
