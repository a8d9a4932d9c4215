import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { PoolFixture } from "../../../tests/support/pool_fixture.ts";
import { NodeError } from "../../base/errors.ts";
import { AS_ROWS } from "../../base/settings.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { WriteWork } from "./job.ts";
import type { Outcome } from "../messages.ts";
import { packResponses } from "../packed_results.ts";

const WORK: WriteWork = { kind: "write", batchNumber: 1, requests: [], beforeOpen: () => undefined };

/** Lets pending promise callbacks run. */
async function settle(): Promise<void> {
  for (let i = 0; i < 5; i++) await Promise.resolve();
}

Deno.test("SqlPool blames the write that was running when an executor was lost, and reopens the other sessions", async () => {
  const bench = new PoolFixture(1);
  const [executor] = bench.executors;
  executor!.answer({ kind: "ready" });
  bench.write(11);
  bench.write(12);
  executor!.finishWrite();
  executor!.die("died", true);
  await settle();
  deepStrictEqual(bench.lost, [[12, true]]);
  bench.reader(0).answer({ kind: "ready" });
  bench.write(11);
  bench.write(13);
  bench.reader(0).finishWrite();
  bench.clock.advance(3_000);
  await settle();
  deepStrictEqual(bench.lost.slice(1), [[13, true]], "the executor hung");
  deepStrictEqual(bench.opened, [11, 12, 11, 13]);
});

Deno.test("SqlPool moves a writer session when its executor is busy with another database's slow statement", () => {
  const bench = new PoolFixture(1);
  const [executor] = bench.executors;
  bench.write(11);
  // Startup time does not count toward the statement's time, and a new executor has a higher CPU limit.
  bench.clock.advance(5_000);
  executor!.answer({ kind: "ready" });
  bench.clock.advance(900);
  executor!.answer({ kind: "cpu_used", cpuMs: 900 });
  executor!.finishWrite();
  bench.clock.advance(200);
  bench.write(12);
  executor!.finishWrite();
  bench.write(11, "CREATE INDEX");
  bench.write(12);
  bench.clock.advance(90);
  deepStrictEqual([bench.executors.length, executor!.isEvictable], [1, false]);
  executor!.answer({ kind: "cpu_used", cpuMs: 100 });
  // The executor is demoted but keeps its priority, and another executor takes its place.
  deepStrictEqual([bench.executors.length, executor!.isEvictable], [2, false]);
  bench.reader(1).answer({ kind: "ready" });
  deepStrictEqual(bench.opened, [11, 12, 12]);
  strictEqual(bench.writerOf(12), bench.reader(1));
  bench.reader(1).finishWrite();
  // The slow statement kept running. The database's next write moves to a normal executor.
  executor!.finishWrite();
  bench.write(11);
  deepStrictEqual(bench.opened.slice(3), [11]);
});

Deno.test("SqlPool stops a session's running job when the session is closed", async () => {
  const bench = await PoolFixture.withAll();
  bench.write(11);
  const executor = bench.writerOf(11)!;
  const { jobId } = executor.messages.at(-1) as { jobId: number };
  bench.pool.closeWriter(bench.database(11));
  strictEqual(executor.stoppedJobId, jobId);
});

Deno.test("SqlPool opens each session only once when several move at the same time", async () => {
  const bench = new PoolFixture(3);
  const [executor] = bench.executors;
  executor!.answer({ kind: "ready" });
  for (const databaseId of [11, 12, 13]) {
    bench.write(databaseId);
    executor!.finishWrite();
  }
  bench.write(11);
  // Waiting queries cause the other executors to start.
  const queries = ["a", "b", "c"].map((sql) => bench.read(sql));
  for (const at of [1, 2]) bench.reader(at).answer({ kind: "ready" });
  for (const reader of bench.executors) if (reader.reads.length > 0) reader.finish();
  await Promise.all(queries);
  for (const databaseId of [12, 13]) bench.write(databaseId);
  bench.clock.advance(20);
  deepStrictEqual(bench.opened.toSorted(), [11, 12, 12, 13, 13]);
});

