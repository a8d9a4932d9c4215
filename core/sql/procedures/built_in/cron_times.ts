/**
 * Evaluates cron expressions. This runs outside QuickJS, which has no time zone data. The npm package contains
 * this file bundled with its library, so the file must not import other project files.
 */
// deno-lint-ignore no-import-prefix -- `local()` loads this file in projects that lack our import map.
import { Cron } from "npm:croner@11.2.0";

/** Excludes the library's other kind of pattern, a single date and time. */
const EXPRESSION = /^[\w@*?,/#+ -]+$/;

/**
 * Returns the first time after `afterMs` that matches a five-field cron expression.
 *
 * Daylight saving changes follow Vixie cron. If the minute and hour are fixed, a skipped time runs at the end of
 * the gap and a repeated time runs once. Other expressions follow the wall clock as it passes.
 * @throws Error with the reason if the expression or zone is invalid, or if no time matches
 */
export function nextCronTime(expression: string, timeZone: string, afterMs: number): number {
  if (!EXPRESSION.test(expression)) throw new Error("it is not a cron expression");
  try {
    new Intl.DateTimeFormat("en-US", { timeZone });
  } catch (cause) {
    throw new Error(`the time zone ${JSON.stringify(timeZone)} is unknown`, { cause });
  }
  let nextMs: number | undefined;
  try {
    const cron = new Cron(expression, { timezone: timeZone, mode: "5-part", fixedTimeRule: "no-wildcard" });
    // deno-lint-ignore walraft/pure-core -- it does not read the clock
    nextMs = cron.nextRun(new Date(afterMs))?.getTime();
  } catch (cause) {
    const reason = (cause as Error).message.replace(/^Cron\w+: |\.$/g, "").replace(
      "configuration entry",
      "field",
    );
    throw new Error(/\bparts\b/.test(reason) ? "it does not have five fields" : reason, { cause });
  }
  if (nextMs === undefined) throw new Error("no future date matches it");
  return nextMs;
}
