/** Measures the elapsed and CPU time of test files and jobs. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { cpuUsage } from "node:process";

export interface Cost {
  readonly seconds: number;
  readonly cpuSeconds: number;
}

/** Linux counts in these units on every platform that Deno supports. */
const TICKS_PER_SECOND = 100;

/** The CPU time of the child processes that have been waited for, and of theirs. It is 0 except on Linux. */
export function childSeconds(): number {
  if (!existsSync("/proc/self/stat")) return 0;
  const stat = readFileSync("/proc/self/stat", "latin1");
  const [user, system] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(14, 16).map(Number);
  return ((user ?? 0) + (system ?? 0)) / TICKS_PER_SECOND;
}

/** The name of the tests that `markFile` adds. They are not reported. */
export const MARK = "(CPU time)";

/**
 * Records the process's times when the tests that are registered so far have run. A job with several files
 * calls this before the first file and after each one.
 */
export function markFile(path: string, file: string): void {
  Deno.test(MARK, () => {
    const { user, system } = cpuUsage();
    appendFileSync(path, `${performance.now() / 1_000} ${(user + system) / 1e6 + childSeconds()} ${file}\n`);
  });
}

/** Converts what `markFile` wrote to the cost of each file's tests. */
export function costsByFile(marks: string): Map<string, Cost> {
  const lines = marks.trimEnd().split("\n").map((line) => line.split(" "));
  return new Map(
    lines.slice(1).map(([seconds, cpuSeconds, file = ""], at) => [file, {
      seconds: Number(seconds) - Number(lines[at]?.[0]),
      cpuSeconds: Number(cpuSeconds) - Number(lines[at]?.[1]),
    }]),
  );
}
