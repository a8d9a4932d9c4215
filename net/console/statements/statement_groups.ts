/** Groups equal statements across databases. Otherwise, one statement would fill a list with a row per tenant. */
import type { StatementIdentity, StatementStatistics } from "../../client/mod.ts";

const SUMMED = ["calls", "errors", "totalMs", "rows", "pagesRead", "pagesWritten"] as const;

interface StatementGroup {
  /** The statement in the database where it took the most time. */
  readonly top: StatementStatistics;
  /** The sums over the databases, with the highest p99. */
  readonly totals: StatementStatistics;
  readonly databaseCount: number;
}

export function groupKeyOf({ procedure, sql }: StatementIdentity): string {
  return JSON.stringify([procedure, sql]);
}

/** Both the statements and the groups are sorted by total time, highest first. */
export function groupStatements(statements: readonly StatementStatistics[]): StatementGroup[] {
  return Array.from(Map.groupBy(statements, groupKeyOf).values(), (group) => {
    const totals = { ...group[0]!, p99Ms: group.reduce((most, { p99Ms }) => Math.max(most, p99Ms), 0) };
    for (const field of SUMMED) totals[field] = group.reduce((sum, each) => sum + each[field], 0);
    return { top: group[0]!, totals, databaseCount: group.length };
  }).sort((a, b) => b.totals.totalMs - a.totals.totalMs);
}
