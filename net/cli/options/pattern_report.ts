import type { PatternReport } from "../../client/mod.ts";

/** Returns the lines for standard error that list what the patterns of `--databases` did not select. */
export function describePatterns({ undone, unmatched }: PatternReport): string {
  return [
    ...undone.map((name) => `Skipped ${name}: a rollback kept it; specify its exact name to include it\n`),
    ...unmatched.map((pattern) => `No database matches ${pattern}; a name without * creates a database\n`),
  ].join("");
}
