import type { NodeId } from "../base/ids.ts";
import type { RecentRun } from "../executor/monitoring/statement_statistics.ts";
import type { Tally, Totals } from "../sql/statistics/tally.ts";

export type ReportedRun = RecentRun & MysqlText & { readonly database: string; readonly node: NodeId };

export interface MysqlText {
  /** The normalized MySQL statement that was translated to this statement, if it is known. */
  readonly mysqlSql?: string | undefined;
}

export interface KeptText {
  /** Becomes false when the node evicts the text. */
  readonly isKept: boolean;
}

/** Statement statistics of all nodes. The lists are sorted by total time, or newest first. */
export interface StatisticsReport {
  readonly statements: readonly (Tally & MysqlText & { readonly database: string })[];
  readonly databases: readonly (Totals & { readonly database: string })[];
  readonly slow: readonly ReportedRun[];
  readonly failed: readonly ReportedRun[];
  /** The nodes that did not respond, or whose release keeps no statistics for the period. */
  readonly unreachable: readonly NodeId[];
}
