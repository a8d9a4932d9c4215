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
}

export type JobCount = Exclude<keyof CallTotals, "calls" | "failedCalls" | "unexpectedErrors" | "callMs">;

/** Accumulates counters as they pass from sessions to their executor, and from there to the node. */
export class CallCounts {
  #totals: Partial<CallTotals> | undefined;

  add(name: keyof CallTotals, amount: number): void {
    const totals = this.#totals ??= {};
    totals[name] = (totals[name] ?? 0) + amount;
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
