import type { PatternReport } from "../../client/mod.ts";

/**
 * Returns notes about the `--databases` patterns, for standard error. They list any skipped databases and any
 * patterns that matched nothing.
 */
export function describePatterns({ undone, unmatched }: PatternReport): string {
  return [
    ...undone.map((name) => `Skipped ${name}: a rollback kept it; specify its exact name to include it\n`),
    ...unmatched.map((pattern) => `No database matches ${pattern}; a name without * creates a database\n`),
  ].join("");
}
