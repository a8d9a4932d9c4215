/** Measures the CPU time of test files and jobs. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { cpuUsage } from "node:process";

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
 * Records the process's CPU time when the tests that are registered so far have run. A job with several files
 * calls this before the first file and after each one.
 */
export function markFile(path: string, file: string): void {
  Deno.test(MARK, () => {
    const { user, system } = cpuUsage();
    appendFileSync(path, `${(user + system) / 1e6 + childSeconds()} ${file}\n`);
  });
}

/** Converts what `markFile` wrote to the CPU time of each file's tests. */
export function secondsByFile(marks: string): Map<string, number> {
  const lines = marks.trimEnd().split("\n").map((line) => line.split(" "));
  return new Map(
    lines.slice(1).map(([seconds, file = ""], at) => [file, Number(seconds) - Number(lines[at]?.[0])]),
  );
}
