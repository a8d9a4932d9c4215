import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { reachableFrom } from "../tidy/import_graph.ts";
import { repositoryFiles } from "../tidy/repository_files.ts";
import { costsByFile } from "./cpu_time.ts";
import { jobsOf, scheduled, secondsOf, selectFiles, wholeJobsOf } from "./jobs.ts";
import { slowFiles } from "./recorded_times.ts";
import { parseReport, replayCommand } from "./report.ts";
import { isPlacedByCost, isTestFile, SERVING_FILES } from "./tiers.ts";

const files = await repositoryFiles();
const all = [...files.keys()];

Deno.test("the first and the extended tier together run every test file once", () => {
  const jobs = (["first", "extended"] as const).flatMap((tier) =>
    scheduled(jobsOf(selectFiles(all, [], tier)), 3)
  );
  deepStrictEqual(
    jobs.flatMap((job) => job.files).sort(),
    [...all.filter(isTestFile), ...SERVING_FILES].sort(),
  );
});

Deno.test("selectFiles() rejects a test file that belongs to no tier", () => {
  for (
    const file of ["tests/new/a_test.ts", "net/a_soak.ts", "net/a_test.tsx", "core/a.test.ts", "test.js"]
  ) {
    throws(
      () => selectFiles([...all, file], ["core/raft"], undefined),
      { message: /^No tier includes / },
      file,
    );
  }
});

Deno.test("selectFiles() selects a directory's tests, and a soak only by its name or tier", () => {
  const some = ["core/a.ts", "core/a_soak.ts", "core/a_test.ts", "tests/cluster/b_test.ts"];
  deepStrictEqual(selectFiles(some, [], undefined), ["core/a_test.ts"]);
  deepStrictEqual(selectFiles(some, ["core", "tests/cluster"], undefined), some.slice(2));
  deepStrictEqual(selectFiles(some, ["core/a_soak.ts"], undefined), ["core/a_soak.ts"]);
  deepStrictEqual(selectFiles(some, ["core"], "ci"), ["core/a_soak.ts"]);
  throws(() => selectFiles(some, ["core", "cor"], undefined), /Found no tests in cor;/);
});

Deno.test("the first tier needs no program that CI installs", () => {
  const needsProgram = (tests: string[]) =>
    reachableFrom(tests, files).has("tests/support/installed_program.ts");
  const first = [...selectFiles(all, [], "first"), ...all.filter(isPlacedByCost)];
  // Following each file's imports separately takes seconds, so it is done only to name the culprit.
  const needy = needsProgram(first) ? first.filter((file) => needsProgram([file])) : [];
  ok(files.has("tests/support/installed_program.ts"));
  deepStrictEqual(needy, []);
});

Deno.test("the first tier tests three real nodes, every core promise and every protocol", () => {
  const first = selectFiles(all, [], "first");
  ok(first.includes("tests/cluster/main_job_test.ts"));
  const sources = first.filter((file) => file.startsWith("core/")).map((file) => files.get(file)).join();
  const promises = files.get("core/README.md")!.match(/promise \d+/g)!;
  deepStrictEqual(promises.filter((promise) => !sources.includes(promise)), []);
  const protocols = new Set(all.flatMap((file) => /^net\/protocols\/\w+\//.exec(file)?.[0] ?? []));
  deepStrictEqual([...protocols].filter((path) => !first.some((file) => file.startsWith(path))), []);
});

Deno.test("slowFiles() selects the same files on a faster machine", () => {
  for (const speed of [1, 4]) {
    const seconds = { large: 24 / speed, small: 1 / speed, medium: 3 / speed, next: 4 / speed };
    deepStrictEqual([...slowFiles(seconds, 1 / 8)], ["next", "large"]);
  }
});

Deno.test("a failed step is reported once, with a command that replays its test", () => {
  const tests = parseReport(`
    <testcase name="a node&apos;s log" classname="./core/b_test.ts" time="0.028" line="1" col="6">
      <failure message="1 test step failed">1 test step failed.</failure>
    </testcase>
    <testcase name="1 &gt; 0" classname="./core/a_test.ts" time="1.500" line="3" col="6">
    </testcase>
    <testcase name="MinIO" classname="./tests/contracts/store.ts" time="0.000" line="2" col="6">
      <skipped/>
    </testcase>
    <testcase name="a node&apos;s log &gt; step" classname="./core/b_test.ts" time="0.002" line="1" col="47">
      <failure message="Uncaught Error">Error</failure>
    </testcase>`);
  deepStrictEqual(tests.map(({ outcome }) => outcome), ["failed", "passed", "skipped"]);
  deepStrictEqual(tests.map(({ errors }) => errors), [["1 test step failed.", "Error"], [], []]);
  const job = scheduled(jobsOf(["core/a_test.ts", "core/b_test.ts"]), 1)[0]!;
  strictEqual(
    replayCommand(job, tests[0], { rotation: "e607fefe", program: "walraft.js" }),
    `deno task test core/b_test.ts --rotation e607fefe --bundle --filter='a node'\\''s log'`,
  );
  strictEqual(
    replayCommand(job, tests[2], {}),
    "deno task test core/a_test.ts core/b_test.ts --filter='MinIO'",
  );
});

Deno.test("a part of the soak is replayed without the run's rotation", () => {
  strictEqual(
    replayCommand(wholeJobsOf("tests/sim/sim_soak.ts")[1]!, undefined, { rotation: "e607fefe" }),
    "TEST_SIZES=full TEST_PART=2/20 deno task test tests/sim/sim_soak.ts",
  );
});

Deno.test("costsByFile() charges each file the time since the previous mark", () => {
  deepStrictEqual(Object.fromEntries(costsByFile("5 4 \n6 4.5 a_test.ts\n16 7 b_test.ts\n")), {
    "a_test.ts": { seconds: 1, cpuSeconds: 0.5 },
    "b_test.ts": { seconds: 10, cpuSeconds: 2.5 },
  });
  deepStrictEqual([...costsByFile("")], []);
});

Deno.test("scheduled() starts the longest job first, and gives the shared processes equal work", () => {
  const jobs = scheduled(jobsOf(selectFiles(all, [], "ci")), 2);
  const seconds = jobs.map(secondsOf);
  deepStrictEqual(seconds, seconds.toSorted((a, b) => b - a));
  const [one = 0, two = 0] = jobs.filter(({ runs }) => runs === "together").map(secondsOf);
  ok(two > 0.98 * one, `${one} and ${two} s`);
});
