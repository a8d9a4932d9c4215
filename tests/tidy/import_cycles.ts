/**
 * Forbids cycles among imports of values. In such a cycle, the entry point determines the order in which the
 * modules load, so a module may read a constant or extend a class before it exists.
 */
import type { Check } from "./checks.ts";
import { isTest, resolvePath } from "./import_rules.ts";

/**
 * The one allowed cycle. SQL's grammar is recursive, so the MySQL translator is too: a query contains
 * expressions, an expression contains calls and subqueries, and a view or trigger contains statements.
 * `filesMax` keeps the cycle from growing.
 */
const TRANSLATOR = { file: "net/protocols/mysql/sql/expressions/compiler.ts", filesMax: 30 };

/**
 * Matches a static import or re-export, except `import type` and `export type`. An import whose names are all
 * marked `type` counts, because it may still load the module.
 */
const VALUE_IMPORT = /^(?:import|export)\s+(?!type\s)(?:[\w\s,*{}$]+\sfrom\s+)?"(\.[^"\n]+)"/gm;

type Imports = ReadonlyMap<string, readonly string[]>;

export const noImportCycles: Check = (files) => {
  const imports = new Map<string, string[]>();
  for (const [path, text] of files) {
    if (!/\.tsx?$/.test(path) || isTest(path)) continue;
    imports.set(path, [...text.matchAll(VALUE_IMPORT)].map(([, to = ""]) => resolvePath(path, to)));
  }
  return cyclesOf(imports).filter((cycle) => !isAllowed(cycle)).map((cycle) =>
    `${cycle.join(", ")} import each other; move the shared code to a module of its own, or use "import type"`
  );
};

function isAllowed(cycle: readonly string[]): boolean {
  return cycle.includes(TRANSLATOR.file) && cycle.length <= TRANSLATOR.filesMax;
}

/** Returns each group of modules that all load one another. */
function cyclesOf(imports: Imports): string[][] {
  const loaded = new Map([...imports.keys()].map((path) => [path, loadedBy(path, imports)]));
  const cycles: string[][] = [];
  for (const [path, others] of loaded) {
    const cycle = [...others].filter((other) => loaded.get(other)?.has(path)).sort();
    if (cycle[0] === path) cycles.push(cycle);
  }
  return cycles;
}

/** Returns the modules that `path` imports, directly or indirectly. */
function loadedBy(path: string, imports: Imports): Set<string> {
  const loaded = new Set(imports.get(path));
  // Iteration also visits the elements that are added along the way.
  for (const each of loaded) for (const next of imports.get(each) ?? []) loaded.add(next);
  return loaded;
}
