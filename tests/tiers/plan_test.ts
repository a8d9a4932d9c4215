import { deepStrictEqual, ok, throws } from "node:assert/strict";
import { repositoryFiles } from "../tidy/repository_files.ts";
import { selectFiles } from "./jobs.ts";
import { planOf, releaseJobs, soakJobs, testsForChange } from "./plan.ts";
import { PROGRAMS, TestCode } from "./test_code.ts";
import { CORE_FILES, SOAK_PARTS, STORED_RELEASES, TAKING_TURNS } from "./tiers.ts";

const files = await repositoryFiles();
const all = [...files.keys()];
const code = new TestCode(files);
const ci = selectFiles(all, [], "ci");
const added = (...changed: string[]) =>
  testsForChange(changed, ci, code).filter((test) => !CORE_FILES.includes(test));

Deno.test("a change selects the fixed core, its directory's tests and those that the map assigns", () => {
  deepStrictEqual(testsForChange([], ci, code), CORE_FILES);
  deepStrictEqual(added("net/protocols/line/deleted.ts"), ["tests/cluster/line_test.ts"]);
  deepStrictEqual(added("tests/cluster/tls_test.ts"), ["tests/cluster/tls_test.ts"]);
  const forLog = added("core/log/log.ts");
  ok(forLog.includes("tests/sim/sim_soak.ts"));
});

Deno.test("a changed fixture, golden file or page selects the tests that use it", () => {
  deepStrictEqual(added("tests/grpsqlite/crash_rounds.ts"), [
    "tests/grpsqlite/crash_soak.ts",
    "tests/grpsqlite/crash_test.ts",
  ]);
  ok(added("tests/formats/v12/mount.json").includes("tests/formats/released_formats_test.ts"));
  const forManual = added("docs/failover.md");
  // This test reads the page through a fixture.
  ok(
    forManual.includes("tests/clients/restarts_test.ts") && !forManual.includes("tests/cluster/line_test.ts"),
  );
});

Deno.test("a selection names only the programs that its tests need, and .ci/install knows each", () => {
  deepStrictEqual(code.programsOf(["tests/cluster/line_test.ts"]), []);
  deepStrictEqual(code.programsOf(["tests/mount/takeover_test.ts"]), ["fusermount3", "sqlite3"]);
  deepStrictEqual(code.programsOf(ci), PROGRAMS);
  const installable = files.get(".ci/install")!.matchAll(/^(?:if )?(?:needs|wants) ([\w.-]+)/gm);
  deepStrictEqual(Array.from(installable, ([, name]) => name).sort(), PROGRAMS);
});

Deno.test("the release check has every file outside the first tier, and upgrades without a rotation", () => {
  const jobs = releaseJobs(all, "e607fefe");
  deepStrictEqual(new Set(jobs.flatMap((job) => job.files)), new Set(selectFiles(all, [], "extended")));
  const upgrades = jobs.filter((job) => job.files.includes(STORED_RELEASES));
  deepStrictEqual(
    upgrades.map(({ environment }) => [environment.TEST_ROTATION, environment.TEST_PART]),
    [1, 2, 3].map((part) => ["", `${part}/3`]),
  );
});

Deno.test("the soak has every file with a matrix or a reduced size", () => {
  const soaked = new Set(soakJobs(all, code).flatMap((job) => job.files));
  const expected = [
    ...Object.keys(SOAK_PARTS),
    "tests/cluster/upgrade_features_test.ts",
    "core/log/log_crash_test.ts",
  ];
  deepStrictEqual(expected.filter((file) => !soaked.has(file)), []);
  ok(!soaked.has("tests/cluster/line_test.ts"));
});

Deno.test("planOf() rejects paths for a run that must be complete", () => {
  throws(() => planOf({ paths: ["core"], soak: true }, files), /remove the paths/);
});

Deno.test("only costly process tests take turns, and each gets its turn", () => {
  const omissions = Array.from(
    { length: 12 },
    (_, hash) => planOf({ paths: [], tier: "ci", rotation: `${hash}` }, files).omitted,
  );
  deepStrictEqual(new Set(omissions.map(String)).size, TAKING_TURNS.groups);
  deepStrictEqual(ci.filter((file) => omissions.every((omitted) => omitted.includes(file))), []);
  const always = [
    ...CORE_FILES,
    "tests/sim/sim_soak.ts",
    "tests/node/corruption_test.ts",
    "tests/cluster/line_test.ts",
  ];
  deepStrictEqual(always.filter((file) => omissions.flat().includes(file)), []);
  deepStrictEqual(planOf({ paths: [], tier: "ci" }, files).omitted, []);
});
