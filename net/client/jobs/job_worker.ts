import type { Runtime } from "../calls/runtime.ts";
import { rejectUnknown } from "../values/option_checks.ts";
import { isWalraftError } from "../walraft_error.ts";
import { Job, type JobCalls, type TakenJob } from "./job.ts";
import type { WaitForJobs } from "./job_wait.ts";
import { Leases } from "./leases.ts";

export interface JobWorkerOptions {
  /**
   * When this signal aborts, the worker stops after its current job ends. The job's own `signal` is not
   * aborted.
   */
  readonly signal?: AbortSignal;
  /**
   * The lease duration. If this worker dies, its jobs become available to other workers after this long.
   * Leases are renewed automatically. Default: 30,000 ms.
   */
  readonly leaseMs?: number;
  /** The default concurrency for `each`. A `for await` loop always takes one job at a time. */
  readonly concurrency?: number;
}

const LEASE_MS = 30_000;
/** The timeout for one `jobs.take` call. The worker keeps retrying while there is no leader. */
const TAKE_MS_MAX = 10_000;
/**
 * The timeout for the call that completes a job. The timeout is long, because the job runs again if that call
 * fails.
 */
const TIMEOUT_MS = 30_000;
const TROUBLE_PAUSE_MS = 1_000;
/** The initial backoff after a worker finds that other workers took the available jobs first. */
const LOST_PAUSE_MS = 10;
const LOST_PAUSE_MS_MAX = 200;

/**
 * Takes jobs from a queue. Iterate to process them one at a time, as in `for await (const job of
 * db.jobs("mail.*"))`, or call `each` to process several concurrently.
 */
export class JobWorker<Data = unknown> implements AsyncIterable<Job<Data>> {
  readonly #calls: JobCalls;
  readonly #runtime: Runtime;
  readonly #wait: WaitForJobs;
  readonly #names: string | readonly string[];
  readonly #leaseMs: number;
  readonly #signal: AbortSignal;
  readonly #options: JobWorkerOptions;

  /** Do not call this directly. Use `Database.jobs`. */
  constructor(
    calls: JobCalls,
    runtime: Runtime,
    wait: WaitForJobs,
    names: string | readonly string[],
    options: JobWorkerOptions,
  ) {
    rejectUnknown("jobs", options, ["signal", "leaseMs", "concurrency"]);
    const { signal, leaseMs = LEASE_MS } = options;
    this.#options = options;
    this.#calls = calls;
    this.#runtime = runtime;
    this.#wait = wait;
    this.#names = names;
    this.#leaseMs = leaseMs;
    this.#signal = signal ?? new AbortController().signal;
  }

  /**
   * Yields jobs one at a time. The loop body must end each job, usually with `done()`. If the body throws or
   * finishes without ending the job, the job counts as failed.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Job<Data>, void, undefined> {
    const leases = new Leases(this.#calls, this.#runtime, this.#leaseMs);
    for (;;) {
      const [job] = await this.#take(1, leases);
      if (job === undefined) return;
      try {
        yield job;
      } finally {
        if (!job.isEnded) await ignoreFailure(job.fail("The loop body ended without job.done()"));
        leases.remove(job);
      }
    }
  }

  /**
   * Runs `work` on up to `concurrency` jobs at a time until the signal aborts. If `work` resolves, the job is
   * marked as done. If `work` throws, the job is marked as failed, unless the signal has already aborted. In
   * that case, the job returns to the queue.
   */
  async each(
    work: (job: Job<Data>) => unknown,
    options: { readonly concurrency?: number } = {},
  ): Promise<void> {
    // Also accept the options that the worker was created with, because a program may pass the same object to
    // `db.jobs` and to `each`.
    const shared = Object.entries(this.#options).filter(([name, value]) =>
      Reflect.get(Object(options), name) === value
    );
    rejectUnknown("each", options, [...new Set(["concurrency", ...shared.map(([name]) => name)])]);
    const concurrency = options.concurrency ?? this.#options.concurrency ?? 1;
    const leases = new Leases(this.#calls, this.#runtime, this.#leaseMs);
    const running = new Set<Promise<void>>();
    try {
      for (;;) {
        const jobs = await this.#take(concurrency - running.size, leases);
        if (jobs.length === 0) return;
        for (const job of jobs) {
          const run = this.#runAll(job, work, leases).then(() => void running.delete(run));
          running.add(run);
        }
        if (running.size >= concurrency) await Promise.race(running);
      }
    } finally {
      await Promise.all(running);
    }
  }

  /**
   * Runs jobs one after another, starting with `first`. The request that completes a job also takes the next
   * one.
   */
  async #runAll(first: Job<Data>, work: (job: Job<Data>) => unknown, leases: Leases): Promise<void> {
    for (let job: Job<Data> | undefined = first; job !== undefined;) {
      const next: Job<Data> | undefined = await this.#run(job, work, leases);
      leases.remove(job);
      job = next;
    }
  }

  /** @returns the next job, if there is one */
  async #run(
    job: Job<Data>,
    work: (job: Job<Data>) => unknown,
    leases: Leases,
  ): Promise<Job<Data> | undefined> {
    try {
      await work(job);
      if (job.isEnded) return undefined;
      if (this.#signal.aborted) return void await job.done();
      const sinceMs = this.#runtime.nowMs();
      const [next] = await this.#accept(await job.doneAndTake(this.#input(1), TIMEOUT_MS), sinceMs, leases);
      return next;
    } catch (error) {
      if (!job.isEnded) await ignoreFailure(this.#signal.aborted ? job.retry() : job.fail(error));
    }
  }

  /** Waits for jobs. Returns an empty array once the signal has aborted. */
  async #take(count: number, leases: Leases): Promise<Job<Data>[]> {
    let pauseMs = 0;
    while (!this.#signal.aborted) {
      const sinceMs = this.#runtime.nowMs();
      try {
        const taken = await this.#calls.take(this.#input(count), TAKE_MS_MAX);
        const jobs = await this.#accept(taken, sinceMs, leases);
        if (jobs.length > 0) return jobs;
        await this.#runtime.sleep(pauseMs, this.#signal);
        const waitedSinceMs = this.#runtime.nowMs();
        await this.#wait(this.#names, this.#signal);
        const hasLost = this.#runtime.nowMs() - waitedSinceMs < LOST_PAUSE_MS_MAX;
        pauseMs = hasLost ? Math.min(LOST_PAUSE_MS + 2 * pauseMs, LOST_PAUSE_MS_MAX) : 0;
      } catch (error) {
        if (!isWalraftError(error) || error.retry === "never") throw error;
        await this.#runtime.sleep(TROUBLE_PAUSE_MS, this.#signal);
      }
    }
    return [];
  }

  #input(count: number): object {
    return { names: this.#names, count, lease_ms: this.#leaseMs };
  }

  /**
   * Starts renewing the leases of newly taken jobs. If the signal has aborted, this method returns the jobs
   * to the queue instead.
   */
  async #accept(taken: readonly TakenJob[], sinceMs: number, leases: Leases): Promise<Job<Data>[]> {
    const jobs = taken.map((job) => new Job<Data>(job, this.#calls));
    if (this.#signal.aborted) {
      await Promise.all(jobs.map((job) => ignoreFailure(job.retry())));
      return [];
    }
    for (const job of jobs) leases.add(job, sinceMs);
    return jobs;
  }
}

/** Ignores a failed call, since the job becomes available again when its lease expires. */
async function ignoreFailure(call: Promise<void>): Promise<void> {
  await call.catch(() => {});
}
