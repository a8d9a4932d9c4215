import { TRUSTED_CALLER } from "../../base/caller.ts";
import { callText } from "../../sql_text/call_statement.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { LimitedEvents } from "../../base/monitoring/limited_events.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import { AS_ROWS, isNothingSet, toRows } from "../../base/settings.ts";
import { ACTIVE_CRON, CRON_SPAN } from "../../sql/procedures/built_in/cron_timers.ts";
import { dueTimeOf } from "../../sql/procedures/built_in/former_due_time.ts";
import { nextRunTime, TIMER_TABLE, type TimerRow } from "../../sql/procedures/built_in/timers.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { ReadPath } from "../reads/read_path.ts";
import type { WritePath } from "../writes/write_path.ts";

export interface DueTimersDeps {
  readonly clock: Clock;
  readonly events: EventSink;
  readonly reads: Pick<ReadPath, "query">;
  readonly writes: Pick<WritePath, "write">;
  readonly store: Pick<PageStore, "findAtTip">;
}

const SELECT = `SELECT module, procedure, every_ms, moment, due_ms, error FROM ${TIMER_TABLE.name}`;
const SELECT_CRON = `SELECT module, procedure, ${CRON_SPAN}, moment, due_ms, error,
  cron, time_zone, scheduled_ms, ran_ms FROM ${ACTIVE_CRON}`;
type Common = [string, string, Milliseconds, moment: number, dueMs: Milliseconds, error: string | null];
type Selected = Common | [
  ...Common,
  cron: string,
  zone: string,
  scheduledMs: Milliseconds,
  ranMs: Milliseconds | null,
];
type Timer = Omit<TimerRow, "ran_ms">;

interface ReadTimers {
  readonly timers: readonly Timer[];
  readonly index: LogIndex;
}

const NO_TIMERS: ReadTimers = { timers: [], index: 0 };

/** The result of checking a database's timers. */
interface TimerCheck {
  /** The log index at which the timers were read. */
  readonly index: LogIndex;
  /** Whether a timer has run since that index. */
  readonly hasRun: boolean;
  /** The next timer that is due, or undefined if the database has none. */
  readonly next: (Schedule & { readonly waitMs: Milliseconds }) | undefined;
}

/** A timer's next wall-clock due time and its interval. For a cron timer, see `CRON_SPAN`. */
export type Schedule = Pick<TimerRow, "due_ms" | "every_ms">;

/** A timer that runs at least this late is reported in the server log. */
const LATE_MS = 10_000;

/** Runs a database's due timers. */
export class DueTimers {
  readonly #deps: DueTimersDeps;
  readonly #events: EventSink;
  /** The total number of timer runs and the number of failed runs since this node started. */
  count = 0;
  failedCount = 0;

  constructor(deps: DueTimersDeps) {
    this.#deps = deps;
    this.#events = new LimitedEvents(deps, "timer_events_left_out");
  }

  /**
   * Runs the due timers sequentially, since a database has only one writer.
   * @throws NodeError if a timer could not run for a reason unrelated to its procedure
   */
  async run(database: string, hasCron: boolean): Promise<TimerCheck> {
    const { clock } = this.#deps;
    const crons = hasCron ? await this.#timersOf(database, SELECT_CRON) : NO_TIMERS;
    const intervals = await this.#timersOf(database, SELECT);
    const { index } = hasCron ? crons : intervals;
    let hasRun = false;
    let next: Schedule | undefined;
    let nextMs = Infinity;
    for (const timer of [...intervals.timers, ...crons.timers]) {
      let schedule: Schedule = timer;
      if (waitOf(schedule, clock.wallMs()) === 0) {
        await this.#runOne(database, timer);
        hasRun = true;
        // The executor computes a cron timer's next time. Leave the timer due, so that it is read again.
        if (!crons.timers.includes(timer)) {
          schedule = { ...timer, due_ms: nextRunTime(timer, clock.wallMs()) };
        }
      }
      const atMs = clock.nowMs() + waitOf(schedule, clock.wallMs());
      if (atMs < nextMs) [next, nextMs] = [schedule, atMs];
    }
    return { index, hasRun, next: next && { ...next, waitMs: Math.max(0, nextMs - clock.nowMs()) } };
  }

