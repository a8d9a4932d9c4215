import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ExecutorFile } from "./executor_file.ts";

Deno.test("ExecutorFile has the requested number of records, and clears a larger earlier pool's records", () => {
  const directory = Deno.makeTempDirSync({ prefix: "walraft-executors-" });
  try {
    const large = new ExecutorFile(directory, 300);
    for (let record = 0; record < 300; record++) {
      strictEqual(large.take(), record);
      large.started(record, 1_000 + record);
    }
    strictEqual(large.take(), undefined);
    large.ended(70);
    strictEqual(large.take(), 70);

    new ExecutorFile(directory, 10);
    deepStrictEqual(new Set(Deno.readFileSync(`${directory}/executors`)), new Set([0]));
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});
