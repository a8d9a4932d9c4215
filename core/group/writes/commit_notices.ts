import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";

/**
 * How long to delay a message that only announces the commit index. New entries also carry the commit index,
 * and a sequential client sends its next write within this time.
 */
const WAIT_MS = 2;

/**
 * Sends the commit index to followers when there are no new entries to carry it. These notices are delayed,
 * because each costs an event loop turn on both the leader and the follower.
 */
export class CommitNotices {
  readonly #clock: Clock;
  readonly #report: () => void;
  /** When the pending notice became due, or undefined if there is none. */
  #sinceMs: Milliseconds | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(clock: Clock, report: () => void) {
    this.#clock = clock;
    this.#report = report;
  }

  /** Call whenever a notice becomes necessary or unnecessary. */
  set(hasNotice: boolean): void {
    this.#sinceMs = hasNotice ? this.#clock.nowMs() : undefined;
    if (hasNotice && this.#cancelTimer === undefined) this.#wait(WAIT_MS);
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#sinceMs = undefined;
  }

  #wait(ms: Milliseconds): void {
    this.#cancelTimer = this.#clock.after(ms, () => {
      this.#cancelTimer = undefined;
      if (this.#sinceMs === undefined) return;
      const leftMs = this.#sinceMs + WAIT_MS - this.#clock.nowMs();
      if (leftMs > 0) this.#wait(leftMs);
      else this.#report();
    });
  }
}
