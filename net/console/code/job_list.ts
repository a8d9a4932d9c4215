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

interface WaitingJob extends FailedJob {
  readonly due_ms: number;
}

/** No index finds the waiting jobs that have an error, so each poll reads only this many waiting jobs. */
export const WAITING_READ_MAX = 500;

export interface JobsShown {
  readonly waitingTotal: number;
  /** The waiting jobs whose last attempt failed. */
  readonly retrying: readonly WaitingJob[];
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
  const waitingTotal = counts.reduce((sum, { waiting }) => sum + waiting, 0);
  const waiting = waitingTotal === 0
    ? []
    : await read<WaitingJob>("jobs.list", { state: "waiting", count: WAITING_READ_MAX });
  const retrying = waiting.filter(({ attempt, error }) => attempt > 0 && error !== null);
  return { counts, failedTotal, failed, waitingTotal, retrying };
}
