/** The measured CPU time of each in-process test file, which decides whether it is in the first tier. */
import RECORDED from "./cpu_times.json" with { type: "json" };

/** The first tier gets the cheapest files up to this share of the total. Unlike a time, it suits any machine. */
const FIRST_TIER_SHARE = 0.1;

/** A file that has not been measured is not among these, so new tests start in the first tier. */
export const SLOW_FILES: ReadonlySet<string> = slowFiles(RECORDED, FIRST_TIER_SHARE);

/** Returns the files that remain after the cheapest ones have used up the share. */
export function slowFiles(seconds: Readonly<Record<string, number>>, share: number): Set<string> {
  const files = Object.entries(seconds).sort(([, a], [, b]) => a - b);
  let budget = share * files.reduce((sum, [, each]) => sum + each, 0);
  const slow = new Set<string>();
  for (const [file, each] of files) {
    budget -= each;
    if (budget < 0) slow.add(file);
  }
  return slow;
}

export function recordTimes(seconds: readonly (readonly [file: string, seconds: number])[]): void {
  const rounded = seconds.map(([file, each]) => [file, Number(each.toFixed(2))]).sort();
  Deno.writeTextFileSync(
    new URL("cpu_times.json", import.meta.url),
    `${JSON.stringify(Object.fromEntries(rounded), null, 2)}\n`,
  );
}
