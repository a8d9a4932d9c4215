/**
 * Computes the shapes in a node's lane. A lane is a time chart that shows the node's state and how many log
 * entries it receives per second.
 */
import type { Sample } from "./cluster_watch.ts";

export interface LaneSize {
  readonly width: number;
  readonly height: number;
  /** The time at the right edge. */
  readonly nowMs: number;
  readonly spanMs: number;
  /** The rate, in entries per second, that fills the lane's height. */
  readonly top: number;
}

interface LaneShape {
  readonly state: Sample["state"];
  readonly x: number;
  readonly width: number;
  /** The SVG path of the bars, which show entries received per second. */
  readonly columns: string;
}

/** Returns the entries per second that a node received between two samples, or 0 if unknown. */
function rateBetween(a: Sample, b: Sample): number {
  if (a.index === undefined || b.index === undefined || b.atMs <= a.atMs) return 0;
  return Math.max(0, (b.index - a.index) * 1_000 / (b.atMs - a.atMs));
}

/**
 * Returns the peak rate, which sets the scale of all lanes. Nodes that are catching up are excluded, because
 * their rates would dwarf the normal ones.
 */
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

/** Returns one shape for each period in which the node's state did not change. */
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
    // A square root scale keeps low rates visible next to high ones.
    const column = round(Math.sqrt(share) * height);
    if (column > 0 && to > from) {
      current.columns += `M${from} ${height}V${round(height - column)}H${to}V${height}Z`;
    }
  }
  close(toX(samples.at(-1)?.atMs ?? nowMs));
  return shapes;
}

const round = (value: number): number => Math.round(value * 10) / 10;