  /**
   * Reads the database's timers. A stale read cannot make a timer run twice, because each scheduled run can
   * be claimed only once.
   */
  async #timersOf(
    database: string,
    sql: string,
  ): Promise<ReadTimers> {
    const request = { database, sql, parameters: [], level: "stale", ...AS_ROWS } as const;
    try {
      const { fields, index } = await this.#deps.reads.query({
        ...request,
        timeoutMs: LIMITS.requestMsDefault,
      });
      return { timers: toRows<Selected>(fields.bytes).map(toTimer), index };
    } catch (error) {
      if (isNothingSet(error)) return NO_TIMERS;
      throw error;
    }
  }

  async #runOne(database: string, timer: Timer): Promise<void> {
    const { module, procedure, error: failedBefore } = timer;
    const about = { database, timer: `${module}.${procedure}` };
    const lateMs = Math.round(this.#deps.clock.wallMs() - timer.due_ms);
    if (lateMs >= LATE_MS) this.#events.event("timer_late", { ...about, lateMs });
    const failure = await this.#runProcedure(database, timer);
    if (failure !== undefined) {
      // Record the failed run as done. A retry would fail again and delay the other timers.
      await this.#claimRun(database, timer, failure);
      this.failedCount++;
      if (failedBefore === null) this.#events.event("timer_failed", { ...about, error: failure });
    }
    this.count++;
  }

  /**
   * Runs the procedure.
   * @returns its error message, or undefined if it succeeded
   */
  async #runProcedure(database: string, timer: Timer, isRetry = false): Promise<string | undefined> {
    try {
      await this.#claimRun(database, timer, undefined);
      return undefined;
    } catch (error) {
      if (!(error instanceof NodeError) || error.retry !== "never" || isClaimedOrRemoved(error)) throw error;
      // Retry once, because the executor may have been lost for an unrelated reason.
      if (error.code !== "engine_failed" || isRetry) return error.message;
      return await this.#runProcedure(database, timer, true);
    }
  }

  /**
   * Claims the scheduled run and calls the procedure, in one transaction.
   * @param error if set, this failure is recorded instead of running the procedure
   */
  async #claimRun(database: string, timer: Timer, error: string | undefined): Promise<void> {
    const { module, procedure, moment } = timer;
    // A rollback may have given the name to a paused database since its timers were read.
    if ((this.#deps.store.findAtTip(database)?.tipState ?? "live") !== "live") {
      throw new NodeError("timeout", `Cannot run the timers of ${database}: it is paused`);
    }
    const claim = JSON.stringify({ module, procedure, moment, error });
    const fire = { sql: callText("timers", "fire"), parameters: [claim] };
    const call = { sql: callText(module, procedure), parameters: ["null"] };
    const timeoutMs = LIMITS.requestMsDefault;
    const statements = error === undefined ? [fire, call] : [fire];
    const deadlineMs = this.#deps.clock.nowMs() + timeoutMs;
    await this.#deps.writes.write(
      { database, kind: "batch", statements, caller: TRUSTED_CALLER, timeoutMs, ...AS_ROWS },
      deadlineMs,
      false,
    );
  }
}

function toTimer(row: Selected): Timer {
  const [module, procedure, every_ms, moment, due_ms, error] = row;
  const timer = { module, procedure, every_ms, moment, due_ms, error };
  if (row.length === 6) return timer;
  const [cron, time_zone, scheduled_ms, ran_ms] = [row[6], row[7], row[8], row[9]];
  return { ...timer, due_ms: dueTimeOf({ cron, time_zone, due_ms, scheduled_ms, ran_ms }) };
}

/** Whether the run was already claimed or the timer was removed. */
function isClaimedOrRemoved({ code, details }: NodeError): boolean {
  return code === "not_found" && details.statement_index === 0;
}

/**
 * Returns the time until the timer is due. A due time more than two intervals ahead is implausible, so the
 * timer runs immediately. Such a time can come from another leader's clock or from before a clock reset.
 */
export function waitOf({ due_ms, every_ms }: Schedule, wallMs: Milliseconds): Milliseconds {
  const waitMs = due_ms - wallMs;
  return waitMs > 2 * every_ms ? 0 : Math.min(Math.max(0, waitMs), every_ms);
}
