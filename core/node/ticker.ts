import type { Milliseconds } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";

/** Waiting reads and writes are looked at this often: the grain of their time limits. */
const TICK_MS: Milliseconds = 10;

/** A group, as far as somebody waits for it. */
export interface Waiting {
  /** How many still wait. */
  readonly waitingCount: number;
  /** Gives up what has waited past its time limit, or waits for a majority that is lost. */
  sweep(): void;
}

/** Looks after time limits while something waits; an idle node wakes nobody. */
export class Ticker {
  readonly #clock: Clock;
  readonly #groups: ReadonlyMap<unknown, Waiting>;
  #cancel: (() => void) | undefined;
  #stopped = false;

  /** @param groups those that there are whenever it looks */
  constructor(clock: Clock, groups: ReadonlyMap<unknown, Waiting>) {
    this.#clock = clock;
    this.#groups = groups;
  }

  /** Something may wait from now on. */
  watch(): void {
    if (this.#cancel !== undefined || this.#stopped) return;
    this.#cancel = this.#clock.after(TICK_MS, () => {
      this.#cancel = undefined;
      for (const group of this.#groups.values()) group.sweep();
      this.tick();
    });
  }

  /** Called with every tick: an open transaction may have begun to wait without a word. */
  tick(): void {
    for (const { waitingCount } of this.#groups.values()) if (waitingCount > 0) this.watch();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
  }
}
