/** Tests how `SqlPool` schedules queries that take more than 1 ms, such as table scans. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PoolFixture, type ScriptedExecutor } from "../../../tests/support/pool_fixture.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";

/** Sends a query, and returns the executor that received it. */
function send(bench: PoolFixture, sql: string): [ScriptedExecutor, Promise<string>] {
  const counts = bench.executors.map(({ reads }) => reads.length);
  const response = bench.read(sql, { deadlineMs: Infinity });
  return [bench.executors.find(({ reads }, at) => reads.length > (counts[at] ?? 0))!, response];
}

/** Runs a query that takes `cpuMs`, and returns its executor. */
async function run(bench: PoolFixture, sql: string, cpuMs: number): Promise<ScriptedExecutor> {
  const [executor, response] = send(bench, sql);
  executor.cpuMs = cpuMs;
  executor.finish();
  await response;
  return executor;
}

function demotedCount({ executors }: PoolFixture): number {
  return executors.filter(({ isEvictable }) => isEvictable).length;
}

/** Returns a fixture in which `scan` is known to take 20 ms, and the executor that measured it is busy. */
async function withBusyExecutor(): Promise<PoolFixture> {
  const bench = await PoolFixture.withAll();
  await run(bench, "scan", 20);
  send(bench, "other");
  return bench;
}

/** Scans once a second for a while, and returns for each executor that started whether it has ended. */
async function scanRepeatedly(bench: PoolFixture): Promise<boolean[]> {
  for (let second = 0; second < 200; second++) {
    for (const executor of bench.executors.filter(({ isUp }) => !isUp)) {
      executor.isUp = true;
      executor.answer({ kind: "ready" });
    }
    await run(bench, "scan", 20);
    bench.clock.advance(1_000);
    bench.pool.tick();
  }
  return bench.executors.map(({ isTerminated }) => isTerminated);
}

for (const [database, count] of [["main", 1], [SETTINGS_DATABASE, 1], ["other", 3]] as const) {
  for (const kind of ["query", "write"]) {
    Deno.test(`SqlPool keeps ${count} executors for one client's scans after a ${kind} in ${database}`, async () => {
      const bench = new PoolFixture(8);
      if (database !== "main") bench.create(database);
      if (kind === "write") {
        bench.write(bench.store.find(database)!.id);
        bench.reader(0).finishWrite();
      } else {
        void bench.read("first", { database });
        bench.reader(0).finish();
      }
      deepStrictEqual(await scanRepeatedly(bench), Array(count).fill(false));
    });
  }
}

Deno.test("SqlPool starts a second executor for one database once its only executor is demoted", () => {
  const bench = new PoolFixture(8);
  bench.reader(0).answer({ kind: "ready" });
  bench.clock.advance(1_000);
  const [executor] = send(bench, "slow");
  strictEqual(bench.executors.length, 1);
  executor.answer({ kind: "cpu_used", cpuMs: 100 });
  strictEqual(bench.executors.length, 2);
});

Deno.test("SqlPool demotes no further executor once a query with one slow run is fast again", async () => {
  const bench = await PoolFixture.withAll();
  await run(bench, "scan", 150);
  await run(bench, "scan", 20);
  strictEqual(demotedCount(bench), 1);
  for (let i = 0; i < 2; i++) send(bench, "scan");
  strictEqual(demotedCount(bench), 1);
});

Deno.test("SqlPool tolerates only an executor's first three slow runs of a query that is fast elsewhere", async () => {
  const bench = await withBusyExecutor();
  const cold = await run(bench, "scan", 250);
  for (let i = 0; i < 2; i++) {
    const [, response] = send(bench, "scan");
    cold.answer({ kind: "cpu_used", cpuMs: 200 });
    cold.finish();
    await response;
  }
  strictEqual(send(bench, "scan")[0], cold);
  strictEqual(demotedCount(bench), 0);
  cold.answer({ kind: "cpu_used", cpuMs: 100 });
  strictEqual(cold.isEvictable, true);
});

Deno.test("SqlPool demotes an executor whose first run of a query takes 300 ms", async () => {
  const [cold] = send(await withBusyExecutor(), "scan");
  cold.answer({ kind: "cpu_used", cpuMs: 300 });
  strictEqual(cold.isEvictable, true);
});

/** Queues a query of `cpuMs` on each database while the executors are busy. Returns the next message's size. */
async function nextMessage(cpuMs: number, databases: readonly string[]): Promise<number> {
  const bench = await PoolFixture.withAll();
  bench.create("second");
  await run(bench, "search", cpuMs);
  const [executor] = send(bench, "search");
  send(bench, "search");
  for (const database of databases) void bench.read("search", { database });
  executor.finish();
  return executor.reads.at(-1)!.jobs.length;
}

Deno.test("SqlPool groups long queries up to 10 ms, within one database and one executor's share", async () => {
  const many = Array<string>(30).fill("main");
  strictEqual(await nextMessage(2, many), 5);
  strictEqual(await nextMessage(20, many), 1);
  strictEqual(await nextMessage(2, many.slice(0, 6)), 2);
  strictEqual(await nextMessage(2, ["main", "main", ...many.fill("second")]), 2);
});

Deno.test("SqlPool retries grouped long queries one at a time after a crash (promise 7)", async () => {
  const bench = await PoolFixture.withAll();
  await run(bench, "search", 2);
  const [[lost], [other]] = [send(bench, "search"), send(bench, "search")];
  for (let i = 0; i < 30; i++) void bench.read("search");
  lost.finish();
  const grouped = lost.reads.at(-1)!.jobs.map(({ jobId }) => jobId);
  strictEqual(grouped.length, 5);
  lost.die("failed: out of memory");
  other.finish();
  const retries = bench.executors.filter((executor) => executor !== lost).flatMap(({ reads }) => reads)
    .map(({ jobs }) => jobs.map(({ jobId }) => jobId))
    .filter((jobIds) => jobIds.some((jobId) => grouped.includes(jobId)));
  deepStrictEqual(retries.map(({ length }) => length), [1, 1]);
});
