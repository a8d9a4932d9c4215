/** Combines the traffic of all nodes into time series. */
import type { CallSeries, MemberTraffic, Traffic } from "../../client/mod.ts";

/** One node's traffic during one time step. */
interface Point {
  readonly rate: number;
  readonly medianMs: number | null;
  readonly p99Ms: number | null;
}

type Kind = "reads" | "writes";

/**
 * The traffic history, keyed by time step and then by node ID and kind of call. The page keeps its own copy,
 * because a node loses its history when it fails.
 */
export type TrafficMemory = ReadonlyMap<number, ReadonlyMap<string, Point>>;

/** How long the page keeps traffic history. Nodes keep theirs for the same time. */
export const MEMORY_MS = 900_000;

/** Merges the latest response into `memory` and removes expired time steps. */
export function remember(memory: TrafficMemory, { members, stepMs }: Traffic): TrafficMemory {
  const next = new Map([...memory].map(([step, points]) => [step, new Map(points)]));
  const lastOf = ({ until }: MemberTraffic): number => Math.round(until.getTime() / stepMs);
  // Stop at the last step that every node has completed.
  const newest = members.map(lastOf).reduce((a, b) => Math.min(a, b), Infinity);
  const add = (member: MemberTraffic, kind: Kind): void => {
    const { rates, medianMs, p99Ms }: CallSeries = member[kind];
    const last = lastOf(member);
    for (const [i, rate] of rates.entries()) {
      if (rate === null) continue;
      const step = last - (rates.length - 1 - i);
      if (step > newest) continue;
      const points = next.get(step) ?? new Map<string, Point>();
      next.set(step, points);
      points.set(`${member.id} ${kind}`, { rate, medianMs: medianMs[i] ?? null, p99Ms: p99Ms[i] ?? null });
    }
  };
  for (const member of members) {
    add(member, "reads");
    add(member, "writes");
  }
  return new Map([...next].filter(([step]) => step > newest - MEMORY_MS / stepMs));
}

/** Series in uPlot's column format, with null for missing values. */
interface TrafficSeries {
  /** The end of each step, as a Unix time in seconds. */
  readonly times: readonly number[];
  readonly reads: CallCurves;
  readonly writes: CallCurves;
}

export interface CallCurves {
  /** Calls per second, summed over all nodes. */
  readonly rates: readonly (number | null)[];
  /** Median latency in milliseconds. */
  readonly medianMs: readonly (number | null)[];
  /** 99th percentile latency on the slowest node. */
  readonly p99Ms: readonly (number | null)[];
}

export function toSeries(memory: TrafficMemory, stepMs: number): TrafficSeries {
  const known = [...memory.keys()];
  const first = known.length === 0 ? 0 : known.reduce((a, b) => Math.min(a, b));
  const count = known.length === 0 ? 0 : known.reduce((a, b) => Math.max(a, b)) - first + 1;
  const steps = Array.from({ length: count }, (_, i) => first + i);
  const curves = (kind: Kind): CallCurves => {
    const points = steps.map((step) =>
      [...memory.get(step) ?? []].filter(([key]) => key.endsWith(kind)).map(([, point]) => point)
    );
    return {
      rates: points.map((all) => all.length === 0 ? null : sum(all.map(({ rate }) => rate))),
      medianMs: points.map(meanMedian),
      p99Ms: points.map((all) => {
        const slowest = all.flatMap(({ p99Ms }) => p99Ms ?? []);
        return slowest.length === 0 ? null : slowest.reduce((a, b) => Math.max(a, b));
      }),
    };
  };
  return {
    times: steps.map((step) => step * stepMs / 1_000),
    reads: curves("reads"),
    writes: curves("writes"),
  };
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);

/** Averages the nodes' medians, weighted by their call rates. */
function meanMedian(all: readonly Point[]): number | null {
  const used = all.flatMap(({ rate, medianMs }) =>
    medianMs === null || rate === 0 ? [] : [{ rate, medianMs }]
  );
  const calls = sum(used.map(({ rate }) => rate));
  return calls === 0 ? null : sum(used.map(({ rate, medianMs }) => rate * medianMs)) / calls;
}
