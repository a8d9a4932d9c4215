import type { Runtime } from "../calls/runtime.ts";
import type { Job, JobCalls } from "./job.ts";

/**
 * The fraction of a lease's duration that elapses before the lease is renewed. The remaining time allows a
 * failed renewal to be retried.
 */
const EXTENDED_AFTER = 1 / 3;

/** Renews the leases on all of a worker's jobs with a single call. */
export class Leases {
  readonly #calls: JobCalls;
  readonly #runtime: Runtime;
  readonly #leaseMs: number;
  /** Maps each job to the time until which its lease is known to be valid. */
  readonly #jobs = new Map<Job, number>();
  #stopTimer: (() => void) | undefined;
  #isExtending = false;

  constructor(calls: JobCalls, runtime: Runtime, leaseMs: number) {
    this.#calls = calls;
    this.#runtime = runtime;
    this.#leaseMs = leaseMs;
  }

  /** @param sinceMs when the request that took the job was sent */
  add(job: Job, sinceMs: number): void {
    this.#jobs.set(job, sinceMs + this.#leaseMs);
    this.#schedule();
  }

  remove(job: Job): void {
    this.#jobs.delete(job);
    if (this.#jobs.size > 0) return;
    this.#stopTimer?.();
    this.#stopTimer = undefined;
  }

  #schedule(): void {
    if (this.#stopTimer !== undefined || this.#isExtending || this.#jobs.size === 0) return;
    this.#stopTimer = this.#runtime.startTimer(this.#leaseMs * EXTENDED_AFTER, async () => {
      this.#stopTimer = undefined;
      this.#isExtending = true;
      await this.#extend();
      this.#isExtending = false;
      this.#schedule();
    });
  }

  async #extend(): Promise<void> {
    const sinceMs = this.#runtime.nowMs();
    const jobs = [...this.#jobs.keys()].filter((job) => !job.isEnded);
    const lost = await this.#lostOf(jobs);
    for (const job of jobs) {
      if (!this.#jobs.has(job)) continue;
      if (lost === undefined ? this.#jobs.get(job)! <= this.#runtime.nowMs() : lost.has(job.id)) job.lose();
      else if (lost !== undefined) this.#jobs.set(job, sinceMs + this.#leaseMs);
    }
  }

  /** Renews the leases and returns the IDs of lost jobs, or undefined if the call failed. */
  async #lostOf(jobs: readonly Job[]): Promise<ReadonlySet<number> | undefined> {
    if (jobs.length === 0) return new Set();
    try {
      const input = { jobs: jobs.map(({ held }) => held), lease_ms: this.#leaseMs };
      const response = await this.#calls.call("jobs.extend", input, this.#leaseMs * EXTENDED_AFTER);
      return new Set((response as { lost: number[] }).lost);
    } catch {
      return undefined;
    }
  }
}
