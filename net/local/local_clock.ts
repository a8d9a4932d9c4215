import type { Milliseconds } from "../../core/base/ids.ts";
import type { Clock } from "../../core/base/ports.ts";

/** One database's clock. Tests can advance its wall time, which does not affect timeouts. */
export class LocalClock implements Clock {
  readonly nowMs: Clock["nowMs"];
  readonly after: Clock["after"];
  readonly #system: Clock;
  #aheadMs = 0;
  #heldMs: Milliseconds | undefined;

  constructor(system: Clock) {
    this.#system = system;
    this.nowMs = system.nowMs.bind(system);
    this.after = system.after.bind(system);
  }

  wallMs(): Milliseconds {
    return this.#heldMs ?? this.#system.wallMs() + this.#aheadMs;
  }

  /** Stops the wall time, so that the machine's speed does not affect how often timers run. It never goes back. */
  holdAt(wallMs: Milliseconds): void {
    this.#heldMs = Math.max(wallMs, this.#heldMs ?? wallMs);
  }

  /** Lets the wall time continue from where it was held. */
  release(): void {
    this.#aheadMs = this.wallMs() - this.#system.wallMs();
    this.#heldMs = undefined;
  }
}
