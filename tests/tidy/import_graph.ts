import { resolvePath } from "./import_rules.ts";
import type { RepositoryFiles } from "./repository_files.ts";

/** Matches `from "x"`, `import "x"`, `import("x")`, and `new URL("x", import.meta.url)` for workers and assets. */
const REFERENCES = [
  /\bfrom\s+"(\.[^"\n]+)"/g,
  /\bimport\s+"(\.[^"\n]+)"/g,
  /\bimport\(\s*"(\.[^"\n]+)"/g,
  /\bnew URL\(\s*"(\.[^"\n]+)",\s*import\.meta\.url/g,
];

/**
 * Returns the paths that a module references, relative to the repository root. The referenced files do not
 * necessarily exist.
 */
export function referencesOf(path: string, source: string): string[] {
  return REFERENCES.flatMap((pattern) =>
    [...source.matchAll(pattern)].map((match) => resolvePath(path, match[1] ?? ""))
  );
}

/** Returns every module that the `roots` load, directly or indirectly. */
export function reachableFrom(roots: readonly string[], files: RepositoryFiles): Set<string> {
  const reached = new Set<string>();
  const waiting = [...roots];
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    const source = files.get(path);
    if (source === undefined || reached.has(path)) continue;
    reached.add(path);
    waiting.push(...referencesOf(path, source));
  }
  return reached;
}
