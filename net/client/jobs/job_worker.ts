import type { Runtime } from "../calls/runtime.ts";
import { rejectUnknown } from "../values/option_checks.ts";
import { isWalraftError } from "../walraft_error.ts";
import { Job, type JobCalls, type TakenJob } from "./job.ts";
import type { WaitForJobs } from "./job_wait.ts";
import { Leases } from "./leases.ts";

export interface JobWorkerOptions {
  /** Ends the loop when the present job has ended; its `signal` does not fire. */
  readonly signal?: AbortSignal;
  /** Others get the job so long after this program has died. While it is alive it asks for more time. Default 30 s. */
  readonly leaseMs?: number;
  /** The default for `each`. A `for await` loop always takes one job at a time. */
  readonly concurrency?: number;
}

const LEASE_MS = 30_000;
/** A call that takes jobs. While nobody leads, the loop asks again and again. */
const TAKE_MS_MAX = 10_000;
/** The work of a job is lost when this does not succeed. */
const TIMEOUT_MS = 30_000;
const TROUBLE_PAUSE_MS = 1_000;
/** Others were faster: they may be so again. */
const LOST_PAUSE_MS = 10;
const LOST_PAUSE_MS_MAX = 200;

/** Takes jobs one after the other: `for await (const job of db.jobs("mail.*"))`. Or several at once, with `each`. */
export class JobWorker<Data = unknown> implements AsyncIterable<Job<Data>> {
  readonly #calls: JobCalls;
  readonly #runtime: Runtime;
  readonly #wait: WaitForJobs;
  readonly #names: string | readonly string[];
  readonly #leaseMs: number;
  readonly #signal: AbortSignal;
  readonly #options: JobWorkerOptions;

  /** Use `Database.jobs`. */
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

  /** A job that the body leaves without `done()`, by an error above all, counts as failed. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Job<Data>, void, undefined> {
    const leases = new Leases(this.#calls, this.#runtime, this.#leaseMs);
    for (;;) {
      const [job] = await this.#take(1, leases);
      if (job === undefined) return;
      try {
        yield job;
      } finally {
        if (!job.isEnded) await orLease(job.fail("The loop has left the job without job.done()"));
        leases.remove(job);
      }
    }
  }

  /**
   * Runs `work` for each job, `concurrency` at once, until the signal fires. A job is done when its `work` has resolved, and has
   * failed when that has thrown. After the signal, what throws is handed back instead.
   */
  async each(
    work: (job: Job<Data>) => unknown,
    options: { readonly concurrency?: number } = {},
  ): Promise<void> {
    // A program may pass the same object here and to `db.jobs`.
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

  /** The job, and each one that was taken when another was done. */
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
      if (!job.isEnded) await orLease(this.#signal.aborted ? job.retry() : job.fail(error));
    }
  }

  /** Waits for jobs. @returns none when the signal has fired */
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

  /** Hands back what has come after the signal. @returns what is to be done */
  async #accept(taken: readonly TakenJob[], sinceMs: number, leases: Leases): Promise<Job<Data>[]> {
    const jobs = taken.map((job) => new Job<Data>(job, this.#calls));
    if (this.#signal.aborted) {
      await Promise.all(jobs.map((job) => orLease(job.retry())));
      return [];
    }
    for (const job of jobs) leases.add(job, sinceMs);
    return jobs;
  }
}

/** When the cluster does not answer, the end of the lease gives the job to others. */
async function orLease(call: Promise<void>): Promise<void> {
  await call.catch(() => {});
}
