/** Loads a database's modules with their procedures and timers. */
import type { ReadList } from "./built_in_reader.ts";

export interface ModuleInfo {
  readonly name: string;
  readonly deployed: Date;
  readonly procedures: readonly ProcedureInfo[];
}

export interface ProcedureInfo {
  readonly name: string;
  /** Whether the procedure is declared read-only. */
  readonly onlyReads: boolean;
  /** Undefined if the procedure has no timer. */
  readonly timer: TimerInfo | undefined;
}

interface TimerInfo {
  /** An interval in milliseconds, or a cron expression with its time zone. */
  readonly schedule: number | string;
  readonly next: Date;
  /** The time of the last run, or undefined if the timer has not run yet. */
  readonly last: Date | undefined;
  /** The error message if the last run failed. */
  readonly error: string | undefined;
}

interface ModuleRow {
  readonly name: string;
  readonly deployed_ms: number;
  readonly procedures: readonly string[];
  readonly reads?: readonly string[];
}

interface TimerRow {
  readonly module: string;
  readonly procedure: string;
  readonly every_ms?: number;
  readonly cron?: string;
  readonly time_zone?: string;
  readonly due_ms: number;
  readonly ran_ms: number | null;
  readonly error: string | null;
}

export async function readModules(read: ReadList): Promise<readonly ModuleInfo[]> {
  const [modules, timers] = await Promise.all([
    read<ModuleRow>("modules.list"),
    read<TimerRow>("timers.list"),
  ]);
  return modules.map(({ name, deployed_ms: deployedMs, procedures, reads = [] }) => ({
    name,
    deployed: new Date(deployedMs),
    procedures: procedures.map((procedure) => {
      const timer = timers.find((each) => each.module === name && each.procedure === procedure);
      return {
        name: procedure,
        onlyReads: reads.includes(procedure),
        timer: timer === undefined ? undefined : toTimer(timer),
      };
    }),
  }));
}

function toTimer(
  { every_ms: everyMs, cron, time_zone: zone, due_ms: dueMs, ran_ms: ranMs, error }: TimerRow,
): TimerInfo {
  return {
    schedule: everyMs ?? `${cron} (${zone})`,
    next: new Date(dueMs),
    last: ranMs === null ? undefined : new Date(ranMs),
    error: error ?? undefined,
  };
}
