import { deepStrictEqual, equal, notEqual } from "node:assert/strict";
import { jobsOf, scheduled, wholeJobsOf } from "./jobs.ts";
import { PassedJobs, treeHashes } from "./passed_jobs.ts";

function temporaryDirectory() {
  const path = Deno.makeTempDirSync({ prefix: "walraft-test-" });
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}

Deno.test("PassedJobs continues for the same code, and a changed manual resets only its readers", () => {
  using records = temporaryDirectory();
  const open = (code: string, manual: string) =>
    new PassedJobs(records.path, { code, manual }, (file) => file === "core/guide_test.ts");
  const files = jobsOf(["core/a_test.ts", "core/guide_test.ts", "core/interrupted_test.ts"]);
  const [first, second] = wholeJobsOf("tests/sim/sim_soak.ts");
  const jobs = [...files, first!, second!, ...wholeJobsOf("core/a_test.ts")];
  open("c1", "m1").add(scheduled(files.slice(0, 2), 1)[0]!);
  Deno.writeTextFileSync(`${records.path}/c1/passed`, `\n{"file":"core/interr`, { append: true });
  open("c1", "m1").add(first!);
  const passed = (record: PassedJobs) => jobs.filter((job) => record.has(job)).map(({ name }) => name);
  deepStrictEqual(passed(open("c1", "m1")), ["core/a_test.ts", "core/guide_test.ts", first!.name]);
  deepStrictEqual(passed(open("c1", "m2")), ["core/a_test.ts", first!.name]);
  deepStrictEqual(passed(open("c2", "m1")), []);
});

Deno.test("treeHashes() separates the manual from the code, and notices names, contents and permissions", () => {
  using tree = temporaryDirectory();
  Deno.mkdirSync(`${tree.path}/docs`);
  const paths = ["a.ts", "b.ts", "README.md", "docs/chart.svg"];
  const after = (change: () => void) => {
    const before = treeHashes(tree.path, paths);
    change();
    const { code, manual } = treeHashes(tree.path, paths);
    return { code: code !== before.code, manual: manual !== before.manual };
  };
  const write = (path: string, text: string) => () => Deno.writeTextFileSync(`${tree.path}/${path}`, text);
  for (const path of ["README.md", "docs/chart.svg"]) {
    deepStrictEqual(after(write(path, "text")), { code: false, manual: true });
  }
  const rename = () => Deno.renameSync(`${tree.path}/a.ts`, `${tree.path}/b.ts`);
  for (
    const change of [
      write("a.ts", "1"),
      write("a.ts", "2"),
      rename,
      () => Deno.chmodSync(`${tree.path}/b.ts`, 0o755),
    ]
  ) {
    deepStrictEqual(after(change), { code: true, manual: false });
  }
  equal(treeHashes(tree.path, paths.toReversed()).code, treeHashes(tree.path, paths).code);
  notEqual(treeHashes(tree.path, []).code, treeHashes(tree.path, paths).code);
});
