import { parseDuration } from "../../common/duration.ts";
import { type Migration, toSteps } from "../migrate.ts";
import { toModuleBatch } from "../migration_script.ts";
import { encodeParameters } from "../values/json_values.ts";
import { knownOptions } from "../values/option_checks.ts";
import type { ModuleOptions, Timer } from "./procedure_types.ts";

/**
 * Encodes a module's migrations and timers for the node. `walraft deploy` bundles this function only if the
 * module's code mentions migrations or timers.
 */
export function moreFacts({ migrations = [], timers = {} }: ModuleOptions): object {
  const schedules = Object.entries(timers).map(([name, timer]) => [name, toSchedule(name, timer)] as const);
  const hasCron = schedules.some(([, schedule]) => "cron" in schedule);
  return {
    migrations: encodeMigrations(migrations),
    timers: Object.fromEntries(schedules),
    ...(hasCron && { contract: 2 }),
  };
}

/** Only the node knows which migrations are pending, so it receives each migration's problem or warning. */
function encodeMigrations(migrations: readonly Migration[]): object[] {
  const warnings = new Map<number, string>();
  return toSteps(migrations, (warning, number) => warnings.set(number, warning)).map((step, i) => {
    try {
      const statements = toModuleBatch(step.statements()).map((statement) => {
        const { sql, params = [] } = typeof statement === "string" ? { sql: statement } : statement;
        return { sql, params: encodeParameters(params) };
      });
      return { text: step.text, statements, warning: warnings.get(i + 1) };
    } catch (error) {
      const { message: problem } = error as Error;
      return { text: step.text, statements: [], problem };
    }
  });
}

function toSchedule(name: string, timer: Timer | undefined): object {
  if (typeof timer === "object" && timer !== null) {
    knownOptions(
      `procedures with the timer ${name}`,
      timer,
      ["every", "cron", "timeZone"],
    );
  }
  const { every, cron, timeZone } = timer ?? {};
  if (cron === undefined && timeZone === undefined) return { every_ms: toMs(name, every) };
  if (cron !== undefined && every === undefined) return { cron, time_zone: timeZone ?? "UTC" };
  throw new TypeError(`Cannot schedule ${name}: specify either every, or cron with an optional timeZone`);
}

function toMs(name: string, every: unknown): number {
  const ms = parseDuration(String(every));
  if (ms !== undefined) return ms;
  throw new TypeError(
    `Cannot run ${name} every ${JSON.stringify(every)}: use a duration such as "30s", "5m" or "1d"`,
  );
}