Deno.test("SqlPool alternates between queries and writes, however many are waiting", async () => {
  const bench = new PoolFixture(1);
  const [executor] = bench.executors;
  executor!.answer({ kind: "ready" });
  const asked = () => executor!.messages.map(({ kind }) => kind);
  for (const databaseId of [11, 12, 13]) bench.write(databaseId);
  const queries = [bench.read("a"), bench.read("b")];
  deepStrictEqual(asked(), ["write"]);
  executor!.finishWrite();
  deepStrictEqual(asked(), ["write", "read"]);
  executor!.finish();
  deepStrictEqual(await Promise.all(queries), ["a", "b"]);
  deepStrictEqual(asked(), ["write", "read", "write"]);
  const next = bench.read("c");
  executor!.finishWrite();
  deepStrictEqual(asked().slice(3), ["read"]);
  executor!.finish();
  await next;
  deepStrictEqual(asked().slice(4), ["write"]);
});

Deno.test("SqlPool keeps potentially slow work off an executor with an open transaction", async () => {
  const bench = await PoolFixture.withAll();
  bench.step(11, { kind: "begin" });
  const kept = bench.writerOf(11)!;
  kept.finishStep();
  const queries = ["a", "b", "c"].map((sql) => bench.read(sql));
  bench.write(12);
  strictEqual(kept.messages.some(({ kind }) => kind === "read" || kind === "write"), false);
  bench.step(11, { kind: "commit" });
  strictEqual(kept.messages.at(-1)?.kind, "transaction");
  bench.pool.stop();
  for (const query of queries) await rejects(query, { code: "stopping" });
});

Deno.test("SqlPool opens a writer session apart from open transactions, even next to more sessions", async () => {
  const bench = await PoolFixture.withAll();
  for (const id of [11, 12, 13, 14, 15]) {
    bench.write(id);
    bench.writerOf(id)!.finishWrite();
  }
  bench.step(13, { kind: "begin" });
  bench.writerOf(13)!.finishStep();
  bench.write(16, "CALL new.procedure()");
  ok(bench.writerOf(16) !== bench.writerOf(13));
});

Deno.test("SqlPool pins only a session in an idle executor, and treats it as an open transaction", async () => {
  const bench = await PoolFixture.withAll();
  const database = bench.database(11);
  let lostCount = 0;
  const pin = (): boolean => bench.pool.pinWriter(database, () => lostCount++);
  strictEqual(pin(), false, "there is no session");
  bench.write(11);
  const kept = bench.writerOf(11)!;
  strictEqual(pin(), false, "the executor is busy");
  kept.finishWrite();
  strictEqual(pin(), true);
  const queries = ["a", "b", "c"].map((sql) => bench.read(sql));
  strictEqual(kept.reads.length, 0);
  kept.die("died");
  strictEqual(lostCount, 1);
  bench.pool.stop();
  for (const query of queries) await rejects(query, { code: "stopping" });
});

Deno.test("SqlPool no longer reports the loss of a session that was unpinned", async () => {
  const bench = await PoolFixture.withAll();
  let lostCount = 0;
  bench.write(11);
  const kept = bench.writerOf(11)!;
  kept.finishWrite();
  strictEqual(bench.pool.pinWriter(bench.database(11), () => lostCount++), true);
  bench.pool.unpinWriter(bench.database(11));
  kept.die("died");
  strictEqual(lostCount, 0);
});

Deno.test("SqlPool keeps long queries off a demoted executor with an open transaction", async () => {
  const bench = await PoolFixture.withAll();
  bench.step(11, { kind: "begin" });
  const kept = bench.writerOf(11)!;
  // The step is slow, so the executor is demoted. It keeps its priority.
  kept.answer({ kind: "cpu_used", cpuMs: 2_000 });
  strictEqual(kept.isEvictable, false);
  kept.finishStep();
  const first = bench.read("long");
  bench.executorOf("read").finish();
  await first;
  const second = bench.read("long");
  strictEqual(kept.reads.length, 0);
  bench.pool.stop();
  await rejects(second, { code: "stopping" });
});

Deno.test("SqlPool runs sixteen slow statements concurrently and still serves short ones", async () => {
  const bench = await PoolFixture.withAll();
  const known = bench.read("short");
  const knows = bench.executorOf("read");
  knows.cpuMs = 0.1;
  knows.finish();
  await known;
  const long = Array.from({ length: 30 }, (_, i) => bench.read(`long ${i}`, { deadlineMs: Infinity }));
  for (let i = 0; i < 400; i++) {
    bench.clock.advance(50);
    for (const executor of bench.executors) {
      if (!executor.isUp) executor.answer({ kind: "ready" });
      executor.isUp = true;
      // The executor hands back the queries that were waiting behind the first one.
      const behind = executor.reads.at(-1)?.jobs.slice(1).map(({ jobId }) => jobId) ?? [];
      if (!executor.hasReturned) executor.answer({ kind: "reads_returned", jobIds: behind });
      executor.hasReturned ||= behind.length > 0;
      executor.answer({ kind: "cpu_used", cpuMs: 1_000 });
    }
  }
  strictEqual(bench.executors.filter(({ isEvictable }) => isEvictable).length, 16);
  strictEqual(bench.executors.length, 19);
  const quick = bench.read("short");
  bench.executors.find(({ reads }) => reads.at(-1)?.jobs[0]?.sql === "short")!.finish();
  strictEqual(await quick, "short");
  bench.pool.stop();
  for (const query of long) await rejects(query, { code: "stopping" });
});

