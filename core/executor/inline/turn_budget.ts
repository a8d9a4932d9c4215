import type { MaybePromise } from "../../base/async/maybe_promise.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock, EndOfTurn } from "../../base/ports.ts";

/** Maximum time that inline statements take in one turn of the event loop, apart from the last one to start. */
export const TURN_MS_MAX = 10;
/** The end of the turn is watched only after this much work, so that most turns need no callback. */
const WATCH_AFTER_MS = 2;
/** The requests that arrive during a delay can fill the turns of about this long afterward. */
export const BACKLOG_MS = 250;
/** At about 50 statements per turn, the last of this many waits for 0.2 seconds of inline work. */
export const WAITING_MAX = 1_024;

/** Limits the inline work in one turn, which would otherwise grow with the number of active databases. */
export class TurnBudget {
  readonly #clock: Clock;
  readonly #endOfTurn: EndOfTurn;
  readonly #onRenewed: () => void;
  #spentMs: Milliseconds = 0;
  #isWatching = false;
  #delayedUntilMs: Milliseconds = -Infinity;
  /** The work that waits for a later turn, by database. The databases alternate, in the map's order. */
  readonly #waiting = new Map<object, (() => void)[]>();
  #waitingCount = 0;

  /** @param onRenewed called after a turn that used up the budget */
  constructor(clock: Clock, endOfTurn: EndOfTurn, onRenewed: () => void) {
    this.#clock = clock;
    this.#endOfTurn = endOfTurn;
    this.#onRenewed = onRenewed;
  }

  get isSpent(): boolean {
    return this.#spentMs >= TURN_MS_MAX;
  }

  /** Whether there was a recent delay. A turn's length then shows no load that executors should share. */
  get isDelayed(): boolean {
    return this.#clock.nowMs() < this.#delayedUntilMs;
  }

  /** @param isDelay whether the time went into opening a session, or was wasted */
  spend(milliseconds: Milliseconds, isDelay = false): void {
    this.#spentMs += milliseconds;
    if (isDelay) this.#delayedUntilMs = this.#clock.nowMs() + BACKLOG_MS;
    if (this.#isWatching || this.#spentMs < WATCH_AFTER_MS) return;
    this.#isWatching = true;
    this.#endOfTurn(() => {
      const { isSpent } = this;
      this.#spentMs = 0;
      this.#isWatching = false;
      if (isSpent) this.#onRenewed();
    });
  }

  /** Whether the database's next work should wait for a later turn, and there is space for it. */
  shouldWait(database: object): boolean {
    return (this.isSpent || this.#waiting.has(database)) && this.#waitingCount < WAITING_MAX;
  }

  /** Runs the work in a later turn, after the database's earlier work. */
  later<T>(database: object, work: () => MaybePromise<T>): Promise<T> {
    if (this.#waitingCount++ === 0) this.#continueSoon();
    return new Promise((resolve) => {
      this.#waiting.getOrInsert(database, []).push(() => resolve(Promise.try(work)));
    });
  }

  /** Deno polls its sockets in only one of about 60 turns that `endOfTurn` has started, so this needs a timer. */
  #continueSoon(): void {
    this.#clock.after(0, () => this.#runWaiting());
  }

  #runWaiting(): void {
    // Other inline work has used this turn. The queue gets the next one, so that it cannot starve.
    if (this.isSpent) return this.#endOfTurn(() => this.#runWaiting());
    for (const [database, queue] of this.#waiting) {
      if (this.isSpent) return this.#continueSoon();
      this.#waiting.delete(database);
      if (queue.length > 1) this.#waiting.set(database, queue);
      this.#waitingCount--;
      queue.shift()!();
    }
  }
}
