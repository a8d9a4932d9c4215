import type { NodeId } from "../base/ids.ts";
import type { RecentRun } from "../executor/statement_statistics.ts";
import type { Tally, Totals } from "../sql/statistics/tally.ts";

export type ReportedRun = RecentRun & { readonly database: string; readonly node: NodeId };

/** Statement statistics of all nodes. The lists are sorted by total time, or newest first. */
export interface StatisticsReport {
  readonly statements: readonly (Tally & { readonly database: string })[];
  readonly databases: readonly (Totals & { readonly database: string })[];
  readonly slow: readonly ReportedRun[];
  readonly failed: readonly ReportedRun[];
  /** The nodes that did not respond, or whose release keeps no statistics. */
  readonly unreachable: readonly NodeId[];
}
