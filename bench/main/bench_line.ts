import type { LatencySummary } from "../../net/cli/bench/latency_histogram.ts";

/** The result of one workload on one system with a given number of connections. */
export interface BenchLine {
  /** `walraft`, or the baseline's name. */
  readonly system: string;
  /** The `WorkloadId`, which identifies the same work across systems. */
  readonly workload: string;
  readonly title: string;
  readonly connections: number;
  /** Calls completed during the measurement. */
  readonly operations: number;
  readonly perSecond: number;
  readonly rowsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  /** Calls that failed or were rejected. */
  readonly errors: number;
  readonly firstFailure: string | null;
  /** CPU time per call across all server processes, or null if unavailable. */
  readonly serverCpuMs: number | null;
  /** CPU time per call in the load generator. */
  readonly clientCpuMs: number | null;
  /** Bytes written to the leader's Raft log per call. */
  readonly logBytes: number | null;
  /** Bytes sent between nodes per call. */
  readonly networkBytes: number | null;
  /** The fastest round's rate divided by the slowest round's, if there were several rounds. */
  readonly spread?: number;
}

/** The fields that identify a result. */
export type LineHead = Pick<BenchLine, "system" | "workload" | "title" | "connections">;

export interface Measured {
  readonly head: LineHead;
  readonly latency: LatencySummary;
  readonly seconds: number;
  readonly errors: number;
  readonly firstFailure?: string | null;
  readonly rowsPerRequest?: number;
}

/** Per-call costs. A field is null if it could not be measured. */
export type Costs = Pick<BenchLine, "serverCpuMs" | "clientCpuMs" | "logBytes" | "networkBytes">;

export const NO_COSTS: Costs = { serverCpuMs: null, clientCpuMs: null, logBytes: null, networkBytes: null };

export function toBenchLine(measured: Measured, costs: Costs = NO_COSTS): BenchLine {
  const { head, latency, seconds } = measured;
  const perSecond = latency.count / seconds;
  return {
    ...head,
    operations: latency.count,
    perSecond: Math.round(perSecond),
    rowsPerSecond: Math.round(perSecond * (measured.rowsPerRequest ?? 1)),
    p50Ms: round(latency.p50Ms),
    p99Ms: round(latency.p99Ms),
    p999Ms: round(latency.p999Ms),
    errors: measured.errors,
    firstFailure: measured.firstFailure ?? null,
    ...costs,
  };
}

function round(value: number): number {
  return Math.round(value * 1_000) / 1_000;
}
