import { callText } from "../../base/call_statement.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { LimitedEvents } from "../../base/limited_events.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import { AS_ROWS, isNothingSet, toRows } from "../../base/settings.ts";
import { nextRunTime, TIMER_TABLE, type TimerRow } from "../../sql/procedures/built_in/timers.ts";
import type { ReadPath } from "../reads/read_path.ts";
import type { WritePath } from "../writes/write_path.ts";

export interface DueTimersDeps {
  readonly clock: Clock;
  readonly events: EventSink;
  readonly reads: Pick<ReadPath, "query">;
  readonly writes: Pick<WritePath, "write">;
}

const SELECT = `SELECT module, procedure, every_ms, moment, due_ms, error FROM ${TIMER_TABLE.name}`;
type Selected = [string, string, Milliseconds, moment: number, dueMs: Milliseconds, error: string | null];
type Timer = Omit<TimerRow, "ran_ms">;

/** What a look at the timers of a database has shown. */
export interface Look {
  /** They are those of this state. */
  readonly index: LogIndex;
  /** One has run since. */
  readonly hasRun: boolean;
  /** The next timer; undefined: there is none. */
  readonly next: (Beat & { readonly waitMs: Milliseconds }) | undefined;
}

/** When a timer is due, on the wall clock, and how often. */
export type Beat = Pick<TimerRow, "due_ms" | "every_ms">;

/** A timer that is as late is in the log of the node. */
const LATE_MS = 10_000;

/** Runs the timers of a database that are due. */
export class DueTimers {
  readonly #deps: DueTimersDeps;
  readonly #events: EventSink;
  /** Moments taken since the start of this node, and those whose procedure has failed. */
  count = 0;
  failedCount = 0;

  constructor(deps: DueTimersDeps) {
    this.#deps = deps;
    this.#events = new LimitedEvents(deps, "timer_events_left_out");
  }

  /**
   * One after the other, since the database has one writer.
   *
   * @throws NodeError when one could not run, whatever its procedure is
   */
  async run(database: string): Promise<Look> {
    const { clock } = this.#deps;
    const { timers, index } = await this.#timersOf(database);
    let hasRun = false;
    let next: Beat | undefined;
    let nextMs = Infinity;
    for (const timer of timers) {
      let beat: Beat = timer;
      if (waitOf(beat, clock.wallMs()) === 0) {
        await this.#runOne(database, timer);
        hasRun = true;
        beat = { ...timer, due_ms: nextRunTime(timer, clock.wallMs()) };
      }
      const atMs = clock.nowMs() + waitOf(beat, clock.wallMs());
      if (atMs < nextMs) [next, nextMs] = [beat, atMs];
    }
    return { index, hasRun, next: next && { ...next, waitMs: Math.max(0, nextMs - clock.nowMs()) } };
  }

  /** What this node has published may be old: then the moment has gone when it is to be taken. */
  async #timersOf(
    database: string,
  ): Promise<{ readonly timers: readonly Timer[]; readonly index: LogIndex }> {
    const request = { database, sql: SELECT, parameters: [], level: "stale", ...AS_ROWS } as const;
    try {
      const { fields, index } = await this.#deps.reads.query({
        ...request,
        timeoutMs: LIMITS.requestMsDefault,
      });
      const timers = toRows<Selected>(fields.bytes)
        .map(([module, procedure, every_ms, moment, due_ms, error]) => (
          { module, procedure, every_ms, moment, due_ms, error }
        ));
      return { timers, index };
    } catch (error) {
      if (isNothingSet(error)) return { timers: [], index: 0 };
      throw error;
    }
  }

  async #runOne(database: string, timer: Timer): Promise<void> {
    const { module, procedure, error: failedBefore } = timer;
    const about = { database, timer: `${module}.${procedure}` };
    const lateMs = Math.round(this.#deps.clock.wallMs() - timer.due_ms);
    if (lateMs >= LATE_MS) this.#events.event("timer_late", { ...about, lateMs });
    const failure = await this.#failureOf(database, timer);
    if (failure !== undefined) {
      // Its moment has passed all the same: it would fail again, and hold up the others.
      await this.#take(database, timer, failure);
      this.failedCount++;
      if (failedBefore === null) this.#events.event("timer_failed", { ...about, error: failure });
    }
    this.count++;
  }

  /** Runs the procedure. @returns why it has failed; undefined: it has not */
  async #failureOf(database: string, timer: Timer, isSecond = false): Promise<string | undefined> {
    try {
      await this.#take(database, timer, undefined);
      return undefined;
    } catch (error) {
      if (!(error instanceof NodeError) || error.retry !== "never" || hasGone(error)) throw error;
      // An executor may be lost by chance.
      if (error.code !== "engine_failed" || isSecond) return error.message;
      return await this.#failureOf(database, timer, true);
    }
  }

  /** @param error what the procedure has failed with; undefined: it is to run */
  async #take(database: string, timer: Timer, error: string | undefined): Promise<void> {
    const { module, procedure, moment } = timer;
    const taken = JSON.stringify({ module, procedure, moment, error });
    const fire = { sql: callText("timers", "fire"), parameters: [taken] };
    const call = { sql: callText(module, procedure), parameters: ["null"] };
    const timeoutMs = LIMITS.requestMsDefault;
    const statements = error === undefined ? [fire, call] : [fire];
    const deadlineMs = this.#deps.clock.nowMs() + timeoutMs;
    await this.#deps.writes.write(
      { database, kind: "batch", statements, timeoutMs, ...AS_ROWS },
      deadlineMs,
      false,
    );
  }
}

/** The moment was taken before, or the timer removed. */
function hasGone({ code, details }: NodeError): boolean {
  return code === "not_found" && details.statement_index === 0;
}

/**
 * How long the timer has to wait. The wall clock may be that of another leader, or have been set: a moment that is more than two
 * intervals away is one that was missed.
 */
export function waitOf({ due_ms, every_ms }: Beat, wallMs: Milliseconds): Milliseconds {
  const waitMs = due_ms - wallMs;
  return waitMs > 2 * every_ms ? 0 : Math.min(Math.max(0, waitMs), every_ms);
}
