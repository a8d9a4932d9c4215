import type { Milliseconds } from "../ids.ts";
import type { Clock, EventSink } from "../ports.ts";
import type { EventName } from "./log_events.ts";

interface LimitedEventsDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly events: EventSink;
}

/** At most 10 events are logged per 10 s, because a single cause can trigger thousands. */
const EVENTS_MAX = 10;
const PERIOD_MS = 10_000;

/** Rate-limits frequent events in the server log, and reports how many were suppressed. */
export class LimitedEvents implements EventSink {
  readonly #deps: LimitedEventsDeps;
  readonly #leftOut: EventName;
  #periodBeganMs: Milliseconds = -Infinity;
  #count = 0;

  /** @param leftOut name of the event that reports the number of suppressed events */
  constructor(deps: LimitedEventsDeps, leftOut: EventName) {
    this.#deps = deps;
    this.#leftOut = leftOut;
  }

  event(name: EventName, facts: Record<string, unknown>): void {
    const { clock, events } = this.#deps;
    const nowMs = clock.nowMs();
    if (nowMs - this.#periodBeganMs >= PERIOD_MS) {
      const leftOut = this.#count - EVENTS_MAX;
      if (leftOut > 0) events.event(this.#leftOut, { count: leftOut });
      this.#periodBeganMs = nowMs;
      this.#count = 0;
    }
    if (++this.#count <= EVENTS_MAX) events.event(name, facts);
  }
}
