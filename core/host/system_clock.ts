import type { Milliseconds } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";
import { TimerDelays } from "../base/timer_delays.ts";

/** The real clock. It also records how late its timers fire. */
export class SystemClock implements Clock {
  readonly delays = new TimerDelays();

  nowMs(): Milliseconds {
    return performance.now();
  }

  wallMs(): Milliseconds {
    return Date.now();
  }

  after(delayMs: Milliseconds, callback: () => void): () => void {
    const dueMs = performance.now() + delayMs;
    const timer = setTimeout(() => {
      this.delays.record(Math.max(0, performance.now() - dueMs));
      callback();
    }, delayMs);
    return () => clearTimeout(timer);
  }
}
