import type { Milliseconds } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";
import { TimerDelays } from "../base/monitoring/timer_delays.ts";

/** A timer that may fire together with any other timer from `earliestMs` on. */
interface SlackTimer {
  readonly earliestMs: Milliseconds;
  readonly callback: () => void;
  readonly cancel: () => void;
}

/** The real clock. It also records how late its timers fire. */
export class SystemClock implements Clock {
  readonly delays = new TimerDelays();
  /** Every timer that fires scans this set, so slack is meant for a few periodic timers, not for requests. */
  readonly #slackTimers = new Set<SlackTimer>();

  nowMs(): Milliseconds {
    return performance.now();
  }

  wallMs(): Milliseconds {
    return Date.now();
  }

  after(delayMs: Milliseconds, callback: () => void, slackMs: Milliseconds = 0): () => void {
    if (slackMs === 0) return this.#wakeAfter(delayMs, callback);
    const cancel = (): void => {
      this.#slackTimers.delete(timer);
      cancelWakeup();
    };
    const timer = { earliestMs: performance.now() + delayMs, callback, cancel };
    const cancelWakeup = this.#wakeAfter(delayMs + slackMs, () => fire(timer));
    this.#slackTimers.add(timer);
    return cancel;
  }

  #wakeAfter(delayMs: Milliseconds, callback: () => void): () => void {
    const dueMs = performance.now() + delayMs;
    const timer = setTimeout(() => {
      const nowMs = performance.now();
      this.delays.record(Math.max(0, nowMs - dueMs));
      callback();
      for (const other of this.#slackTimers) if (other.earliestMs < nowMs) fire(other);
    }, delayMs);
    return () => clearTimeout(timer);
  }
}

function fire({ cancel, callback }: SlackTimer): void {
  cancel();
  callback();
}
