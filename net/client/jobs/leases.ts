import type { Runtime } from "../calls/runtime.ts";
import { isWalraftError } from "../walraft_error.ts";
import type { Job, JobCalls } from "./job.ts";

/**
 * The fraction of a lease's duration that elapses before the lease is renewed. The remaining time allows a
 * failed renewal to be retried.
 */
const EXTENDED_AFTER = 1 / 3;
/** The same for the pause after a failed renewal. It must end within the grace period that follows a long write. */
const RETRIED_AFTER = 1 / 30;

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

  #schedule(fraction = EXTENDED_AFTER): void {
    if (this.#stopTimer !== undefined || this.#isExtending || this.#jobs.size === 0) return;
    this.#stopTimer = this.#runtime.startTimer(this.#leaseMs * fraction, async () => {
      this.#stopTimer = undefined;
      this.#isExtending = true;
      const isDone = await this.#extend();
      this.#isExtending = false;
      this.#schedule(isDone ? EXTENDED_AFTER : RETRIED_AFTER);
    });
  }

  /** Returns whether the node responded with the state of the leases. */
  async #extend(): Promise<boolean> {
    const sinceMs = this.#runtime.nowMs();
    const jobs = [...this.#jobs.keys()].filter((job) => !job.isEnded);
    const result = await this.#lostOf(jobs);
    for (const job of jobs) {
      const validMs = this.#jobs.get(job);
      if (validMs === undefined) continue;
      if (typeof result === "object") {
        if (result.has(job.id)) job.lose();
        else this.#jobs.set(job, sinceMs + this.#leaseMs);
      } else if (result === "blocked" && validMs > sinceMs) {
        // The leader allows half a lease for the renewal once the database accepts writes again.
        this.#jobs.set(job, Math.max(validMs, this.#runtime.nowMs() + this.#leaseMs / 2));
      } else if (validMs <= this.#runtime.nowMs()) job.lose();
    }
    return typeof result === "object";
  }

  /** Renews the leases and returns the IDs of lost jobs. The call is `blocked` if it timed out at the leader. */
  async #lostOf(jobs: readonly Job[]): Promise<ReadonlySet<number> | "blocked" | "failed"> {
    if (jobs.length === 0) return new Set();
    try {
      const input = { jobs: jobs.map(({ held }) => held), lease_ms: this.#leaseMs };
      const response = await this.#calls.call("jobs.extend", input, this.#leaseMs * EXTENDED_AFTER);
      return new Set((response as { lost: number[] }).lost);
    } catch (error) {
      return isWalraftError(error, "timeout") && error.status !== undefined ? "blocked" : "failed";
    }
  }
}
