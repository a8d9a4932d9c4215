import { deepStrictEqual } from "node:assert/strict";
import { jobsOf, scheduled } from "./jobs.ts";
import { Progress } from "./progress.ts";

Deno.test("a failure is printed with its file before the job ends, however the output is split", () => {
  const output = [
    "(CPU time) ... ok (1ms)",
    "first ... \x1b[32mok\x1b[0m (1ms)",
    "(CPU time) ... ok (1ms)",
    "second ...",
    "  a step ... FAILED (1ms)",
    "second ... \x1b[31mFAILED\x1b[0m (due to 1 failed step) (2ms)",
    "third ...",
  ].join("\n");
  const job = scheduled(jobsOf(["core/a_test.ts", "core/b_test.ts"]), 1)[0]!;
  for (const chunks of [[output], [...output]]) {
    const printed: string[] = [];
    const progress = new Progress([job], {}, (line) => printed.push(line));
    chunks.forEach(progress.follow(job));
    progress.printTotals(5);
    deepStrictEqual(printed, [
      "FAILED second\n  deno task test core/b_test.ts --filter='second'",
      "   5 s  files: 1 of 2, passed: 1, failed: 1",
    ]);
  }
});
