/** Quick checks of the explorer's copy of the core, so that a moved file is noticed without running the soak. */
import assert from "node:assert/strict";
import { loadCore } from "./core_copy.ts";
import { PLANTED_BUGS } from "./planted_bugs.ts";

Deno.test("the explorer's copy of the core loads with each planted bug", async () => {
  for (const { name, edit } of PLANTED_BUGS) assert.ok(Object.keys(await loadCore([edit])).length > 0, name);
});

Deno.test("explore rejects an edit that no longer matches the source", async () => {
  const edit = { file: "core/raft/raft.ts", find: "no such passage", replace: "" };
  await assert.rejects(loadCore([edit]), /"no such passage" must occur exactly once/);
});
