import type { Milliseconds } from "../../../core/base/ids.ts";
import type { CancelSignal, Clock } from "../../../core/base/ports.ts";

/** A request that is waiting for an event. */
export interface LongPoll {
  /** Resolves when the wait ends, for any reason. */
  readonly ended: Promise<void>;
  /** Ends the wait. Later calls have no effect. */
  readonly end: () => void;
}

/** A set of long polls. Each waits until it times out, its signal aborts, it is ended, or the set stops. */
export class LongPolls {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #waiting = new Set<LongPoll>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#waiting.size;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /**
   * Starts a long poll. An abort or a stop that has already happened does not end it.
   *
   * @param onEnd called once, synchronously, when the wait ends
   */
  start(waitMs: Milliseconds, signal: CancelSignal | undefined, onEnd?: () => void): LongPoll {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const end = (): void => {
      if (!this.#waiting.delete(poll)) return;
      onEnd?.();
      cancelTimeout();
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const poll = { ended, end };
    const cancelTimeout = this.#clock.after(waitMs, end);
    this.#waiting.add(poll);
    signal?.addEventListener("abort", end);
    return poll;
  }

  endOldest(): void {
    this.#waiting.values().next().value?.end();
  }

  stop(): void {
    this.#isStopped = true;
    for (const { end } of this.#waiting) end();
  }
}
