import type { Milliseconds } from "../../base/ids.ts";
import { LimitedEvents } from "../../base/monitoring/limited_events.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import { textWithoutValues } from "../../sql/text_without_values.ts";
import type { ActiveStatement } from "./active_statement.ts";

interface SlowStatementsDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly events: EventSink;
  /** Statements that take at least this long are logged. If 0 or omitted, slow statements are not logged. */
  readonly slowMs?: Milliseconds;
}

/** Writes slow statements to the server log, because one slow statement can delay thousands of others. */
export class SlowStatements {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #leastMs: Milliseconds;
  readonly #events: EventSink;

  constructor(deps: SlowStatementsDeps) {
    this.#clock = deps.clock;
    this.#events = new LimitedEvents(deps, "slow_statements_left_out");
    this.#leastMs = deps.slowMs || Infinity;
  }

  /** Whether a statement that arrived at `sinceMs` and ends at `nowMs` counts as slow. */
  isSlow(sinceMs: Milliseconds, nowMs: Milliseconds): boolean {
    return nowMs - sinceMs >= this.#leastMs;
  }

  /**
   * Logs a finished statement if it was slow.
   *
   * @param sinceMs when the statement arrived
   * @param startedMs when it started running
   */
  ended(
    kind: ActiveStatement["kind"],
    database: string,
    sql: string,
    sinceMs: Milliseconds,
    startedMs: Milliseconds,
  ): void {
    const nowMs = this.#clock.nowMs();
    if (!this.isSlow(sinceMs, nowMs)) return;
    this.#events.event("slow_statement", {
      database,
      kind,
      ms: Math.round(nowMs - sinceMs),
      waitedMs: Math.round(startedMs - sinceMs),
      sql: textWithoutValues(sql),
    });
  }
}
