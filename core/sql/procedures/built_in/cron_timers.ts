import { NodeError } from "../../../base/errors.ts";
import type { Milliseconds } from "../../../base/ids.ts";
import { LIMITS } from "../../../base/limits.ts";
import { MISLEADING_ZONE } from "../../everyday/at_time_zone.ts";
import { zoneRules } from "../../everyday/zone_rules.ts";
import type { SystemTable, SystemTables } from "./built_in.ts";
import { nextCronTime } from "./cron_times.ts";
import { dueTimeOf } from "./former_due_time.ts";

/** The timers that run on a cron schedule. */
export const CRON_TABLE: SystemTable = {
  name: "sqlite_walraft_cron",
  definition: `(module TEXT NOT NULL, procedure TEXT NOT NULL, cron TEXT NOT NULL, time_zone TEXT NOT NULL,
    moment INTEGER NOT NULL, due_ms INTEGER NOT NULL, scheduled_ms INTEGER NOT NULL, ran_ms INTEGER, error TEXT,
    PRIMARY KEY (module, procedure)) WITHOUT ROWID`,
};
const { name: TABLE } = CRON_TABLE;

/**
 * A FROM clause for the cron timers in effect. Release 0.3 left a module's rows behind when it removed
 * or replaced the module, and could store only contract 1.
 */
export const ACTIVE_CRON = `(SELECT * FROM ${TABLE}
  WHERE module IN (SELECT name FROM sqlite_walraft_modules WHERE facts ->> 'contract' > 1))`;

const HOUR_MS = 3_600_000;
/**
 * The SQL for the value that takes the place of an interval when the leader checks whether a due time is
 * plausible. The extra hour tolerates clock differences between leaders.
 */
export const CRON_SPAN = `max(due_ms - scheduled_ms, 0) + ${HOUR_MS}`;

export interface CronSchedule {
  readonly cron: string;
  readonly time_zone: string;
}

/** A cron timer as returned by `CALL timers.list()`. See `TimerRow` for the common fields. */
export interface CronRow extends CronSchedule {
  readonly module: string;
  readonly procedure: string;
  readonly moment: number;
  readonly due_ms: Milliseconds;
  /** The time after which `due_ms` was the first match. */
  readonly scheduled_ms: Milliseconds;
  readonly ran_ms: Milliseconds | null;
  readonly error: string | null;
}

export function listCronTimers(tables: SystemTables): readonly CronRow[] {
  const rows = tables.all(`SELECT * FROM ${ACTIVE_CRON} ORDER BY module, procedure`) as unknown as CronRow[];
  return rows.map((row) => ({ ...row, due_ms: dueTimeOf(row) }));
}

/**
 * Replaces a module's cron timers. An unchanged timer keeps its due time, so a deployment never drops a run
 * that is overdue.
 * @throws NodeError
 */
export function setCronTimers(
  tables: SystemTables,
  module: string,
  wanted: ReadonlyMap<string, CronSchedule>,
): void {
  const had = tables.all(`SELECT * FROM ${TABLE} WHERE module = ?`, module) as unknown as CronRow[];
  for (const { procedure } of had) {
    if (!wanted.has(procedure)) {
      tables.run(`DELETE FROM ${TABLE} WHERE module = ? AND procedure = ?`, module, procedure);
    }
  }
  if (had.length > 0 && wanted.size === 0) tables.close(CRON_TABLE);
  for (const [procedure, schedule] of wanted) {
    const { cron, time_zone: zone } = schedule;
    if (had.some((old) => old.procedure === procedure && old.cron === cron && old.time_zone === zone)) {
      continue;
    }
    if (MISLEADING_ZONE.test(zone)) {
      throw new NodeError(
        "bad_request",
        `Cannot deploy ${module}: the zone ${zone} of its timer ${procedure} does not have its usual meaning; ` +
          "use a name such as Europe/Oslo",
      );
    }
    const { nowMs } = tables;
    const dueMs = nextTime(schedule, nowMs, `Cannot deploy ${module}: its timer ${procedure}`);
    tables.open(CRON_TABLE);
    // A new run number cancels a run that the leader has already started under the old schedule.
    tables.run(
      `INSERT INTO ${TABLE}(module, procedure, cron, time_zone, moment, due_ms, scheduled_ms)
        VALUES (?1, ?2, ?3, ?4, 1, ?5, ?6) ON CONFLICT (module, procedure)
        DO UPDATE SET cron = ?3, time_zone = ?4, moment = moment + 1, due_ms = ?5, scheduled_ms = ?6`,
      module,
      procedure,
      cron,
      zone,
      dueMs,
      nowMs,
    );
    tables.notifyLeader();
  }
}

/**
 * Records a run and schedules the next one. Missed runs are collapsed into this one.
 * @param error the run's error, or null if its procedure is about to run
 * @returns the next due time, or undefined if the run is not pending
 * @throws NodeError if this node cannot evaluate the schedule
 */
export function fireCronTimer(
  tables: SystemTables,
  { module, procedure, moment }: Pick<CronRow, "module" | "procedure" | "moment">,
  error: string | null,
): Milliseconds | undefined {
  const [timer] = tables.all(
    `SELECT * FROM ${ACTIVE_CRON} WHERE module = ? AND procedure = ? AND moment = ?`,
    module,
    procedure,
    moment,
  ) as unknown as CronRow[];
  if (timer === undefined) return undefined;
  const { nowMs } = tables;
  // A clock that is slightly behind must not schedule the same time again. After a large correction, the due
  // time is meaningless.
  const lastMs = dueTimeOf(timer);
  const afterMs = lastMs - nowMs > HOUR_MS ? nowMs : Math.max(nowMs, lastMs);
  let dueMs = nowMs + HOUR_MS;
  try {
    dueMs = nextTime(timer, afterMs, `Cannot run ${module}.${procedure}: its timer`);
  } catch (failure) {
    // The node may have older time zone data than the node that accepted the module. Once the leader has
    // recorded this error, try again later, so that the database's other timers continue.
    if (error === null) throw failure;
  }
  tables.run(
    `UPDATE ${TABLE} SET moment = moment + 1, due_ms = ?, scheduled_ms = ?, ran_ms = ?, error = ?
      WHERE module = ? AND procedure = ?`,
    dueMs,
    afterMs,
    nowMs,
    error,
    module,
    procedure,
  );
  return dueMs;
}

/** @param subject the start of the error message */
function nextTime(
  { cron, time_zone: zone }: CronSchedule,
  afterMs: Milliseconds,
  subject: string,
): Milliseconds {
  const max = LIMITS.cronLengthMax;
  if (![cron, zone].every((text) => typeof text === "string" && text.length <= max)) {
    throw new NodeError("bad_request", `${subject} needs a cron and a timeZone of at most ${max} characters`);
  }
  try {
    const rules = zoneRules(zone);
    if (rules === undefined) throw new Error(`the time zone ${JSON.stringify(zone)} is unknown`);
    return nextCronTime(cron, rules, afterMs);
  } catch (cause) {
    const message =
      `${subject} cannot use the schedule ${JSON.stringify(cron)}: ${(cause as Error).message}. ` +
      'Use minute, hour, day, month and weekday, as in { cron: "0 9 * * MON", timeZone: "Europe/Berlin" }';
    throw new NodeError("bad_request", message, {}, { cause });
  }
}
