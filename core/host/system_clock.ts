import type { Milliseconds } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";
import { TimerDelays } from "../base/monitoring/timer_delays.ts";
import { SharedTimers } from "./shared_timers.ts";

/** A timer of at least this length is usually a timeout that gets canceled, so it gets no runtime timer of its own. */
const LONG_MS = 2_000;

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
  readonly #longTimers = new SharedTimers({ nowMs: () => performance.now(), wakeAfter: runtimeTimer });
  /** The number of timers of any length that have neither fired nor been canceled. */
  #pendingCount = 0;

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
    let isPending = true;
    const end = (): void => {
      if (!isPending) return;
      isPending = false;
      // A running node always has a tick pending. Once it stops, no runtime timer may keep the process alive.
      if (--this.#pendingCount === 0) this.#longTimers.release();
    };
    const onDue = (): void => {
      const nowMs = performance.now();
      this.delays.record(Math.max(0, nowMs - dueMs));
      try {
        callback();
        for (const other of this.#slackTimers) if (other.earliestMs < nowMs) fire(other);
      } finally {
        end();
      }
    };
    const cancel = delayMs >= LONG_MS ? this.#longTimers.after(delayMs, onDue) : runtimeTimer(delayMs, onDue);
    this.#pendingCount++;
    return () => {
      cancel();
      end();
    };
  }
}

function runtimeTimer(delayMs: Milliseconds, callback: () => void): () => void {
  const timer = setTimeout(callback, delayMs);
  return () => clearTimeout(timer);
}

function fire({ cancel, callback }: SlackTimer): void {
  cancel();
  callback();
}
