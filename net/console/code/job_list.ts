/** Jobs as the page shows them. */
import type { ReadList } from "./built_in_reader.ts";

/** Jobs of one name, as `jobs.count` says it. */
export interface JobCount {
  readonly name: string;
  readonly waiting: number;
  readonly running: number;
  readonly failed: number;
}

/** As `jobs.list` says it. */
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
  /** The first ones of these. */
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
