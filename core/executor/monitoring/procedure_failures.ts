import { BUILT_IN_PERMISSIONS } from "../../sql_text/call_statement.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LimitedEvents } from "../../base/monitoring/limited_events.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { identityOf, type Tally } from "../../sql/statistics/tally.ts";

/** The same error is logged once in this period, so that a frequent error does not use up the rate limit. */
const REPEAT_MS = 10_000;
/** Far more errors than the rate limit admits in that period. */
const REMEMBERED_MAX = 100;

/** Writes the unexpected errors of user procedures to the server log, without values. */
export class ProcedureFailures {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #events: EventSink;
  readonly #loggedMs = new RecentMap<string, Milliseconds>(REMEMBERED_MAX);

  constructor(deps: { readonly clock: Pick<Clock, "nowMs">; readonly events: EventSink }) {
    this.#clock = deps.clock;
    this.#events = new LimitedEvents(deps, "procedure_failures_left_out");
  }

  report(database: string, { key, error }: Tally): void {
    if (!error?.isUnexpected) return;
    const { kind, procedure } = identityOf(key);
    if (kind !== "procedure" || BUILT_IN_PERMISSIONS.has(procedure!.split(".")[0]!)) return;
    const { code, message } = error;
    const id = `${database} ${procedure} ${message}`;
    const nowMs = this.#clock.nowMs();
    if (nowMs - (this.#loggedMs.get(id) ?? -Infinity) < REPEAT_MS) return;
    this.#loggedMs.set(id, nowMs);
    this.#events.event("procedure_failed", { procedure, error: message, database, code });
  }
}
