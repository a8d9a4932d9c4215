import { CLOCK_STEP_MS_MIN, type ClockRun, positionsAt } from "../base/history/clock_runs.ts";
import type { Milliseconds } from "../base/ids.ts";
import type { LtxHeader } from "./ltx/header.ts";
import { SNAPSHOT_LEVEL } from "./names.ts";
import { onePerNumber, type StoredFile, type StoredFiles } from "./restore_files.ts";
import { lastWhere } from "./restore_plan.ts";

/**
 * Returns the first and the last state that may have been current at `wallMs`, if the clock has stepped back.
 * A state is undefined if it precedes all files.
 */
export async function statesAcrossSteps(
  stored: StoredFiles,
  snapshots: readonly StoredFile[],
  wallMs: Milliseconds,
  nowMs: Milliseconds,
): Promise<readonly [LtxHeader | undefined, LtxHeader | undefined] | undefined> {
  const recent = onePerNumber([...snapshots, ...await stored.list(0, snapshots.at(-1)?.last)]).at(-1);
  const newest = recent && await stored.header(recent);
  if (newest === undefined || (newest.clockRun === undefined && newest.timeMs <= nowMs + CLOCK_STEP_MS_MIN)) {
    return undefined;
  }
  const levels = await Promise.all(Array.from({ length: SNAPSHOT_LEVEL }, (_, level) => stored.list(level)));
  const files = onePerNumber([...snapshots, ...levels.flat()]);
  const headerAt = (at: number): Promise<LtxHeader> => stored.header(files[at]!);
  const lastOf = async (
    from: number,
    to: number,
    isMatch: (header: LtxHeader) => boolean,
  ): Promise<number> => {
    const file = await lastWhere(files.slice(from, to), async (each) => isMatch(await stored.header(each)));
    return file === undefined ? from - 1 : files.indexOf(file);
  };
  const runs: ClockRun[] = [];
  for (let first = 0; first < files.length;) {
    const { clockRun, timeMs: firstMs } = await headerAt(first);
    const last = await lastOf(first, files.length, (header) => header.clockRun === clockRun);
    const found = await lastOf(first, last + 1, ({ timeMs }) => timeMs <= wallMs);
    const beforeMs = found < first ? -Infinity : (await headerAt(found)).timeMs;
    const afterMs = found === last ? Infinity : (await headerAt(found + 1)).timeMs;
    const run = { firstMs, lastMs: (await headerAt(last)).timeMs, last, found, beforeMs, afterMs };
    // The files that showed a step may have expired.
    const previous = runs.at(-1);
    if (previous === undefined || previous.lastMs > firstMs) runs.push(run);
    else runs[runs.length - 1] = joined(previous, run);
    first = last + 1;
  }
  let { from, to } = positionsAt(runs, wallMs, nowMs);
  while (to > from && files[to - 1]?.last === files[to]!.last - 1 && (await headerAt(to)).isRepeat) to--;
  return [from < 0 ? undefined : await headerAt(from), to < 0 ? undefined : await headerAt(to)];
}

function joined(earlier: ClockRun, later: ClockRun): ClockRun {
  const { found, beforeMs } = later.beforeMs === -Infinity ? earlier : later;
  return {
    ...later,
    firstMs: earlier.firstMs,
    found,
    beforeMs,
    afterMs: Math.min(earlier.afterMs, later.afterMs),
  };
}
