import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { PoolFixture } from "../../../tests/support/pool_fixture.ts";
import { IDLE_COPY_MS_MAX } from "../pool/pool_timing.ts";

/** Runs a query for 5 ms, and returns its executor. */
async function run(bench: PoolFixture, sql: string, { usesCopy = false, isDemoted = false } = {}) {
  const counts = bench.executors.map(({ reads }) => reads.length);
  const result = bench.read(sql);
  const executor = bench.executors.find(({ reads }, at) => reads.length > (counts[at] ?? 0))!;
  if (usesCopy) executor.answer({ kind: "copy_used", jobId: executor.reads.at(-1)!.jobs[0]!.jobId });
  if (isDemoted) executor.answer({ kind: "cpu_used", cpuMs: 2_000 });
  executor.cpuMs = 5;
  executor.finish();
  await result;
  return executor;
}

for (const isDemoted of [false, true]) {
  Deno.test(`searches go to the executor with the copy, which stays alive (demoted: ${isDemoted})`, async () => {
    const bench = await PoolFixture.withAll();
    const holder = await run(bench, "CALL docs.search(?)", { usesCopy: true, isDemoted });
    const chosen = [];
    for (const sql of ["SELECT 1", "CALL docs.search(?)", "SELECT id FROM vector_top_k('i', '[1]', 1)"]) {
      chosen.push(await run(bench, sql) === holder);
    }
    deepStrictEqual(chosen, [false, true, true]);
    const wait = (milliseconds: number) => {
      for (let step = 0; step < 3; step++) {
        bench.clock.advance(milliseconds / 3);
        bench.pool.tick();
      }
    };
    wait(IDLE_COPY_MS_MAX - 3_000);
    strictEqual(holder.isTerminated, false);
    const closeCount = () => holder.messages.filter(({ kind }) => kind === "close").length;
    const before = closeCount();
    wait(6_000);
    ok(closeCount() > before);
  });
}
