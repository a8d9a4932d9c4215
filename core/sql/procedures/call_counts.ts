import type { Milliseconds } from "../../base/ids.ts";

/** Procedure and job counters for the node's metrics. */
export interface CallTotals {
  /** Counts calls to user procedures only. */
  calls: number;
  failedCalls: number;
  /** Counts failed calls that the application did not reject deliberately. */
  unexpectedErrors: number;
  callMs: number;
  addedJobs: number;
  takenJobs: number;
  /** The total time that jobs waited to be taken after they became due. */
  jobWaitMs: number;
  doneJobs: number;
  /** Counts failed attempts, whether the worker reported the failure or its lease expired. */
  failedJobs: number;
  /** Counts jobs whose final attempt failed. */
  givenUpJobs: number;
  /** How long the oldest job whose lease was renewed had been running. This is a maximum, not a sum. */
  jobRunMs: number;
}

export type JobCount = Exclude<keyof CallTotals, "calls" | "failedCalls" | "unexpectedErrors" | "callMs">;

/** Accumulates counters as they pass from sessions to their executor, and from there to the node. */
export class CallCounts {
  #totals: Partial<CallTotals> | undefined;

  add(name: keyof CallTotals, amount: number): void {
    const totals = this.#totals ??= {};
    const before = totals[name] ?? 0;
    totals[name] = name === "jobRunMs" ? Math.max(before, amount) : before + amount;
  }

  addAll(totals: Partial<CallTotals>): void {
    for (const [name, amount] of Object.entries(totals)) this.add(name as keyof CallTotals, amount);
  }

  get(name: keyof CallTotals): number {
    return this.#totals?.[name] ?? 0;
  }

  /** Returns and resets the counters, or returns undefined if nothing was added. */
  take(): Partial<CallTotals> | undefined {
    const totals = this.#totals;
    this.#totals = undefined;
    return totals;
  }
}

/** Workers renew the default lease three times in this period. */
const PERIOD_MS = 30_000;

/** Holds the largest `jobRunMs` of the current and the previous period. */
export class LongestRun {
  readonly #byPeriod = new Map<number, Milliseconds>();

  note(runMs: Milliseconds, nowMs: Milliseconds): void {
    const period = Math.floor(nowMs / PERIOD_MS);
    for (const each of this.#byPeriod.keys()) if (each < period - 1) this.#byPeriod.delete(each);
    this.#byPeriod.set(period, Math.max(runMs, this.#byPeriod.get(period) ?? 0));
  }

  at(nowMs: Milliseconds): Milliseconds {
    const period = Math.floor(nowMs / PERIOD_MS);
    return Math.max(this.#byPeriod.get(period) ?? 0, this.#byPeriod.get(period - 1) ?? 0);
  }
}
