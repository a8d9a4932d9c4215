import type { Json } from "../calls/attempt.ts";
import type { CallOptions } from "../values/row_types.ts";

export interface StatisticsOptions extends CallOptions {
  /** `all` (the default) counts since each node started, and `recent` counts the last 5 to 10 minutes. */
  readonly period?: "all" | "recent";
}

/** Counters for the requested period, summed over all nodes. */
export interface StatementTotals {
  /** The number of runs, including failed ones. */
  readonly calls: number;
  /** Failed runs, and failures before or after a run, such as lock timeouts. It can exceed `calls`. */
  readonly errors: number;
  /** Execution time. It excludes waiting for an executor, the write lock or replication. */
  readonly totalMs: number;
  /** Rows returned, or rows changed if that number is larger. */
  readonly rows: number;
  /** Page requests, including those that the cache served. */
  readonly pagesRead: number;
  /** Pages written. A transaction's pages count toward its last write statement. */
  readonly pagesWritten: number;
  /** Rows stepped over in full scans of a table or index. */
  readonly fullScanRows: number;
  /** Rows inserted into automatic indexes, which SQLite builds on each run when an index is missing. */
  readonly autoIndexRows: number;
}

/** Identifies a normalized statement or a procedure. */
export interface StatementIdentity {
  readonly database: string;
  readonly kind: "statement" | "procedure";
  /** The SQL with each value and parameter replaced by `?`, or `CALL module.procedure`. */
  readonly sql: string;
  /** The MySQL statement that was translated to `sql`, without values. */
  readonly mysqlSql?: string;
  /** Whether this is housekeeping by walraft, its console or a driver. */
  readonly internal?: boolean;
  /** Whether `sql` is incomplete, and so cannot be explained. */
  readonly truncated: boolean;
  /**
   * The called `module.procedure`. For a statement, it is the procedure that ran it, if any. The procedure's
   * figures include its statements.
   */
  readonly procedure: string | null;
}

export interface StatementStatistics extends StatementIdentity, StatementTotals {
  /** The 99th percentile of the execution time, accurate to within 20%. */
  readonly p99Ms: number;
}

/** One slow or failed run. */
export interface RecentStatement extends StatementIdentity {
  /** When it ended, in ISO 8601 format. */
  readonly time: string;
  /** The ID of the node that ran it. */
  readonly node: number;
  readonly ms: number;
  /** The message contains no values, so it may be less detailed than the one that the caller received. */
  readonly error: { readonly code: string; readonly message: string } | null;
}

/** A database's totals. They count a procedure call once, without its statements. */
export interface DatabaseStatistics extends StatementTotals {
  readonly name: string;
}

export interface Statistics {
  /** In a fleet, the name of the only cluster that `Client.statistics` covers. */
  readonly cluster?: string | undefined;
  /** Sorted by total time, highest first. */
  readonly statements: readonly StatementStatistics[];
  /** Sorted by total time, highest first. */
  readonly databases: readonly DatabaseStatistics[];
  /** Recent slow runs, newest first. */
  readonly slow: readonly RecentStatement[];
  /** Recent failed runs, newest first. */
  readonly failed: readonly RecentStatement[];
  /** The IDs of nodes that did not respond in time or whose release keeps no statistics for the period. */
  readonly silentMembers: readonly number[];
}

export function periodQuery({ period = "all" }: StatisticsOptions): string {
  return period === "all" ? "" : `?period=${encodeURIComponent(period)}`;
}

export function toStatistics(
  { cluster, statements, databases, slow, failed, silent_members }: Json,
): Statistics {
  return {
    ...typeof cluster === "string" && { cluster },
    statements: (statements as Json[]).map(inCamelCase<StatementStatistics>),
    databases: (databases as Json[]).map(inCamelCase<DatabaseStatistics>),
    slow: (slow as Json[]).map(inCamelCase<RecentStatement>),
    failed: (failed as Json[]).map(inCamelCase<RecentStatement>),
    silentMembers: silent_members as number[],
  };
}

function inCamelCase<T>(json: Json): T {
  const rename = (name: string): string => name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  return Object.fromEntries(Object.entries(json).map(([name, value]) => [rename(name), value])) as T;
}
