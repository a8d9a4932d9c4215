/** Checks the map from directories to tests, which `.ci/run --since` relies on. */
import { deepStrictEqual } from "node:assert/strict";
import { CHANGE_MAP } from "../tiers/change_map.ts";
import { prefixesOf, testsFor } from "../tiers/changed_tests.ts";
import { jobsOf, secondsOf, selectFiles } from "../tiers/jobs.ts";
import { isManual, TestCode } from "../tiers/test_code.ts";
import { CORE_FILES, isPlacedByCost } from "../tiers/tiers.ts";
import { isTest } from "./import_rules.ts";
import { directoryOf, repositoryFiles } from "./repository_files.ts";
import { testsForChange } from "../tiers/plan.ts";

const files = await repositoryFiles();
const all = [...files.keys()];
const code = new TestCode(files);
/** One file of each source directory. */
const sources = new Map(
  all.filter((path) => /^(core|net)\//.test(path) && !isTest(path) && !isManual(path))
    .map((path) => [directoryOf(path), path]),
).values().toArray();

/** Returns the tests that no change to the source would select. */
function unreached(tests: readonly string[]): string[] {
  const reached = new Set(
    [...sources, ...Object.keys(CHANGE_MAP)].flatMap((path) => testsFor(path, tests, code)),
  );
  return tests.filter((test) => !reached.has(test) && !CORE_FILES.includes(test));
}

Deno.test("tidy: tests/tiers/change_map.ts assigns every test of the CI tier to a directory", () => {
  deepStrictEqual(unreached(selectFiles(all, [], "ci")), []);
  deepStrictEqual(unreached(["tests/cluster/brand_new_test.ts"]), ["tests/cluster/brand_new_test.ts"]);
});

Deno.test("tidy: tests/tiers/change_map.ts covers every source directory, and names only what exists", () => {
  const keys = Object.keys(CHANGE_MAP);
  deepStrictEqual(sources.filter((path) => !keys.some((key) => path.startsWith(key))), []);
  deepStrictEqual(keys.filter((key) => !all.some((path) => path.startsWith(key))), []);
  // A new measurement may move any of the in-process files to the CI tier.
  const tests = [...selectFiles(all, [], "ci"), ...all.filter(isPlacedByCost)];
  const prefixes = Object.values(CHANGE_MAP).flatMap(prefixesOf);
  deepStrictEqual(prefixes.filter((prefix) => !tests.some((test) => test.startsWith(prefix))), []);
});

Deno.test("tidy: by the recorded costs, a change to one source directory is checked in 20 minutes on two cores", () => {
  const FIRST_STEPS_MINUTES = 4;
  const tests = selectFiles(all, [], "ci");
  const minutes = sources.map((path) => {
    const jobs = jobsOf(testsForChange([path], tests, code), "1").filter(({ runs }) => runs !== "background");
    return [
      directoryOf(path),
      FIRST_STEPS_MINUTES + jobs.reduce((sum, job) => sum + secondsOf(job), 0) / 120,
    ] as const;
  });
  deepStrictEqual(minutes.filter(([, each]) => each > 20), []);
});
