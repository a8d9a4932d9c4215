import { SeededRandom } from "../support/seeded_random.ts";
import { CrashRounds, VICTIMS } from "./crash_rounds.ts";

const TRANSACTIONS = 100;
/** Version 1 gets fewer rounds because few clients still use it. */
const ROUNDS = { 1: VICTIMS.length, 2: 10 } as const;

for (const version of [1, 2] as const) {
  const count = ROUNDS[version] * TRANSACTIONS;
  Deno.test(`version ${version}: a mounted database survives kill -9 during ${count} transactions (promises 1, 5)`, async () => {
    const random = new SeededRandom(version);
    await using rounds = await CrashRounds.start(random, version);
    for (let round = 0; round < ROUNDS[version]; round++) {
      await rounds.run(VICTIMS[round % VICTIMS.length]!, TRANSACTIONS);
    }
    console.log(`version ${version}: ${rounds.failedCount} commits failed`);
  });
}
