import type { PatternReport } from "../../client/mod.ts";

/**
 * Returns lines for standard error that list the databases that `--databases` patterns skipped and the
 * patterns that matched nothing.
 */
export function describePatterns({ undone, unmatched }: PatternReport): string {
  return [
    ...undone.map((name) => `Skipped ${name}: a rollback kept it; specify its exact name to include it\n`),
    ...unmatched.map((pattern) => `No database matches ${pattern}; a name without * creates a database\n`),
  ].join("");
}
