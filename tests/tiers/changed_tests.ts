/** Selects the tests for a change. */
import { isTest } from "../tidy/import_rules.ts";
import { directoryOf } from "../tidy/repository_files.ts";
import { CHANGE_MAP } from "./change_map.ts";
import { isManual, type TestCode } from "./test_code.ts";
import { isTestFile } from "./tiers.ts";

/** Returns the tests that a change of this path selects. The path may no longer exist. */
export function testsFor(path: string, tests: readonly string[], code: TestCode): string[] {
  if (isManual(path)) return tests.filter((test) => code.readsManual(test));
  if (isTestFile(path)) return tests.filter((test) => test === path);
  const assigned = Object.entries(CHANGE_MAP).filter(([source]) => path.startsWith(source));
  const prefixes = assigned.flatMap(([, targets]) => prefixesOf(targets));
  const importers = isTest(path) ? tests.filter((test) => code.filesOf(test).has(path)) : [];
  // No test imports a golden file, or a program in another language.
  if (importers.length === 0) prefixes.push(...nearestTests(path, code));
  return [
    ...new Set([...importers, ...tests.filter((test) => prefixes.some((each) => test.startsWith(each)))]),
  ];
}

/** Expands an entry of the map to the paths with which its tests start. */
export function prefixesOf(targets: string): string[] {
  return targets.split(/\s+/).filter(Boolean).map((each) =>
    /^(core|net|bench)\//.test(each) ? each : `tests/${each}`
  );
}

/** Returns the path's directory, or its nearest parent with tests. A top-level directory would select too many. */
function nearestTests(path: string, code: TestCode): string[] {
  for (
    let directory = directoryOf(path);
    /\/./.test(directory);
    directory = directoryOf(directory.slice(0, -1))
  ) {
    if (code.hasTestsIn(directory)) return [directory];
  }
  return [];
}