Deno.test("SqlPool can stop a running transaction step, and blames the step when its executor hangs", async () => {
  const bench = new PoolFixture();
  const run = {
    kind: "run",
    statement: { sql: "s", parameters: [] },
    format: "json",
    rowShape: "arrays",
  } as const;
  const { results, stop } = bench.step(1, { ...run, runMsMax: 1_000 });
  const writer = bench.writerOf(1)!;
  const [message] = writer.messages.filter((one) => one.kind === "transaction");
  writer.answer({ kind: "ready" });
  stop();
  strictEqual(writer.stoppedJobId, message!.jobId);
  writer.finishStep({ isOpen: false });
  strictEqual((await results).isOpen, false);
  stop();
  strictEqual(writer.stoppedJobId, 0, "the stop signal is cleared");
  bench.step(1, { kind: "commit" });
  bench.pool.tick();
  bench.clock.advance(60_000);
  bench.pool.tick();
  strictEqual(writer.isTerminated, true, "the executor hung");
  await settle();
  deepStrictEqual(bench.lost, [[1, true]]);
});

Deno.test("SqlPool holds the log for a writer session only while it is working (promise 3)", () => {
  const bench = new PoolFixture(1);
  const [executor] = bench.executors;
  executor!.answer({ kind: "ready" });
  const database = bench.store.find("main")!;
  const index = bench.change();
  const position = bench.store.neededPosition;
  bench.pool.write(database, WORK);
  bench.store.checkpointed(database, { index, pageCount: 1 });
  strictEqual(bench.store.neededPosition, position, "the session may still read that part of the log");
  executor!.finishWrite();
  strictEqual(bench.store.neededPosition, Infinity, "an idle session must not hold the log");
  bench.pool.write(database, WORK);
  const [update] = executor!.writes.at(-1)!.updates;
  deepStrictEqual(
    [update!.file?.index, (update!.versions as Float64Array).length],
    [index, 0],
    "the session learns of the checkpoint before it reads again",
  );
});

Deno.test("SqlPool opens a writer session once, and reopens it after a crash (promise 7)", () => {
  const bench = new PoolFixture(1);
  const [executor] = bench.executors;
  executor!.answer({ kind: "ready" });
  const endings = [{}, { diedAt: 0 }, { diedAt: -1 }, {}];
  for (const ending of endings) {
    bench.write(11);
    executor!.finishWrite(ending);
  }
  deepStrictEqual(executor!.writes.map(({ isNew }) => isNew), [true, false, true, true]);
  deepStrictEqual(bench.opened, [11, 11, 11]);
  bench.pool.closeWriter(bench.database(11));
  bench.write(11);
  deepStrictEqual(bench.opened, [11, 11, 11, 11]);
});

Deno.test("SqlPool rejects work with the error from beforeOpen() without using an executor (promise 1)", async () => {
  const bench = await PoolFixture.withAll();
  const full = new NodeError("disk_full", "no room");
  const { results } = bench.pool.write(bench.database(11), { ...WORK, beforeOpen: () => full });
  await rejects(async () => await results, full);
  strictEqual(bench.writerOf(11), undefined);
  strictEqual(bench.pool.isWriterWaiting(bench.database(11)), false);
});

Deno.test("SqlPool allows beforeOpen() to send work and to close the session", () => {
  const bench = new PoolFixture(1);
  const [executor] = bench.executors;
  executor!.answer({ kind: "ready" });
  const beforeOpen = (): undefined => void (bench.opened.length === 0 && bench.write(12));
  bench.pool.write(bench.database(11), { ...WORK, beforeOpen });
  strictEqual(executor!.writes.at(-1)!.databaseId, 12, "the nested write took the executor");
  executor!.finishWrite();
  strictEqual(executor!.writes.at(-1)!.databaseId, 11);
  executor!.finishWrite();
  bench.pool.write(bench.database(13), {
    ...WORK,
    beforeOpen: () => void bench.pool.closeWriter(bench.database(13)),
  });
  deepStrictEqual([executor!.writes.length, bench.pool.isWriterWaiting(bench.database(13))], [2, false]);
});

