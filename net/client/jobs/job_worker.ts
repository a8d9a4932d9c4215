import type { Runtime } from "../calls/runtime.ts";
import { knownOptions } from "../values/option_checks.ts";
import { isWalraftError } from "../walraft_error.ts";
import type { Job } from "./job.ts";
import { ignoreFailure, type JobSource, type WorkerSettings } from "./job_source.ts";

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
const NOT_ENDED = "The loop body ended without job.done()";

/**
 * Takes jobs from a queue. Iterate to process them one at a time, as in `for await (const job of
 * db.jobs("mail.*"))`, or call `each` to process several concurrently.
 */
export class JobWorker<Data = unknown> implements AsyncIterable<Job<Data>> {
  readonly #openSource: () => JobSource<Data>;
  readonly #signal: AbortSignal;
  readonly #options: JobWorkerOptions;

  /** Do not call this directly. Use `Database.jobs` or `Client.jobs`. */
  constructor(
    sourceOf: (settings: WorkerSettings) => JobSource<Data>,
    runtime: Runtime,
    names: string | readonly string[],
    options: JobWorkerOptions,
    otherOptions: readonly string[] = [],
  ) {
    knownOptions("jobs", options, ["signal", "leaseMs", "concurrency", ...otherOptions]);
    const { leaseMs = LEASE_MS } = options;
    const signal = this.#signal = options.signal ?? new AbortController().signal;
    this.#options = options;
    this.#openSource = () => sourceOf({ runtime, names, leaseMs, signal });
  }

  /**
   * Yields jobs one at a time. With `Client.jobs`, a job is completed when the loop continues to the next one.
   * With `Database.jobs`, the body must call `done()`. Any job that is still not ended then counts as failed,
   * as it does after a `break`, a `return` or an exception, which an iterator cannot tell apart.
   * @throws Error if a loop over `Database.jobs` continues without ever having ended a job
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Job<Data>, void, undefined> {
    const source = this.#openSource();
    let hasEndedAny = false;
    try {
      for (;;) {
        const [job] = await source.take(1);
        if (job === undefined) return;
        try {
          yield job;
          // A body that caught the failure of `done(work)` or `fail()` has not done the job.
          if (job.wasEndCalled) hasEndedAny = true;
          else if (source.complete !== undefined) await source.complete(job);
          else if (!hasEndedAny && !job.signal.aborted && !this.#signal.aborted) {
            // The worker may learn only from this call that its lease was lost.
            const isLost = await job.fail(NOT_ENDED).then(
              () => false,
              (error) => isWalraftError(error, "not_found"),
            );
            if (!isLost) throw neverEnded(job);
          }
        } finally {
          if (!job.isEnded) await ignoreFailure(job.fail(NOT_ENDED));
          source.release(job);
        }
      }
    } finally {
      await source.close();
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
    knownOptions("each", options, [...new Set(["concurrency", ...shared.map(([name]) => name)])]);
    const concurrency = options.concurrency ?? this.#options.concurrency ?? 1;
    const source = this.#openSource();
    const running = new Set<Promise<void>>();
    try {
      for (;;) {
        const jobs = await source.take(concurrency - running.size);
        if (jobs.length === 0) return;
        for (const job of jobs) {
          const run = this.#runAll(job, work, source).then(() => void running.delete(run));
          running.add(run);
        }
        if (running.size >= concurrency) await Promise.race(running);
      }
    } finally {
      await Promise.all([source.close(), ...running]);
    }
  }

  /**
   * Runs jobs one after another, starting with `first`. The request that completes a job may also take the next
   * one.
   */
  async #runAll(first: Job<Data>, work: (job: Job<Data>) => unknown, source: JobSource<Data>): Promise<void> {
    for (let job: Job<Data> | undefined = first; job !== undefined;) {
      const next: Job<Data> | undefined = await this.#run(job, work, source);
      source.release(job);
      job = next;
    }
  }

  /** @returns the next job, if there is one */
  async #run(
    job: Job<Data>,
    work: (job: Job<Data>) => unknown,
    source: JobSource<Data>,
  ): Promise<Job<Data> | undefined> {
    try {
      await work(job);
      if (job.isEnded) return undefined;
      if (this.#signal.aborted) return void await job.done();
      return await source.finish(job);
    } catch (error) {
      if (!job.isEnded) await ignoreFailure(this.#signal.aborted ? job.retry() : job.fail(error));
    }
  }
}

/** Such a loop would otherwise repeat the work of every job until its attempts ran out. */
function neverEnded({ id, name }: Job<unknown>): Error {
  return new Error(
    `The loop over db.jobs() continued without ending job ${id} (${name}), so the job will run again; ` +
      "call job.done() or job.fail() in the loop's body, or use each()",
  );
}
