import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Database, View } from "../../pages/database.ts";

/** So long the files and the log of a database that is gone wait for the archive. */
const HOLD_MS_MAX = 30_000;

interface Held {
  readonly name: string;
  readonly view: View;
  readonly untilMs: Milliseconds;
}

/** Databases that were dropped or replaced before their last changes were archived: that state is the one that people ask for. */
export class LastStates {
  readonly #clock: Clock;
  /** The oldest first. */
  readonly #held = new Set<Held>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  hold(database: Database): void {
    this.#held.add({
      name: database.name,
      view: database.openView(),
      untilMs: this.#clock.nowMs() + HOLD_MS_MAX,
    });
  }

  /** Has those of a name written, the oldest first. @param write gets undefined from `find` once the state is given up */
  async write(name: string, write: (find: () => Database | undefined) => Promise<void>): Promise<void> {
    for (const held of this.#held) {
      if (held.name !== name) continue;
      await write(() => this.#isKept(held) ? held.view.database : undefined);
      this.#release(held);
    }
  }

  /** Gives up what has waited for too long; with `Infinity`, all. */
  sweep(nowMs: Milliseconds): void {
    for (const held of this.#held) {
      if (held.untilMs > nowMs) return;
      this.#release(held);
    }
  }

  #isKept(held: Held): boolean {
    try {
      held.view.mustBeKept();
      return this.#held.has(held);
    } catch {
      return false;
    }
  }

  #release(held: Held): void {
    if (this.#held.delete(held)) held.view.close();
  }
}
