import { rotating, rotatingSeeds } from "../support/rotation.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { CrashRounds, VICTIMS } from "./crash_rounds.ts";

const TRANSACTIONS = 100;
/** Version 1 gets fewer rounds because few clients still use it. */
const ROUNDS = { 1: VICTIMS.length, 2: 10 } as const;

for (const version of [1, 2] as const) {
  const all = Array.from({ length: ROUNDS[version] }, (_, round) => VICTIMS[round % VICTIMS.length]!);
  const victims = rotating(`mount victims ${version}`, all, Math.ceil(all.length / 4));
  const [seed] = rotatingSeeds(`mount crashes ${version}`, [version], 1) as [number];
  const count = victims.length * TRANSACTIONS;
  Deno.test(`version ${version}: a mounted database survives kill -9 during ${count} transactions (promises 1, 5)`, async () => {
    const random = new SeededRandom(seed);
    await using rounds = await CrashRounds.start(random, version);
    for (const victim of victims) await rounds.run(victim, TRANSACTIONS);
    console.log(`version ${version}: ${rounds.failedCount} commits failed`);
  });
}
