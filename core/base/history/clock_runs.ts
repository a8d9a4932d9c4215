/**
 * Finds a time in a history whose clock has stepped back. Each step starts a new run of ascending times. Either
 * the run before the step was fast or the run after it is slow, so several runs can claim the same time.
 */
import type { Milliseconds } from "../ids.ts";

/** Smaller steps are ordinary skew between leaders, or the delay between stamping an entry and appending it. */
export const CLOCK_STEP_MS_MIN = 1_000;

export interface ClockRun {
  readonly firstMs: Milliseconds;
  readonly lastMs: Milliseconds;
  /** The position of the run's last item. Positions ascend through all runs. */
  readonly last: number;
  /** The position of the run's last item at or before the wanted time, or the position before the run. */
  readonly found: number;
  /** The run's nearest times on each side of the wanted time. They are infinite beyond its ends. */
  readonly beforeMs: Milliseconds;
  readonly afterMs: Milliseconds;
}

/**
 * Returns the first and the last position that may have been current at `wallMs`. They are equal unless the
 * time is ambiguous. A run is not believed if the time falls in a gap that could be the forward jump that
 * matches a step back.
 *
 * @param nowMs the local time, which reveals a step that nothing has recorded yet; Infinity if unknown
 */
export function positionsAt(
  recorded: readonly ClockRun[],
  wallMs: Milliseconds,
  nowMs: Milliseconds,
): { readonly from: number; readonly to: number } {
  const runs = withPresent(recorded, wallMs, nowMs);
  const believed: number[] = [];
  const possible: number[] = [];
  for (const [at, { found, beforeMs, afterMs }] of runs.entries()) {
    if ((beforeMs === -Infinity && at > 0) || (afterMs === Infinity && at < runs.length - 1)) continue;
    const gapMs = (afterMs === Infinity ? Math.max(nowMs, wallMs) : afterMs) - beforeMs;
    const doubts = runs.slice(0, -1).filter(({ lastMs: highMs }, step) => {
      const lowMs = runs[step + 1]!.firstMs;
      const stepMs = highMs - lowMs;
      const isNear = wallMs > lowMs - stepMs && wallMs < highMs + stepMs;
      // An item's own time selects that item, so that an error can offer it.
      return isNear && wallMs !== beforeMs && gapMs >= stepMs &&
        (at <= step ? afterMs > lowMs : beforeMs < highMs);
    });
    if (doubts.length === 0) believed.push(found);
    possible.push(found);
    for (const { last } of doubts) possible.push(last);
  }
  const positions = (believed.length > 0 ? believed : possible).sort((a, b) => a - b);
  return { from: positions[0]!, to: positions.at(-1)! };
}

function withPresent(
  runs: readonly ClockRun[],
  wallMs: Milliseconds,
  nowMs: Milliseconds,
): readonly ClockRun[] {
  const { last, lastMs } = runs.at(-1)!;
  if (nowMs >= lastMs - CLOCK_STEP_MS_MIN) return runs;
  const [beforeMs, afterMs] = wallMs < nowMs ? [-Infinity, nowMs] : [nowMs, Infinity];
  return [...runs, { firstMs: nowMs, lastMs: nowMs, last, found: last, beforeMs, afterMs }];
}