Deno.test("SqlPool notifies a transaction immediately when its session is lost between steps", async () => {
  const bench = await PoolFixture.withAll();
  bench.step(11, { kind: "begin" });
  const kept = bench.writerOf(11)!;
  kept.finishStep();
  kept.die("died");
  deepStrictEqual(bench.lost, [[11, false]]);
});

Deno.test("SqlPool does not classify a call as long because it was first tried as a query", async () => {
  const sql = "CALL shop.buy(?)";
  const bench = new PoolFixture(1);
  const executor = bench.reader(0);
  executor.answer({ kind: "ready" });
  bench.clock.advance(2_000);
  const respond = (outcome: Outcome<EncodedFields>): void => {
    const jobIds = executor.reads.at(-1)!.jobs.map(({ jobId }) => jobId);
    executor.answer({ kind: "read_results", jobIds, cpuMs: [150], responses: packResponses([outcome]) });
  };
  const rejected = bench.read(sql);
  respond({ ok: false, error: { code: "read_only", message: "It may write", details: {} } });
  await rejects(rejected, { code: "read_only" });
  const again = bench.read(sql);
  strictEqual(executor.isEvictable, false);
  // This time the call runs, and it is slow.
  respond({ ok: true, value: { format: "json", count: 0, bytes: new Uint8Array() } });
  await again;

  const request = {
    kind: "execute",
    statements: [{ sql, parameters: [] }],
    runMsMax: 10_000,
    ...AS_ROWS,
  } as const;
  bench.pool.write(bench.database(11), { ...WORK, requests: [request] });
  executor.answer({ kind: "cpu_used", cpuMs: 500 });
  deepStrictEqual([executor.writes.length, executor.isEvictable], [1, false]);
});

Deno.test("SqlPool keeps a session in place during a slow module load, and gives other work another executor", () => {
  const bench = new PoolFixture(1);
  const executor = bench.reader(0);
  const pass = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 10) bench.clock.advance(10);
  };
  const request = {
    kind: "execute",
    statements: [{ sql: "CALL shop.buy(?)", parameters: [] }],
    runMsMax: 10_000,
    ...AS_ROWS,
  } as const;
  const call = () => bench.pool.write(bench.database(11), { ...WORK, requests: [request] });
  executor.answer({ kind: "ready" });
  call();
  executor.answer({ kind: "loading", isLoading: true });
  bench.write(12);
  pass(8_000);
  bench.reader(1).answer({ kind: "ready" });
  bench.reader(1).finishWrite();
  executor.answer({ kind: "loading", isLoading: false });
  pass(50);
  executor.finishWrite();
  call();
  deepStrictEqual([executor.isEvictable, executor.writes.length], [false, 2]);
  executor.answer({ kind: "cpu_used", cpuMs: 1_000 });
  executor.finishWrite();
  call();
  strictEqual(executor.writes.length, 2, "the call's own CPU time still demotes the executor");
});

/** Returns a pool whose first executor has received the writes of databases 11, 12 and 13 as one group. */
function withGroup(executorCount: number): PoolFixture {
  const bench = new PoolFixture(executorCount);
  const executor = bench.reader(0);
  executor.answer({ kind: "ready" });
  bench.clock.advance(1_000);
  bench.write(10);
  for (const databaseId of [11, 12, 13]) bench.write(databaseId, "unknown");
  for (let i = 0; i < 4; i++) executor.finishWrite();
  strictEqual(executor.writes.length, 4, "writes of unknown cost are sent one at a time");
  for (const databaseId of [10, 11, 12, 13]) bench.write(databaseId);
  executor.finishWrite();
  deepStrictEqual(executor.writes.slice(5).map(({ databaseId }) => databaseId), [11, 12, 13]);
  bench.opened.length = 0;
  return bench;
}

Deno.test("SqlPool sends at most sixteen fast writes to an executor together", () => {
  const bench = new PoolFixture(1);
  const executor = bench.reader(0);
  executor.answer({ kind: "ready" });
  bench.clock.advance(1_000);
  bench.write(10);
  executor.finishWrite();
  for (let i = 0; i < 30; i++) bench.write(11 + i);
  executor.finishWrite();
  strictEqual(executor.writes.length, 2 + 16);
});

