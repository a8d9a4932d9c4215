import { isWalraftError } from "../walraft_error.ts";
import type { Job, JobCalls } from "./job.ts";
import {
  type JobSource,
  JobTaker,
  nextPauseMs,
  TROUBLE_PAUSE_MS,
  type WorkerSettings,
} from "./job_source.ts";
import type { WaitForJobs } from "./job_wait.ts";

/** Supplies a worker with the jobs of one database. */
export function databaseSource<Data>(
  calls: JobCalls,
  wait: WaitForJobs,
  settings: WorkerSettings,
): JobSource<Data> {
  const { runtime, names, signal } = settings;
  const taker = new JobTaker<Data>(calls, settings);
  return {
    async take(count): Promise<Job<Data>[]> {
      let pauseMs = 0;
      while (!signal.aborted) {
        try {
          const jobs = await taker.take(count);
          if (jobs.length > 0) return jobs;
          await runtime.sleep(pauseMs, signal);
          const sinceMs = runtime.nowMs();
          await wait(names, signal);
          pauseMs = nextPauseMs(pauseMs, runtime.nowMs() - sinceMs);
        } catch (error) {
          if (!isWalraftError(error) || error.retry === "never") throw error;
          await runtime.sleep(TROUBLE_PAUSE_MS, signal);
        }
      }
      return [];
    },
    finish: (job) => taker.finish(job),
    release: (job) => taker.release(job),
    close: () => Promise.resolve(),
  };
}
