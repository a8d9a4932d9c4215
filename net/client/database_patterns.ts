import type { DatabaseInfo } from "./cluster/cluster_types.ts";

/** Reports the databases that wildcard patterns skipped and the patterns that matched nothing. */
export interface PatternReport {
  /** The databases that matched a pattern but were skipped because they are paused. */
  readonly paused: readonly string[];
  /** Those among them that a rollback saved. */
  readonly undone: readonly string[];
  /** Patterns that selected no database. */
  readonly unmatched: readonly string[];
}

export interface PatternMatch extends PatternReport {
  /** The selected databases, in their original order. */
  readonly selected: readonly DatabaseInfo[];
}

/** The database that stores the cluster's tokens and quotas. */
export const SETTINGS_DATABASE = "_walraft";

/**
 * Selects databases by name or pattern. The settings database and paused copies can be
 * selected only by their exact names.
 */
export function matchDatabases(
  databases: readonly DatabaseInfo[],
  patterns: readonly string[],
): PatternMatch {
  const named = new Set(patterns);
  const wildcards = [...named].filter((pattern) => pattern.includes("*"))
    .map((pattern) => ({ pattern, expression: toExpression(pattern) }));
  const unmatched = new Set(wildcards.map(({ pattern }) => pattern));
  const selected: DatabaseInfo[] = [];
  const skipped: DatabaseInfo[] = [];
  for (const database of databases) {
    const { name } = database;
    const matches = wildcards.filter(({ expression }) => expression.test(name));
    if (named.has(name) || (matches.length > 0 && !database.paused && name !== SETTINGS_DATABASE)) {
      selected.push(database);
      for (const { pattern } of matches) unmatched.delete(pattern);
    } else if (matches.length > 0 && database.paused) skipped.push(database);
  }
  const undone = skipped.filter((each) => each.undone).map(({ name }) => name);
  return { selected, paused: skipped.map(({ name }) => name), undone, unmatched: [...unmatched] };
}

function toExpression(pattern: string): RegExp {
  return new RegExp(`^${pattern.replace(/[^\w*]/g, "\\$&").replace(/\*+/g, ".*")}$`);
}
