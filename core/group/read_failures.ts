import type { Milliseconds } from "../base/ids.ts";

/** Reads can fail for a few seconds while a busy node starts or stops its executors. */
export const LASTING_MS = 10_000;

/** Tracks a background read that is retried, so that only a lasting failure is logged as an error. */
export class ReadFailures {
  #sinceMs: Milliseconds | undefined;

  /** Records a failure, and returns whether to log it. */
  onFailure(nowMs: Milliseconds): boolean {
    return nowMs - (this.#sinceMs ??= nowMs) >= LASTING_MS;
  }

  reset(): void {
    this.#sinceMs = undefined;
  }
}
