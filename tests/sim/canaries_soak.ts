import { match, ok } from "node:assert/strict";
import { rotating } from "../support/rotation.ts";
import { CANARIES } from "./canaries.ts";
import { canaryRuns } from "./canary_runs.ts";
import { replayCanary, runWithCanary, searchCanary, SEEDS_MAX } from "./plant_canary.ts";
import { WITNESS_CANARIES } from "./witness_canaries.ts";

const runs = canaryRuns();

for (const canary of rotating("canaries", CANARIES, 2)) {
  Deno.test(`The simulator detects a planted bug: ${canary.name}`, async () => {
    const run = runs.get(canary.name);
    if (run !== undefined) {
      if (await replayCanary(canary, run)) return;
      console.error(`The recorded run no longer fails; replace it: deno task sim --canary "${canary.name}"`);
    }
    ok(await searchCanary(canary) !== undefined, `None of ${SEEDS_MAX} seeds detected the bug`);
  });
}

for (const canary of rotating("witness canaries", WITNESS_CANARIES, 1)) {
  Deno.test(`The witness scenes detect a planted bug: ${canary.name}`, async () => {
    const args = [
      "test",
      "--allow-read",
      "--allow-env",
      "--no-check",
      `--filter=${canary.scene}`,
      "tests/sim/witness_safety_test.ts",
    ];
    const { stdout } = await runWithCanary(canary, args);
    match(new TextDecoder().decode(stdout), /Key main\/\w+ is not linearizable/);
  });
}
