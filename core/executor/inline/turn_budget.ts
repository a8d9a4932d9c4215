import type { Milliseconds } from "../../base/ids.ts";
import type { EndOfTurn } from "../../base/ports.ts";

/** Maximum time that inline statements take in one turn of the event loop, apart from the last one to start. */
export const TURN_MS_MAX = 10;
/** The end of the turn is watched only after this much work, so that most turns need no callback. */
const WATCH_AFTER_MS = 2;

/** Limits the inline work in one turn, which would otherwise grow with the number of active databases. */
export class TurnBudget {
  readonly #endOfTurn: EndOfTurn;
  readonly #onRenewed: () => void;
  #spentMs: Milliseconds = 0;
  #isWatching = false;

  /** @param onRenewed called after a turn that used up the budget */
  constructor(endOfTurn: EndOfTurn, onRenewed: () => void) {
    this.#endOfTurn = endOfTurn;
    this.#onRenewed = onRenewed;
  }

  get isSpent(): boolean {
    return this.#spentMs >= TURN_MS_MAX;
  }

  spend(milliseconds: Milliseconds): void {
    this.#spentMs += milliseconds;
    if (this.#isWatching || this.#spentMs < WATCH_AFTER_MS) return;
    this.#isWatching = true;
    this.#endOfTurn(() => {
      const { isSpent } = this;
      this.#spentMs = 0;
      this.#isWatching = false;
      if (isSpent) this.#onRenewed();
    });
  }
}
