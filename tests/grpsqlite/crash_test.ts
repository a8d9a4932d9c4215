import { SeededRandom } from "../support/seeded_random.ts";
import { CrashRounds } from "./crash_rounds.ts";

Deno.test("a mount fails over to the new leader, and its database stays intact (promise 5)", async () => {
  await using rounds = await CrashRounds.start(new SeededRandom(1), 2);
  await rounds.run("leader", 40);
});
