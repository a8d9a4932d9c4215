/** Finds the source lines that differ from a commit, including uncommitted changes and new files. */
import { spawnSync } from "node:child_process";

const ROOT = new URL("../../", import.meta.url);
/** The diff of a whole release is a few megabytes. */
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024;

/** Both lines are included. */
export interface LineRange {
  readonly first: number;
  readonly last: number;
}

/** Returns the changed ranges of each file. Throws if Git does not know the commit. */
export function changedLines(commit: string): Map<string, LineRange[]> {
  const options = ["--unified=0", "--find-renames", "--no-prefix", "--no-color", "--no-ext-diff"];
  const ranges = addedRanges(git("diff", ...options, "--end-of-options", commit, "--"));
  for (const file of git("ls-files", "--others", "--exclude-standard").split("\n")) {
    ranges.set(file, [{ first: 1, last: Infinity }]);
  }
  return ranges;
}

/** Returns the added lines of a diff that has no context lines and no path prefixes. */
export function addedRanges(diff: string): Map<string, LineRange[]> {
  const ranges = new Map<string, LineRange[]>();
  for (const section of diff.split(/^diff --git /m)) {
    const file = /^\+\+\+ (.*)/m.exec(section)?.[1];
    const added = [...section.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))? @@/gm)]
      .map(([, first, count = 1]) => ({ first: Number(first), last: Number(first) + Number(count) - 1 }))
      .filter(({ first, last }) => first <= last);
    if (file !== undefined && added.length > 0) ranges.set(file, added);
  }
  return ranges;
}

function git(...args: readonly string[]): string {
  const result = spawnSync("git", args, { cwd: ROOT, encoding: "utf8", maxBuffer: OUTPUT_BYTES_MAX });
  if (result.status !== 0) throw result.error ?? new Error(result.stderr.trim());
  return result.stdout;
}
