import type { Milliseconds } from "../base/ids.ts";

interface Timer {
  readonly dueMs: Milliseconds;
  /** Orders timers that are due at the same time. */
  readonly number: number;
  readonly callback: () => void;
}

interface SharedTimersDeps {
  readonly nowMs: () => Milliseconds;
  /** Sets a runtime timer, which may fire slightly early. Returns a function that cancels it. */
  readonly wakeAfter: (delayMs: Milliseconds, callback: () => void) => () => void;
}

/** The runtime treats a longer delay as 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/**
 * Timers that share one runtime timer. Canceling a timer leaves the runtime timer set, so a series of timeouts
 * that are each canceled before the next one starts needs only one.
 */
export class SharedTimers {
  readonly #deps: SharedTimersDeps;
  /** Sorted by due time. */
  readonly #timers: Timer[] = [];
  #count = 0;
  #wakeup: { readonly dueMs: Milliseconds; readonly cancel: () => void } | undefined;

  constructor(deps: SharedTimersDeps) {
    this.#deps = deps;
  }

  /** Returns a function that cancels the timer. */
  after(delayMs: Milliseconds, callback: () => void): () => void {
    const timer: Timer = { dueMs: this.#deps.nowMs() + delayMs, number: this.#count++, callback };
    this.#timers.splice(this.#positionOf(timer), 0, timer);
    this.#schedule();
    return () => {
      const at = this.#positionOf(timer);
      if (this.#timers[at] === timer) this.#timers.splice(at, 1);
    };
  }

  /** Cancels the runtime timer unless a timer needs it. */
  release(): void {
    if (this.#timers.length > 0) return;
    this.#wakeup?.cancel();
    this.#wakeup = undefined;
  }

  #schedule(): void {
    const dueMs = this.#timers[0]?.dueMs;
    if (dueMs === undefined || (this.#wakeup !== undefined && this.#wakeup.dueMs <= dueMs)) return;
    const { nowMs, wakeAfter } = this.#deps;
    const delayMs = Math.min(Math.max(0, Math.ceil(dueMs - nowMs())), DELAY_MS_MAX);
    this.#wakeup?.cancel();
    this.#wakeup = { dueMs, cancel: wakeAfter(delayMs, () => this.#fire()) };
  }

  #fire(): void {
    this.#wakeup = undefined;
    const nowMs = this.#deps.nowMs();
    try {
      while ((this.#timers[0]?.dueMs ?? Infinity) <= nowMs) this.#timers.shift()!.callback();
    } finally {
      this.#schedule();
    }
  }

  /** Returns the number of timers that fire before this one. */
  #positionOf({ dueMs, number }: Timer): number {
    let low = 0;
    for (let high = this.#timers.length; low < high;) {
      const middle = (low + high) >>> 1;
      const other = this.#timers[middle]!;
      if (other.dueMs < dueMs || (other.dueMs === dueMs && other.number < number)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
