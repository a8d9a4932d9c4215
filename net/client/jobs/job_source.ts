import type { Runtime } from "../calls/runtime.ts";
import { Job, type JobCalls, type TakenJob } from "./job.ts";
import { Leases } from "./leases.ts";

/** Supplies the jobs for one run of a worker. */
export interface JobSource<Data> {
  /** Waits for up to `count` jobs. Returns an empty array once the signal has aborted. */
  take(count: number): Promise<Job<Data>[]>;
  /** Completes a job. Returns the next job if the same request took one. */
  finish(job: Job<Data>): Promise<Job<Data> | undefined>;
  /** Completes a job whose loop body finished without ending it. Without this method, such a job fails. */
  complete?(job: Job<Data>): Promise<void>;
  /** Stops renewing the job's lease. */
  release(job: Job<Data>): void;
  /** Ends any requests in flight, and returns the jobs that the worker never received to their queues. */
  close(): Promise<void>;
}

export interface WorkerSettings {
  readonly runtime: Runtime;
  readonly names: string | readonly string[];
  readonly leaseMs: number;
  readonly signal: AbortSignal;
}

/** The server's limit on both the jobs in one take and the databases in one round. */
export const COUNT_MAX = 100;
/** The pause after a call failed despite its retries. */
export const TROUBLE_PAUSE_MS = 1_000;
/** The initial backoff after a worker finds that other workers took the available jobs first. */
const LOST_PAUSE_MS = 10;
const LOST_PAUSE_MS_MAX = 200;
/** The timeout for one `jobs.take` call. The worker keeps retrying while there is no leader. */
const TAKE_MS_MAX = 10_000;
/**
 * The timeout for the call that completes a job. The timeout is long, because the job runs again if that call
 * fails.
 */
const DONE_MS_MAX = 30_000;

/** Returns the pause before the next long poll, given the previous pause and the previous poll's duration. */
export function nextPauseMs(pauseMs: number, waitedMs: number): number {
  return waitedMs < LOST_PAUSE_MS_MAX ? Math.min(LOST_PAUSE_MS + 2 * pauseMs, LOST_PAUSE_MS_MAX) : 0;
}

/** Takes jobs from one database without waiting for new ones, and renews their leases. */
export class JobTaker<Data> {
  readonly #calls: JobCalls;
  readonly #settings: WorkerSettings;
  readonly #leases: Leases;

  constructor(calls: JobCalls, settings: WorkerSettings) {
    this.#calls = calls;
    this.#settings = settings;
    this.#leases = new Leases(calls, settings.runtime, settings.leaseMs);
  }

  async take(count: number): Promise<Job<Data>[]> {
    const sinceMs = this.#settings.runtime.nowMs();
    return await this.#accept(await this.#calls.take(this.#input(count), TAKE_MS_MAX), sinceMs);
  }

  /** Completes a job and takes the next one in the same request. */
  async finish(job: Job<Data>): Promise<Job<Data> | undefined> {
    const sinceMs = this.#settings.runtime.nowMs();
    const [next] = await this.#accept(await job.doneAndTake(this.#input(1), DONE_MS_MAX), sinceMs);
    return next;
  }

  release(job: Job<Data>): void {
    this.#leases.remove(job);
  }

  #input(count: number): object {
    return {
      names: this.#settings.names,
      count: Math.min(count, COUNT_MAX),
      lease_ms: this.#settings.leaseMs,
    };
  }

  /**
   * Starts renewing the leases of newly taken jobs. If the signal has aborted, this method returns the jobs
   * to the queue instead.
   */
  async #accept(taken: readonly TakenJob[], sinceMs: number): Promise<Job<Data>[]> {
    const jobs = taken.map((job) => new Job<Data>(job, this.#calls));
    if (this.#settings.signal.aborted) {
      await Promise.all(jobs.map((job) => ignoreFailure(job.retry())));
      return [];
    }
    for (const job of jobs) this.#leases.add(job, sinceMs);
    return jobs;
  }
}

/** Ignores a failed call, since the job becomes available again when its lease expires. */
export async function ignoreFailure(call: Promise<void>): Promise<void> {
  await call.catch(() => {});
}
