import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Database, View } from "../../pages/database.ts";

/** Maximum time that a dropped database's files and log entries are kept for archiving. */
const HOLD_MS_MAX = 30_000;

interface Held {
  readonly name: string;
  readonly view: View;
  readonly untilMs: Milliseconds;
}

/**
 * Keeps a dropped or replaced database readable until its last changes are archived. A database's final state
 * is the one that users most often want to restore.
 */
export class LastStates {
  readonly #clock: Clock;
  /** Ordered oldest first. */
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

  /**
   * Archives the retained states of dropped or replaced databases with this name, oldest first.
   * @param write archives one state; its `find` argument returns undefined after that state has been released
   */
  async write(name: string, write: (find: () => Database | undefined) => Promise<void>): Promise<void> {
    for (const held of this.#held) {
      if (held.name !== name) continue;
      await write(() => this.#isKept(held) ? held.view.database : undefined);
      this.#release(held);
    }
  }

  /** Releases the states that have been held too long. Pass `Infinity` to release all. */
  tick(nowMs: Milliseconds): void {
    for (const held of this.#held) {
      if (held.untilMs > nowMs) return;
      this.#release(held);
    }
  }

  #isKept(held: Held): boolean {
    try {
      held.view.requireRetained();
      return this.#held.has(held);
    } catch {
      return false;
    }
  }

  #release(held: Held): void {
    if (this.#held.delete(held)) held.view.close();
  }
}
