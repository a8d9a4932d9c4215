import { deepStrictEqual, match } from "node:assert/strict";
import { runWithCanary } from "../../../tests/sim/plant_canary.ts";
import { RECORDING_CANARIES } from "../../../tests/sim/recording_canaries.ts";
import { start } from "../../../tests/support/large_transactions.ts";
import { LIVE_SCHEMA, randomChange, randomQuery } from "../../../tests/support/live_workload.ts";
import { compareWithReruns } from "../../../tests/support/recording_fixture.ts";
import { rotating, rotatingSeeds } from "../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Subscription } from "../../../tests/support/subscription.ts";
import { ENGINE_NAMES } from "../engine.ts";

for (const engine of ENGINE_NAMES) {
  // Four consecutive seeds cover all page sizes, so a rotating run covers half of them.
  for (const seed of rotatingSeeds(`recording on ${engine}`, [8, 9, 10, 11, 12, 13, 14, 15], 2)) {
    Deno.test(`${engine}: recorded results equal ordinary results, seed ${seed}`, async () => {
      await compareWithReruns(engine, seed, 130);
    });
  }
}

for (const seed of rotatingSeeds("recording on a follower", [1, 2], 1)) {
  Deno.test(`a follower's live results survive spilled transactions and rollbacks, seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    const cluster = await start(2, { retainMs: 600_000 });
    for (const sql of LIVE_SCHEMA) await cluster.execute(sql);
    const queries = Array.from({ length: 60 }, () => randomQuery(random));
    const subscriptions = queries.map((sql) => new Subscription(cluster.node(2), sql));
    for (let step = 1, index = 0; step <= 80; step++) {
      const statements = Array.from(
        { length: random.pick([1, 1, 4, 30]) },
        () => ({ sql: randomChange(random, step), parameters: [] }),
      );
      const written = await cluster.finish(cluster.write(1, "", { kind: "batch", statements }));
      if (step % 30 === 15) await cluster.checkpoint(2);
      if (step % 30 === 25) index = written.index;
      if (step % 30 === 0) {
        await cluster.finish(
          cluster.node(1).rollback("main", { target: { index }, keepAs: `kept${step}`, timeoutMs: 10_000 }),
        );
      }
      await cluster.advance(500);
      const expected = await Promise.all(queries.map((sql) => cluster.rows(1, sql)));
      deepStrictEqual(subscriptions.map(({ rows, error }) => error ?? rows), expected, `step ${step}`);
    }
    await cluster.close();
  });
}

for (const canary of rotating("recording canaries", RECORDING_CANARIES, 1)) {
  Deno.test(`The recording tests detect a planted bug: ${canary.name}`, async () => {
    const args = ["test", "--allow-read", "--allow-env", "--no-check", "--fail-fast", "core/sql/recording"];
    const { stdout } = await runWithCanary(canary, args);
    // A module that fails to load is reported without a duration.
    match(new TextDecoder().decode(stdout), /\.\.\. FAILED \(\d/);
  });
}
