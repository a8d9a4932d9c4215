import type { Milliseconds } from "../../base/ids.ts";
import { messageOf } from "../../base/thrown.ts";

/** Delay after the first failure. It doubles after each further failure. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 30_000;

/** Exponential backoff for retries. */
export class Backoff {
  /** The number of consecutive failures. */
  count = 0;
  /** The message of the last failure. */
  problem: string | undefined;
  #untilMs = -Infinity;

  isOver(nowMs: Milliseconds): boolean {
    return nowMs >= this.#untilMs;
  }

  failed(nowMs: Milliseconds, error: unknown, pauseMsMax: Milliseconds = PAUSE_MS_MAX): void {
    this.problem = messageOf(error);
    this.#untilMs = nowMs + Math.min(PAUSE_MS_MIN * 2 ** this.count, pauseMsMax);
    this.count++;
  }

  succeeded(): void {
    this.count = 0;
    this.problem = undefined;
  }
}
