import { availableParallelism, cpus, totalmem } from "node:os";

/** The machine and date of a benchmark run. */
export interface Machine {
  readonly date: string;
  readonly processor: string;
  readonly cores: number;
  readonly memoryGib: number;
  readonly system: string;
  readonly deno: string;
  /** The one-minute load average before the run. */
  readonly loadBefore: number;
}

/** Read at startup, because a benchmark that reports at its end would otherwise show its own load. */
const LOAD_BEFORE = Math.round((Deno.loadavg()[0] ?? 0) * 10) / 10;

export function describeMachine(): Machine {
  return {
    date: new Date().toISOString().slice(0, 10),
    processor: cpus()[0]?.model.trim() ?? "unknown",
    cores: availableParallelism(),
    memoryGib: Math.round(totalmem() / 1024 ** 3),
    system: `${Deno.build.os} ${Deno.osRelease()} ${Deno.build.arch}`,
    deno: Deno.version.deno,
    loadBefore: LOAD_BEFORE,
  };
}

export const machineText = (machine: Machine): string =>
  `${machine.date}, ${machine.cores} × ${machine.processor}, ${machine.memoryGib} GiB, ${machine.system}, ` +
  `Deno ${machine.deno}, load ${machine.loadBefore} before`;
