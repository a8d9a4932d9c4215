import type { Milliseconds } from "../ids.ts";
import type { Clock } from "../ports.ts";

/** A rejection takes up to 0.1 ms of the main thread, so this rate leaves nine tenths for admitted work. */
const PER_MS = 1;
/** This many rejections in a row are sent immediately. */
const BURST = 128;
/** Each held rejection keeps its request in memory. This is one for every connection of a port. */
const HELD_MAX = 4_096;
const STEP_MS = 10;

interface Held {
  readonly untilMs: Milliseconds;
  readonly release: () => void;
}

/**
 * Limits the rate of rejections. A rejected client may send its next request immediately, so answering a flood as fast
 * as possible would leave no time for admitted requests. A client that waits for its rejection costs nothing.
 */
export class RejectionPacer {
  readonly #clock: Pick<Clock, "nowMs" | "after">;
  /** Oldest first. */
  #held: Held[] = [];
  #credit = BURST;
  #creditedMs: Milliseconds = -Infinity;

  constructor(clock: Pick<Clock, "nowMs" | "after">) {
    this.#clock = clock;
  }

  /** Returns a promise if the rejection must wait for its turn, which takes at most `waitMsMax`. */
  wait(waitMsMax: Milliseconds): Promise<void> | undefined {
    const nowMs = this.#earn();
    if (this.#held.length === 0 && this.#credit >= 1) return void this.#credit--;
    if (this.#held.length >= HELD_MAX) return undefined;
    if (this.#held.length === 0) this.#clock.after(STEP_MS, () => this.#step());
    return new Promise((release) => this.#held.push({ untilMs: nowMs + waitMsMax - STEP_MS, release }));
  }

  #step(): void {
    const nowMs = this.#earn();
    const isDue = ({ untilMs }: Held): boolean => untilMs <= nowMs;
    // The rejections that cannot wait any longer use the credit first.
    this.#credit -= this.#held.reduce((count, held) => count + Number(isDue(held)), 0);
    this.#held = this.#held.filter((held) => {
      if (!isDue(held) && this.#credit < 1) return true;
      if (!isDue(held)) this.#credit--;
      held.release();
      return false;
    });
    this.#credit = Math.max(0, this.#credit);
    if (this.#held.length > 0) this.#clock.after(STEP_MS, () => this.#step());
  }

  #earn(): Milliseconds {
    const nowMs = this.#clock.nowMs();
    this.#credit = Math.min(BURST, this.#credit + (nowMs - this.#creditedMs) * PER_MS);
    this.#creditedMs = nowMs;
    return nowMs;
  }
}
