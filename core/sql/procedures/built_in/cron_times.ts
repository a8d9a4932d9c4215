/** Evaluates cron expressions. This runs outside QuickJS, which has no time zone data. */
import { Cron, CronPattern } from "croner";
import type { ZoneRules } from "../../everyday/zone_rules.ts";

/** Excludes the library's other kind of pattern, a single date and time. */
const EXPRESSION = /^[\w@*?,/#+ -]+$/;
const OPTIONS = { mode: "5-part", fixedTimeRule: "no-wildcard" } as const;
/** The calendar repeats after 400 years, with two changes of the clock in each. */
const PERIODS_MAX = 1_000;

/** A cron expression, applied to local times that are counted as if they were UTC. */
interface LocalSchedule {
  readonly isFixedTime: boolean;
  after(localMs: number): number;
}

/**
 * Returns the first time after `afterMs` that matches a five-field cron expression.
 *
 * Daylight saving changes follow Vixie cron. If the minute and hour are fixed, a skipped time runs at the end of
 * the gap and a repeated time runs once. Other expressions follow the wall clock as it passes.
 * @throws Error with the reason if the expression is invalid, or if no time matches
 */
export function nextCronTime(expression: string, zone: ZoneRules, afterMs: number): number {
  const schedule = localSchedule(expression);
  let period = zone(afterMs);
  let passedMs = afterMs + period.offsetMs;
  if (schedule.isFixedTime && period.fromMs > -Infinity) {
    passedMs = Math.max(passedMs, period.fromMs - 1 + zone(period.fromMs - 1).offsetMs);
  }
  let localMs = schedule.after(passedMs);
  for (let count = 0; count < PERIODS_MAX && localMs < Infinity; count++) {
    const atMs = localMs - period.offsetMs;
    if (atMs < period.untilMs) return Math.max(atMs, period.fromMs);
    period = zone(period.untilMs);
    if (!schedule.isFixedTime) localMs = schedule.after(period.fromMs - 1 + period.offsetMs);
  }
  throw new Error("no future date matches it");
}

function localSchedule(expression: string): LocalSchedule {
  if (!EXPRESSION.test(expression)) throw new Error("it is not a cron expression");
  try {
    // As in Vixie cron, both day fields must match if one starts with `*`, even with a step.
    const [, , day = "", , weekday = ""] = expression.trim().split(/ +/);
    const domAndDow = day.startsWith("*") || weekday.startsWith("*");
    const cron = new Cron(expression, { ...OPTIONS, domAndDow, utcOffset: 0 });
    return {
      isFixedTime: new CronPattern(expression, undefined, OPTIONS).isFixedTime,
      // deno-lint-ignore walraft/pure-core -- it does not read the clock
      after: (localMs) => cron.nextRun(new Date(localMs))?.getTime() ?? Infinity,
    };
  } catch (cause) {
    const reason = (cause as Error).message.replace(/^Cron\w+: |\.$/g, "").replace(
      "configuration entry",
      "field",
    );
    throw new Error(/\bparts\b/.test(reason) ? "it does not have five fields" : reason, { cause });
  }
}
