/** What procedures have done, for the metrics of a node. */
export interface CallTotals {
  /** Of the procedures of users. */
  calls: number;
  failedCalls: number;
  callMs: number;
  addedJobs: number;
  takenJobs: number;
  /** From when a job was due until it was taken. */
  jobWaitMs: number;
  doneJobs: number;
  /** Attempts, by the word of the worker or by the end of its lease. */
  failedJobs: number;
  /** Jobs whose last attempt has failed. */
  givenUpJobs: number;
}

export type JobCount = Exclude<keyof CallTotals, "calls" | "failedCalls" | "callMs">;

/** Sums that go from sessions to their executor, and from there to the node. */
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

  /** What was added since the last call; undefined: nothing. */
  take(): Partial<CallTotals> | undefined {
    const totals = this.#totals;
    this.#totals = undefined;
    return totals;
  }
}