Deno.test("SqlPool blames only the running write of a group when the executor is lost", async () => {
  const bench = withGroup(1);
  bench.reader(0).finishWrite({}, 11);
  bench.reader(0).die("crashed", true);
  await settle();
  deepStrictEqual(bench.lost, [[12, true], [13, false]]);
  deepStrictEqual(bench.quarantine.ended().map(({ database }) => database), ["database-12"]);
});

Deno.test("SqlPool recalls the writes behind a slow one, and ignores their first results", async () => {
  const bench = withGroup(2);
  const [first, second] = [bench.reader(0), bench.reader(1)];
  await settle();
  bench.finished.length = 0;
  second.answer({ kind: "ready" });
  bench.clock.advance(10);
  second.finishWrite({ runMs: 2 });
  deepStrictEqual(bench.opened, [12, 13]);
  for (const databaseId of [11, 12, 13]) first.finishWrite({ runMs: 1 }, databaseId);
  second.finishWrite({ runMs: 2 });
  await settle();
  deepStrictEqual(bench.finished, [[12, 2], [11, 1], [13, 2]]);
});

Deno.test("SqlPool reruns a recalled write in a new session, even on the executor that already ran it", async () => {
  const bench = withGroup(2);
  const first = bench.reader(0);
  await settle();
  bench.reader(1).answer({ kind: "ready" });
  bench.clock.advance(10);
  const sentCount = first.writes.length;
  for (const databaseId of [11, 12, 13]) first.finishWrite({ runMs: 1 }, databaseId);
  deepStrictEqual(first.writes.slice(sentCount).map(({ databaseId, isNew }) => [databaseId, isNew]), [[
    13,
    true,
  ]]);
});

Deno.test("SqlPool reopens a writer session that the executor closed, unless the pool closed it too", () => {
  const bench = withGroup(1);
  const executor = bench.reader(0);
  bench.pool.closeWriter(bench.database(12));
  for (const { jobId } of executor.writes.slice(-3)) executor.answer({ kind: "writer_closed", jobId });
  deepStrictEqual(executor.writes.slice(8).map(({ databaseId, isNew }) => [databaseId, isNew]), [
    [11, true],
    [13, true],
  ]);
  deepStrictEqual(bench.opened, [11, 13]);
});

Deno.test("SqlPool does not count a stall of the main thread toward an executor's time limit", async () => {
  const bench = new PoolFixture(1);
  bench.reader(0).answer({ kind: "ready" });
  bench.write(11);
  bench.clock.advance(100);
  bench.clock.stall(600_000);
  bench.clock.advance(1_000);
  strictEqual(bench.pool.supervisor.replacedCount, 0);
  bench.reader(0).finishWrite();
  // A stall gives no extra time to a job that begins after it.
  bench.clock.stall(600_000);
  bench.write(12);
  bench.clock.advance(3_000);
  bench.reader(0).answer({ kind: "ready" });
  // Repeated stalls delay the kill of a hung executor, but do not prevent it.
  bench.write(13);
  for (let i = 0; i < 10; i++) {
    bench.clock.stall(5_000);
    bench.clock.advance(0);
  }
  await settle();
  deepStrictEqual(bench.lost, [[12, true], [13, true]]);
});

Deno.test("SqlPool does not count a stall of the main thread toward an executor's startup", () => {
  const bench = new PoolFixture(1);
  bench.pool.tick();
  bench.clock.stall(600_000);
  bench.pool.tick();
  strictEqual(bench.pool.supervisor.replacedCount, 0);
});

Deno.test("SqlPool reopens an evicted writer without a round trip, unless it has work in flight", () => {
  const bench = new PoolFixture(1);
  const executor = bench.reader(0);
  executor.answer({ kind: "ready" });
  bench.write(11);
  executor.finishWrite();
  bench.write(12);
  executor.answer({ kind: "cpu_used", cpuMs: 0, evicted: [11, 12] });
  for (const id of [12, 11]) {
    executor.finishWrite();
    bench.write(id);
  }
  deepStrictEqual(bench.opened, [11, 12, 11]);
});

Deno.test("SqlPool closes the writer of a staged database when the database becomes visible", () => {
  const bench = new PoolFixture(1);
  const executor = bench.reader(0);
  executor.answer({ kind: "ready" });
  bench.database(11).visibleFrom = undefined;
  bench.write(11);
  executor.finishWrite();
  bench.pool.tick();
  strictEqual(executor.messages.at(-1)?.kind, "write");
  bench.database(11).visibleFrom = 20;
  bench.pool.tick();
  strictEqual(executor.messages.at(-1)?.kind, "close");
});
