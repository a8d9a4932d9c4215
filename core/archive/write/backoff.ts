import type { Milliseconds } from "../../base/ids.ts";

/** Pause after a failure; it doubles each time. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 30_000;

/** When something that has failed is tried again. */
export class Backoff {
  /** Failures in a row. */
  count = 0;
  /** Of the last one. */
  problem: string | undefined;
  #untilMs = -Infinity;

  isOver(nowMs: Milliseconds): boolean {
    return nowMs >= this.#untilMs;
  }

  failed(nowMs: Milliseconds, error: unknown, pauseMsMax: Milliseconds = PAUSE_MS_MAX): void {
    this.problem = error instanceof Error ? error.message : String(error);
    this.#untilMs = nowMs + Math.min(PAUSE_MS_MIN * 2 ** this.count, pauseMsMax);
    this.count++;
  }

  succeeded(): void {
    this.count = 0;
    this.problem = undefined;
  }
}
