/**
 * Measures how long a statement can block the main thread when it runs there instead of in an executor. The
 * benchmark runs random statements on worst-case tables.
 *
 *   deno run -A bench/short_statements_bench.ts [SEEDS]
 */
import { type ShortRun, ShortRuns } from "../tests/support/inline_runs.ts";

const seeds = Number(Deno.args[0] ?? 200);
const runs = await ShortRuns.open();
let slowest: ShortRun | undefined;
for (let seed = 1; seed <= seeds; seed++) {
  // Take the fastest of three runs, to exclude garbage collection pauses.
  const rounds = [await runs.run(seed), await runs.run(seed), await runs.run(seed)];
  for (const [i, run] of (rounds[0] as ShortRun[]).entries()) {
    const milliseconds = Math.min(...rounds.map((round) => (round[i] as ShortRun).milliseconds));
    if (slowest === undefined || milliseconds > slowest.milliseconds) slowest = { ...run, milliseconds };
  }
}
console.log(`slowest statement, ${slowest?.milliseconds.toFixed(1)} ms of CPU time: ${slowest?.sql}`);
