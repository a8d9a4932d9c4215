import type { PatternReport } from "../../client/mod.ts";

/**
 * Returns notes about the `--databases` patterns, for standard error. They list any skipped databases and any
 * patterns that matched nothing.
 */
export function describePatterns({ paused, unmatched }: PatternReport, databases: readonly string[]): string {
  // Next to a name, such as a template's, a pattern is expected to match nothing at first.
  const describeUnmatched = databases.every((name) => name.includes("*"))
    ? (pattern: string) => `No database matches ${pattern}; a name without * creates a database\n`
    : (pattern: string) => `Skipped ${pattern}: it matches no database yet\n`;
  return [
    ...paused.map((name) => `Skipped ${name}: it is a paused copy; specify its exact name to include it\n`),
    ...unmatched.map(describeUnmatched),
  ].join("");
}

/** A summary names at most this many failed databases. Each also has a line with its error. */
const FAILED_NAMED_MAX = 10;

/** Returns the part of a summary such as `2 failed (acme, globex)`. */
export function describeFailed(names: readonly string[]): string {
  if (names.length === 0) return "0 failed";
  const named = names.toSorted().slice(0, FAILED_NAMED_MAX).join(", ");
  return `${names.length} failed (${named}${names.length > FAILED_NAMED_MAX ? ", …" : ""})`;
}
