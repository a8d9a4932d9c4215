import { deepStrictEqual, ok } from "node:assert/strict";
import { readyToStart, RELEASE_0_7, releaseStep } from "../cluster/older_program.ts";
import { isRotating, rotatingSeeds } from "../support/rotation.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { Application, startNodes } from "./clients.ts";
import { INVARIANTS } from "./invariants.ts";

const [SEED = 1] = rotatingSeeds("isolation", [1], 1);

Deno.test(`concurrent transactions keep the invariants of applications (seed ${SEED})`, async (test) => {
  await using cluster = await startNodes();
  for (const [name, run] of Object.entries(INVARIANTS)) {
    await test.step(name, async () => {
      using application = await Application.create(cluster, name, new SeededRandom(SEED));
      deepStrictEqual(await run(application), []);
    });
  }
});

Deno.test("the invariants expose the wrong commits of 0.7.0", { ignore: isRotating }, async (test) => {
  await releaseStep(test, RELEASE_0_7, async (release) => {
    await using cluster = await startNodes((await readyToStart(release)).program);
    const broken = [];
    for (const [name, run] of Object.entries(INVARIANTS)) {
      using application = await Application.create(cluster, name, new SeededRandom(SEED));
      if ((await run(application)).length > 0) broken.push(name);
    }
    for (const name of ["running_balance", "latest_row", "changed_column", "recreated_database"]) {
      ok(broken.includes(name), `${name} is not among ${broken}`);
    }
  });
});
