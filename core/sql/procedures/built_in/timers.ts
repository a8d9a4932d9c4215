import { NodeError } from "../../../base/errors.ts";
import type { Milliseconds } from "../../../base/ids.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { SqlParameter } from "../../values.ts";
import type { BuiltInModule, SystemTable, SystemTables } from "./built_in.ts";
import { type CronSchedule, fireCronTimer, listCronTimers, setCronTimers } from "./cron_timers.ts";
import { fieldsOf } from "./job_input.ts";

/** The per-database timers, which run procedures at a fixed interval. */
export const TIMER_TABLE: SystemTable = {
  name: "sqlite_walraft_timers",
  definition:
    `(module TEXT NOT NULL, procedure TEXT NOT NULL, every_ms INTEGER NOT NULL, moment INTEGER NOT NULL,
    due_ms INTEGER NOT NULL, ran_ms INTEGER, error TEXT, PRIMARY KEY (module, procedure)) WITHOUT ROWID`,
};
const { name: TABLE } = TIMER_TABLE;

/** A timer as returned by `CALL timers.list()` or a SELECT. */
export interface TimerRow {
  readonly module: string;
  readonly procedure: string;
  readonly every_ms: Milliseconds;
  /** The sequence number of the next run. Numbers are never reused. */
  readonly moment: number;
  /** The wall clock time at which the next run is due. */
  readonly due_ms: Milliseconds;
  /** The time of the last run, or null if the timer has never run. */
  readonly ran_ms: Milliseconds | null;
  /** The error from the last run, or null if it did not fail. */
  readonly error: string | null;
}

/** The timers that a module declares, by procedure name. */
export interface ModuleTimers {
  readonly [procedure: string]: Interval | CronSchedule;
}

type Interval = Pick<TimerRow, "every_ms">;

/** Identifies one run of a timer. */
interface TimerRun {
  readonly module: string;
  readonly procedure: string;
  readonly moment: number;
  /** Set if the procedure failed. */
  readonly error?: string | undefined;
}

export const TIMERS: BuiltInModule = {
  /**
   * Marks one scheduled run as done. Call this in the same transaction as the timer's procedure. The
   * procedure then executes exactly once per scheduled run, despite retries and leader changes.
   */
  fire: {
    run(tables, input) {
      const { module, procedure, moment, error } = parseTimerRun(input);
      const [timer] = find(
        tables,
        "WHERE module = ? AND procedure = ? AND moment = ?",
        module,
        procedure,
        moment,
      );
      const text = error?.slice(0, LIMITS.timerErrorLengthMax) ?? null;
      if (timer === undefined) {
        const dueMs = fireCronTimer(tables, { module, procedure, moment }, text);
        if (dueMs !== undefined) return { due_ms: dueMs };
        throw new NodeError(
          "not_found",
          `Run ${moment} of the timer ${module}.${procedure} is no longer pending`,
        );
      }
      const { nowMs } = tables;
      const dueMs = nextRunTime(timer, nowMs);
      tables.run(
        `UPDATE ${TABLE} SET moment = moment + 1, due_ms = ?, ran_ms = ?, error = ? WHERE module = ? AND procedure = ?`,
        dueMs,
        nowMs,
        text,
        module,
        procedure,
      );
      return { due_ms: dueMs };
    },
  },
  list: {
    summary: "Lists the timers, each with its next due time and the error of its last run",
    reads: true,
    run(tables, input) {
      fieldsOf(input, []);
      return [...find(tables, "ORDER BY module, procedure"), ...listCronTimers(tables)];
    },
  },
};

/**
 * Replaces a module's timers with the timers that its code declares. A timer keeps its schedule if its
 * interval is unchanged. Otherwise, frequent deployments could postpone the timer indefinitely.
 * @throws NodeError
 */
