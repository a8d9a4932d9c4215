/** Reports what the leader did for a workload: its main thread's CPU time, where statements ran, and why it locked. */
import { LOCK_REASONS } from "../../core/sql/journal/lock_reason.ts";
import type { NodeProcess } from "../../tests/cluster/process_cluster.ts";
import { threadUsage } from "../support/process_memory.ts";
import { whole } from "../support/report.ts";
import { metricIn } from "../support/usage.ts";

/** The main thread's CPU time as `mainUs`, and the values of `METRICS`. */
export type LeaderUsage = Readonly<Record<string, number>>;

const REASONS = Object.keys(LOCK_REASONS);
const METRICS = [
  "witness_reads",
  "short_reads",
  "short_writes",
  ...REASONS.map((reason) => `transaction_locks_${reason}`),
];

export const LEADER_HEAD = [
  "main thread µs",
  "witness reads",
  "inline reads",
  "inline commits",
  "lock reasons",
];

export async function leaderUsage(leader: NodeProcess): Promise<LeaderUsage> {
  const { processId } = leader;
  const { body: text } = await leader.request("GET", "/metrics");
  const { cpuMs } = threadUsage(processId).get(`/proc/${processId}/task/${processId}`)!;
  const counters = METRICS.map((name) => [name, metricIn(text, `walraft_${name}_total`) ?? 0]);
  return { mainUs: cpuMs * 1_000, ...Object.fromEntries(counters) };
}

export function usageSince(before: LeaderUsage, after: LeaderUsage): LeaderUsage {
  return Object.fromEntries(Object.entries(after).map(([name, value]) => [name, value - before[name]!]));
}

/** Returns the cells under `LEADER_HEAD`, per call. Inline reads include rehearsals; the rest ran in executors. */
export function leaderCells(rounds: readonly LeaderUsage[], calls: number): string[] {
  if (rounds.length === 0) return LEADER_HEAD.map(() => "");
  const total = (name: string): number => rounds.reduce((sum, each) => sum + each[name]!, 0);
  const reasons = REASONS.map((reason) => [reason, total(`transaction_locks_${reason}`)] as const);
  return [
    whole(total("mainUs") / calls),
    (total("witness_reads") / calls).toFixed(2),
    (total("short_reads") / calls).toFixed(2),
    (total("short_writes") / calls).toFixed(2),
    reasons.flatMap(([reason, count]) => count > 0 ? `${reason} ${count}` : []).join(", "),
  ];
}
