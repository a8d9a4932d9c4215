/** What all nodes did, as curves over one axis of time. Pure. */
import type { CallSeries, MemberTraffic, Traffic } from "../../client/mod.ts";

/** One step of one member. */
interface Point {
  readonly rate: number;
  readonly medianMs: number | null;
  readonly p99Ms: number | null;
}

type Kind = "reads" | "writes";

/** By the number of the step, then by `member id, kind`. Nodes forget when they restart, and silent ones say nothing: the page remembers. */
export type TrafficMemory = ReadonlyMap<number, ReadonlyMap<string, Point>>;

/** As long as nodes remember. */
export const MEMORY_MS = 900_000;

/** @returns with what the nodes say now */
export function remember(memory: TrafficMemory, { members, stepMs }: Traffic): TrafficMemory {
  const next = new Map([...memory].map(([step, points]) => [step, new Map(points)]));
  const lastOf = ({ until }: MemberTraffic): number => Math.round(until.getTime() / stepMs);
  // The next step has begun on some nodes only.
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

/** Columns as uPlot takes them; null where nothing is known. */
export interface TrafficSeries {
  /** Ends of the steps, in seconds since 1970. */
  readonly times: readonly number[];
  readonly reads: CallCurves;
  readonly writes: CallCurves;
}

export interface CallCurves {
  /** Calls a second, on all nodes together. */
  readonly rates: readonly (number | null)[];
  /** How long half of them take at most, in milliseconds. */
  readonly medianMs: readonly (number | null)[];
  /** How long 99 of 100 take at most, on the slowest node. */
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

/** Nodes count as much as they answer. */
function meanMedian(all: readonly Point[]): number | null {
  const used = all.flatMap(({ rate, medianMs }) =>
    medianMs === null || rate === 0 ? [] : [{ rate, medianMs }]
  );
  const calls = sum(used.map(({ rate }) => rate));
  return calls === 0 ? null : sum(used.map(({ rate, medianMs }) => rate * medianMs)) / calls;
}