export function setTimers(tables: SystemTables, module: string, timers: ModuleTimers = {}): void {
  const wanted: (readonly [string, Interval])[] = [];
  const crons = new Map<string, CronSchedule>();
  for (const [procedure, timer] of Object.entries(timers)) {
    if (isCron(timer)) crons.set(procedure, timer);
    else wanted.push([procedure, timer]);
  }
  validateTimers(module, wanted, crons.size);
  setCronTimers(tables, module, crons);
  const had = find(tables, "WHERE module = ?", module);
  for (const { procedure } of had) {
    if (wanted.some(([name]) => name === procedure)) continue;
    tables.run(`DELETE FROM ${TABLE} WHERE module = ? AND procedure = ?`, module, procedure);
  }
  if (had.length > 0 && wanted.length === 0) tables.close(TIMER_TABLE);
  const changed = wanted.filter(([procedure, { every_ms }]) =>
    !had.some((timer) => timer.procedure === procedure && timer.every_ms === every_ms)
  );
  if (changed.length > 0) tables.open(TIMER_TABLE);
  for (const [procedure, { every_ms }] of changed) {
    tables.run(
      `INSERT INTO ${TABLE}(module, procedure, every_ms, moment, due_ms) VALUES (?, ?, ?, 1, ?)
        ON CONFLICT (module, procedure) DO UPDATE SET every_ms = excluded.every_ms, due_ms = excluded.due_ms`,
      module,
      procedure,
      every_ms,
      tables.nowMs + every_ms,
    );
  }
  if (changed.length > 0) tables.notifyLeader();
}

export function isCron(timer: unknown): timer is CronSchedule {
  return (timer as Partial<CronSchedule> | null)?.cron !== undefined;
}

function find(tables: SystemTables, which: string, ...values: readonly SqlParameter[]): readonly TimerRow[] {
  return tables.all(`SELECT * FROM ${TABLE} ${which}`, ...values) as unknown as readonly TimerRow[];
}

/**
 * Computes the time of the next run. Missed runs are collapsed into one. If the clock was set back, the next
 * run is one interval from now.
 */
export function nextRunTime(
  { every_ms, due_ms }: Pick<TimerRow, "every_ms" | "due_ms">,
  nowMs: Milliseconds,
): number {
  const lateMs = nowMs - due_ms;
  return lateMs < 0 ? nowMs + every_ms : due_ms + every_ms * (Math.floor(lateMs / every_ms) + 1);
}

function validateTimers(
  module: string,
  timers: readonly (readonly [string, { every_ms: unknown }])[],
  cronCount: number,
): void {
  const { timersPerModuleMax, timerMsMin, timerMsMax } = LIMITS;
  const count = timers.length + cronCount;
  if (count > timersPerModuleMax) {
    const limit = { name: "timers_per_module", value: timersPerModuleMax };
    const message = `Cannot deploy ${module}: it has ${count} timers; the limit is ${limit.value}`;
    throw new NodeError("bad_request", message, { limit });
  }
  for (const [procedure, timer] of timers) {
    const everyMs = timer?.every_ms;
    if (Number.isSafeInteger(everyMs) && Number(everyMs) >= timerMsMin && Number(everyMs) <= timerMsMax) {
      continue;
    }
    throw new NodeError(
      "bad_request",
      `Cannot deploy ${module}: its timer ${procedure} runs every ${JSON.stringify(everyMs)} ms, ` +
        `but the interval must be from ${timerMsMin} to ${timerMsMax}`,
    );
  }
}

function parseTimerRun(input: unknown): TimerRun {
  const { module, procedure, moment, error } = fieldsOf(input, [
    "module",
    "procedure",
    "moment",
    "error",
  ]);
  const isRun = typeof module === "string" && typeof procedure === "string" &&
    Number.isSafeInteger(moment);
  if (isRun && (error === undefined || typeof error === "string")) return input as TimerRun;
  throw new NodeError(
    "bad_request",
    'Cannot fire a timer: the input needs "module", "procedure" and the run number in "moment"',
  );
}
