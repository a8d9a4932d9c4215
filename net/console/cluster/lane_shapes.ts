/** The shapes of one node's lane: what it did when, and how much of the log it got. Pure. */
import type { Sample } from "./cluster_watch.ts";

export interface LaneSize {
  readonly width: number;
  readonly height: number;
  /** Of the right edge. */
  readonly nowMs: number;
  readonly spanMs: number;
  /** Entries a second that reach the top. */
  readonly top: number;
}

export interface LaneShape {
  readonly state: Sample["state"];
  readonly x: number;
  readonly width: number;
  /** Path of the columns: entries a second that came in that time. */
  readonly columns: string;
}

/** Entries a second that a node got between two samples; 0 when that is not known. */
function rateBetween(a: Sample, b: Sample): number {
  if (a.index === undefined || b.index === undefined || b.atMs <= a.atMs) return 0;
  return Math.max(0, (b.index - a.index) * 1_000 / (b.atMs - a.atMs));
}

/** Scale of all lanes: the most that came while a node followed or led. Who catches up gets far more, and reaches the top. */
export function topRate(lanes: Iterable<readonly Sample[]>): number {
  let top = 0;
  for (const samples of lanes) {
    for (const [i, sample] of samples.entries()) {
      const before = samples[i - 1];
      const isUsual = sample.state === "leads" || sample.state === "follows";
      const wasUsual = before?.state === "leads" || before?.state === "follows";
      if (before !== undefined && isUsual && wasUsual) top = Math.max(top, rateBetween(before, sample));
    }
  }
  return top;
}

/** One shape for each time in which the state was the same. */
export function laneShapes(samples: readonly Sample[], size: LaneSize): LaneShape[] {
  const { width, height, nowMs, spanMs, top } = size;
  const toX = (atMs: number): number => round(Math.max(0, (1 - (nowMs - atMs) / spanMs) * width));
  const shapes: LaneShape[] = [];
  let current: { state: Sample["state"]; x: number; columns: string } | undefined;
  const close = (x: number) => {
    if (current !== undefined && x > current.x) shapes.push({ ...current, width: round(x - current.x) });
  };
  for (const [i, sample] of samples.entries()) {
    const from = toX((samples[i - 1] ?? sample).atMs);
    const to = toX(sample.atMs);
    if (current?.state !== sample.state) {
      close(from);
      current = { state: sample.state, x: from, columns: "" };
    }
    const before = samples[i - 1];
    const share = before === undefined || top === 0 ? 0 : Math.min(1, rateBetween(before, sample) / top);
    // Square roots keep a trickle visible beside a flood.
    const column = round(Math.sqrt(share) * height);
    if (column > 0 && to > from) {
      current.columns += `M${from} ${height}V${round(height - column)}H${to}V${height}Z`;
    }
  }
  close(toX(samples.at(-1)?.atMs ?? nowMs));
  return shapes;
}

const round = (value: number): number => Math.round(value * 10) / 10;
