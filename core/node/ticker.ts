import type { Milliseconds } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";

/** The interval between checks of waiting reads and writes. Their time limits are enforced with this precision. */
const TICK_MS: Milliseconds = 10;

/** The part of a group that has waiting requests. */
interface Waiting {
  /** The number of waiting requests. */
  readonly waitingCount: number;
  /** Fails requests that have timed out or that are waiting for a majority that is no longer reachable. */
  expireWaiting(): void;
}

/** Enforces time limits while requests are waiting. On an idle node it sets no timer. */
export class Ticker {
  readonly #clock: Clock;
  readonly #group: () => Waiting;
  #cancel: (() => void) | undefined;
  #stopped = false;

  /** @param group returns the group, which is created after its ticker */
  constructor(clock: Clock, group: () => Waiting) {
    this.#clock = clock;
    this.#group = group;
  }

  /** Schedules a check, because a request may have started waiting. */
  watch(): void {
    if (this.#cancel !== undefined || this.#stopped) return;
    this.#cancel = this.#clock.after(TICK_MS, () => {
      this.#cancel = undefined;
      this.#group().expireWaiting();
      this.tick();
    });
  }

  /** Called on every node tick, because an open transaction can start waiting without a call to `watch`. */
  tick(): void {
    if (this.#group().waitingCount > 0) this.watch();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
  }
}
