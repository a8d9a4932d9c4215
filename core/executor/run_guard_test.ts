import { notStrictEqual, ok } from "node:assert/strict";
import { ShortRuns } from "../../tests/support/inline_runs.ts";
import { CHECKS_MAX } from "./run_guard.ts";

const SEEDS = 60;

Deno.test("an inline statement never blocks the main thread, regardless of its data and parameters", async () => {
  const runs = await ShortRuns.open();
  let stopped = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    for (const { sql, outcome, pageReads } of await runs.run(seed)) {
      // The first page is read without polling the guard.
      ok(pageReads <= CHECKS_MAX + 1, `seed ${seed}: ${pageReads} pages for ${sql}`);
      notStrictEqual(outcome, "engine_failed", sql);
      if (outcome === "cancelled") stopped++;
    }
  }
  ok(stopped > SEEDS, "most of the statements should need stopping");
});
