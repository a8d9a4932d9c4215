import type { DatabaseInfo } from "./cluster/cluster_types.ts";

/** Reports the databases that wildcard patterns skipped and the patterns that matched nothing. */
export interface PatternReport {
  /** The databases that matched a pattern but were skipped because they are copies saved by a rollback. */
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
 * Selects databases by name or pattern. The settings database and the copies kept by a rollback can be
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
  const undone: string[] = [];
  for (const database of databases) {
    const { name } = database;
    const matches = wildcards.filter(({ expression }) => expression.test(name));
    if (named.has(name) || (matches.length > 0 && !database.undone && name !== SETTINGS_DATABASE)) {
      selected.push(database);
      for (const { pattern } of matches) unmatched.delete(pattern);
    } else if (matches.length > 0 && database.undone) undone.push(name);
  }
  return { selected, undone, unmatched: [...unmatched] };
}

function toExpression(pattern: string): RegExp {
  return new RegExp(`^${pattern.replace(/[^\w*]/g, "\\$&").replace(/\*+/g, ".*")}$`);
}
