import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { COPY, PoolFixture } from "../../../tests/support/pool_fixture.ts";
import { CRC_START } from "../../archive/ltx/crc64.ts";
import { LIMITS } from "../../base/limits.ts";
import { packResponses } from "../packed_results.ts";
import { executorCountMax } from "./pool_options.ts";

Deno.test("SqlPool sends unknown queries to idle executors except the last one, and batches the rest", async () => {
  const bench = new PoolFixture();
  const responses = ["a", "b", "c", "d"].map((sql) => bench.read(sql));
  deepStrictEqual(bench.sqlOf(0), [["a"]]);
  // Further executors start one at a time while queries are waiting.
  deepStrictEqual(bench.executors.length, 1);
  bench.reader(0).answer({ kind: "ready" });
  deepStrictEqual(bench.executors.length, 2);
  bench.reader(1).answer({ kind: "ready" });
  deepStrictEqual([bench.sqlOf(1), bench.executors.length], [[], 3]);
  bench.reader(2).answer({ kind: "ready" });
  deepStrictEqual([bench.sqlOf(1), bench.sqlOf(2)], [[], [["b", "c", "d"]]]);
  for (const at of [0, 2]) bench.reader(at).finish();
  deepStrictEqual(await Promise.all(responses), ["a", "b", "c", "d"]);
});

Deno.test("SqlPool batches short queries on one executor while it keeps up, and never gives it to long queries", async () => {
  const bench = await PoolFixture.withAll();
  for (const sql of ["short", "other"]) {
    const known = bench.read(sql);
    const executor = bench.executorOf("read");
    executor.cpuMs = 0.1;
    executor.finish();
    await known;
    executor.cpuMs = 10;
  }
  const slow = ["first", "second", "first"].map((sql) => bench.read(sql));
  const short = ["short", "other", "short"].map((sql) => bench.read(sql));
  const ends = (at: number) => bench.sqlOf(at).at(-1)?.at(-1) ?? "";
  const quick = [0, 1, 2].filter((at) => ends(at) === "short");
  deepStrictEqual([quick.length, [0, 1, 2].map(ends).toSorted()], [1, ["first", "second", "short"]]);
  const executor = bench.reader(quick[0]!);
  executor.finish();
  deepStrictEqual(bench.sqlOf(quick[0]!).at(-1), ["other", "short"]);
  executor.finish();
  deepStrictEqual(await Promise.all(short), ["short", "other", "short"]);
  const others = [0, 1, 2].filter((at) => at !== quick[0]);
  for (let i = 0; i < 2; i++) for (const at of others) bench.reader(at).finish();
  await Promise.all(slow);
});

Deno.test("SqlPool sends a reader the changes since its last job, and the new file after a checkpoint", async () => {
  const bench = new PoolFixture();
  const first = bench.read("a");
  strictEqual(bench.reader(0).reads[0]!.updates[0]!.file !== undefined, true);
  bench.reader(0).finish();
  await first;
  const index = bench.change();
  const second = bench.read("b");
  const update = bench.reader(0).reads[1]!.updates[0]!;
  deepStrictEqual(
    [update.file, [...(update.versions as Float64Array).slice(0, 3)]],
    [undefined, [
      index,
      1,
      1,
    ]],
  );
  bench.reader(0).finish();
  await second;
  bench.store.find("main")!.checkpointed({ index, pageCount: 1 });
  const third = bench.read("c");
  const { file, versions } = bench.reader(0).reads[2]!.updates[0]!;
  deepStrictEqual([file?.path, file?.pageCount, (versions as Float64Array).length], ["db/main.db", 1, 0]);
  bench.reader(0).finish();
  await third;
});

Deno.test("SqlPool retries queries one at a time after a crash, and blames only a query that ran alone (promise 7)", async () => {
  const bench = new PoolFixture();
  const first = bench.read("first");
  const [innocent, guilty] = [bench.read("innocent"), bench.read("guilty")];
  bench.reader(0).answer({ kind: "ready" });
  bench.reader(0).finish();
  await first;
  const sqlOf = (reader: number) => bench.reader(reader).reads.at(-1)?.jobs.map(({ sql }) => sql);
  deepStrictEqual(sqlOf(0), ["innocent", "guilty"]);
  const lost = bench.reader(0);
  lost.die("failed: out of memory");
  strictEqual(lost.isTerminated, true);
  bench.reader(0).answer({ kind: "ready" });
  deepStrictEqual(sqlOf(0), ["innocent"]);
  bench.reader(0).finish();
  strictEqual(await innocent, "innocent");
  deepStrictEqual(sqlOf(0), ["guilty"]);
  bench.reader(0).die("failed: out of memory", true);
  await rejects(guilty, { code: "engine_failed" });
  strictEqual(bench.pool.supervisor.replacedCount, 2);
});

Deno.test("SqlPool replaces an executor that overruns its job's time limit, but not one that is merely busy", async () => {
  const bench = new PoolFixture();
  bench.reader(0).answer({ kind: "ready" });
  const slow = bench.read("slow", { deadlineMs: 1_000 });
  bench.clock.advance(1_900);
  bench.pool.tick();
  strictEqual(bench.pool.supervisor.replacedCount, 0);
  bench.clock.advance(200);
  bench.pool.tick();
  await rejects(slow, { code: "timeout" });
  strictEqual(bench.pool.supervisor.replacedCount, 1);
});

Deno.test("SqlPool does not resend expired queries to a replacement executor", async () => {
  const bench = new PoolFixture();
  bench.reader(0).answer({ kind: "ready" });
  const first = bench.read("first");
  const [endless, ...late] = ["endless", "short", "short, too"].map((sql) =>
    bench.read(sql, { deadlineMs: 2_000 })
  );
  bench.reader(0).finish();
  await first;
  bench.clock.advance(8_000);
  for (let tick = 0; tick < 5; tick++) bench.pool.tick();
  for (const query of [endless!, ...late]) await rejects(query, { code: "timeout" });
  deepStrictEqual(
    [bench.reader(0).reads.length, bench.pool.supervisor.replacedCount, bench.fatal],
    [0, 1, []],
  );
});

Deno.test("SqlPool dequeues a cancelled query that is waiting, and signals one that is running", async () => {
  const bench = new PoolFixture();
  const running = new AbortController();
  const waiting = new AbortController();
  const first = bench.read("running", { signal: running.signal });
  const second = bench.read("waiting", { signal: waiting.signal });
  waiting.abort();
  await rejects(second, { code: "cancelled" });
  running.abort();
  const { jobId } = bench.reader(0).reads[0]!.jobs[0]!;
  strictEqual(bench.reader(0).stoppedJobId, jobId);
  const error = { code: "cancelled", message: "stopped", details: {} } as const;
  bench.reader(0).answer({
    kind: "read_results",
    jobIds: [jobId],
    cpuMs: [1],
    responses: packResponses([{ ok: false, error }]),
  });
  await rejects(first, { code: "cancelled" });
  await rejects(bench.read("late", { signal: AbortSignal.abort() }), { code: "cancelled" });
});

Deno.test("SqlPool rejects a query whose deadline passes while it waits for an executor", async () => {
  const bench = new PoolFixture();
  const running = bench.read("running");
  const late = bench.read("late", { deadlineMs: 100 });
  bench.clock.advance(200);
  bench.pool.tick();
  bench.reader(0).finish();
  await rejects(late, { code: "timeout" });
  strictEqual(await running, "running");
});

Deno.test("SqlPool keeps the executor of a database that has occasional writes", async () => {
  const bench = await PoolFixture.withAll();
  bench.write(11);
  for (let second = 0; second < 40; second++) {
    bench.writerOf(11)!.finishWrite();
    bench.clock.advance(1_000);
    bench.pool.tick();
    bench.write(11);
  }
  deepStrictEqual(bench.opened, [11]);
});

Deno.test("SqlPool terminates all but one executor after a long idle period", async () => {
  const bench = await PoolFixture.withAll();
  bench.write(11);
  bench.executorOf("write").finishWrite();
  const checkpoint = bench.pool.checkpoint(COPY);
  const tickLater = (): void => {
    for (let i = 0; i < 2; i++) {
      bench.clock.advance(40_000);
      bench.pool.tick();
    }
  };
  const alive = () => bench.executors.filter(({ isTerminated }) => !isTerminated).map(({ name }) => name);
  tickLater();
  deepStrictEqual([alive().length, alive().at(-1)], [2, "copier"], "a copy has no time limit");
  bench.executorOf("checkpoint").finishLongJob();
  await checkpoint;
  tickLater();
  strictEqual(alive().length, 1);
  const last = bench.executors.find(({ isTerminated }) => !isTerminated)!;
  const again = bench.read("a");
  last.finish();
  deepStrictEqual([await again, bench.pool.supervisor.replacedCount], ["a", 0]);
});

Deno.test("SqlPool fails a checkpoint whose executor is lost, and starts a new executor for the next one", async () => {
  const bench = new PoolFixture();
  for (let lost = 1; lost <= 2; lost++) {
    const checkpoint = bench.pool.checkpoint(COPY);
    const copiers = bench.executors.filter(({ name }) => name === "copier");
    strictEqual(copiers.length, lost);
    copiers.at(-1)!.die("died");
    await rejects(checkpoint, { code: "engine_failed" });
  }
});

Deno.test("SqlPool runs checkpoints and queries independently", async () => {
  const bench = new PoolFixture();
  const query = bench.read("long");
  const checkpoint = bench.pool.checkpoint(COPY);
  const copying = bench.executorOf("checkpoint");
  strictEqual(copying.reads.length, 0, "the checkpoint is queued behind a query");
  bench.reader(0).finish();
  await query;
  const next = bench.read("next");
  bench.reader(0).finish();
  await next;
  copying.finishLongJob();
  await checkpoint;
});

Deno.test("SqlPool runs a checkpoint during a file check, and kills the check at its time limit", async () => {
  const bench = new PoolFixture();
  const check = bench.pool.checkFile("tmp/upload.db", 2 * LIMITS.requestMsMax);
  const checkpoint = bench.pool.checkpoint(COPY);
  const [checker, copier] = (["check_file", "checkpoint"] as const).map((kind) => bench.executorOf(kind));
  strictEqual(copier!.messages.length, 1, "the checkpoint is queued behind the check");
  deepStrictEqual(bench.executors.filter(({ mayWrite }) => mayWrite), [copier]);
  for (const executor of bench.executors) executor.answer({ kind: "ready" });
  bench.pool.tick();
  const pass = (durationMs: number): void => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 200) {
      bench.clock.advance(200);
      bench.pool.tick();
    }
  };
  pass(LIMITS.requestMsMax + 10_000);
  strictEqual(checker!.isTerminated, false);
  pass(LIMITS.requestMsMax);
  await rejects(check, { code: "engine_failed" });
  deepStrictEqual([checker!.isTerminated, copier!.isTerminated], [true, false]);
  copier!.finishLongJob();
  await checkpoint;

  const next = bench.pool.checkFile("tmp/upload.db", LIMITS.requestMsMax);
  const nextChecker = bench.executorOf("check_file");
  nextChecker.finishLongJob();
  deepStrictEqual(await next, { pageSize: 512, pageCount: 1 });
  for (let i = 0; i < 2; i++) {
    bench.pool.tick();
    bench.clock.advance(40_000);
  }
  bench.pool.tick();
  strictEqual(nextChecker.isTerminated, true, "the idle executor still holds memory");
  strictEqual(bench.pool.supervisor.replacedCount, 1);
});

Deno.test("SqlPool.stop() terminates all executors and rejects waiting queries", async () => {
  const bench = new PoolFixture();
  const responses = [bench.read("a"), bench.read("b")];
  bench.pool.stop();
  for (const response of responses) await rejects(response, { code: "stopping" });
  strictEqual(bench.executors.every((executor) => executor.isTerminated), true);
});

Deno.test("SqlPool stops two cancelled queries in one message and then clears the stop signal", async () => {
  const bench = new PoolFixture();
  const aborts = [new AbortController(), new AbortController()];
  const first = bench.read("first");
  const cancelled = aborts.map(({ signal }, i) => bench.read(`cancelled ${i}`, { signal }));
  bench.reader(0).finish();
  await first;
  const executor = bench.reader(0);
  const jobs = executor.reads.at(-1)!.jobs;
  deepStrictEqual(jobs.length, 2);
  for (const abort of aborts) abort.abort();
  for (const { jobId } of jobs) {
    strictEqual(executor.stoppedJobId, jobId);
    const error = { code: "cancelled", message: "stopped", details: {} } as const;
    executor.answer({
      kind: "read_results",
      jobIds: [jobId],
      cpuMs: [1],
      responses: packResponses([{ ok: false, error }]),
    });
  }
  for (const query of cancelled) await rejects(query, { code: "cancelled" });
  strictEqual(executor.stoppedJobId, 0);
});

Deno.test("SqlPool does not retry a cancelled query when its executor is lost", async () => {
  const bench = new PoolFixture();
  const abort = new AbortController();
  const query = bench.read("a", { signal: abort.signal });
  abort.abort();
  bench.reader(0).die("died");
  await rejects(query, { code: "cancelled" });
  strictEqual(bench.reader(0).reads.length, 0);
});

Deno.test("SqlPool reports a canceled query as canceled, even if it failed for another reason first", async () => {
  // After these errors, the caller would run the statement again: as a write, or with the module's code.
  const errors = [
    { code: "read_only", message: "it writes", details: {} },
    { code: "not_found", message: "no code", details: { module_code: "hash" } },
  ] as const;
  for (const error of errors) {
    const bench = new PoolFixture();
    const query = bench.read("a");
    strictEqual(bench.pool.activeReads("main")[0]!.cancel(), "stopping");
    const { jobId } = bench.reader(0).reads[0]!.jobs[0]!;
    const responses = packResponses([{ ok: false, error }]);
    bench.reader(0).answer({ kind: "read_results", jobIds: [jobId], cpuMs: [1], responses });
    await rejects(query, { code: "cancelled", message: /another client/ });
  }
});

Deno.test("SqlPool ends the process when executors crash at startup and none has ever been ready", () => {
  const bench = new PoolFixture();
  for (let i = 0; i < 2; i++) bench.reader(0).die("failed: no such module", true);
  bench.clock.advance(100);
  deepStrictEqual([bench.executors.length, bench.fatal], [3, []]);
  bench.reader(0).die("failed: no such module", true);
  deepStrictEqual(bench.fatal, ["executor-1 failed: no such module; 3 executors failed to start"]);
});

/** Makes every executor start fail for the given duration. */
function failStarts(bench: PoolFixture, durationMs: number, isCulprit: boolean): void {
  for (let passedMs = 0; passedMs < durationMs; passedMs += 10) {
    bench.clock.advance(10);
    bench.pool.tick();
    for (const executor of bench.executors.filter(({ isUp, isTerminated }) => !isUp && !isTerminated)) {
      executor.die("did not start: out of memory", isCulprit);
    }
  }
}

Deno.test("SqlPool: work waits while no executor can start, and starts are retried with a growing delay", async () => {
  for (const hasWorked of [false, true]) {
    const bench = new PoolFixture();
    if (hasWorked) bench.reader(0).answer({ kind: "ready" });
    bench.reader(0).die("ended with SIGKILL");
    const patient = bench.read("patient");
    const impatient = rejects(bench.read("impatient", { deadlineMs: 5_000 }), { code: "timeout" });
    failStarts(bench, 20_000, hasWorked);
    await impatient;
    deepStrictEqual(bench.fatal, []);
    ok(bench.executors.length > 10 && bench.executors.length < 20, `${bench.executors.length} attempts`);
    bench.clock.advance(2_000);
    const started = bench.executorOf("read");
    started.answer({ kind: "ready" });
    started.finish();
    strictEqual(await patient, "patient");
  }
});

Deno.test("SqlPool uses the running executors for all work while no other can start", async () => {
  for (const isSlow of [false, true]) {
    const bench = new PoolFixture();
    const executor = bench.reader(0);
    executor.answer({ kind: "ready" });
    executor.isUp = true;
    const responses = [bench.read("first"), bench.read("second")];
    bench.write(11);
    if (isSlow) executor.answer({ kind: "cpu_used", cpuMs: 1_000 });
    failStarts(bench, 1_000, true);
    executor.finish();
    executor.finishWrite();
    executor.finish();
    deepStrictEqual([await Promise.all(responses), bench.lost, bench.fatal], [["first", "second"], [], []]);
  }
});

Deno.test("SqlPool never has more executors than executorCountMax()", () => {
  const bench = new PoolFixture(64);
  const ignore = (): void => {};
  bench.pool.checkpoint(COPY).catch(ignore);
  bench.pool.checkFile("tmp/upload.db", LIMITS.requestMsMax).catch(ignore);
  bench.pool.unpack({ ltx: "tmp/1.ltx", into: "tmp/new.db" }).catch(ignore);
  for (let id = 1; id <= 100; id++) {
    bench.step(id, { kind: "begin" });
    bench.executors.at(-1)!.answer({ kind: "ready" });
    bench.reader(0).answer({ kind: "ready" });
  }
  // Every executor has started except the one that copies branches.
  strictEqual(bench.executors.length, executorCountMax(64) - 1);
});

Deno.test("SqlPool.unpack() uses an executor that may write files, and is aborted by stopQueries()", async () => {
  const bench = new PoolFixture();
  const done = bench.pool.unpack({ ltx: "tmp/1.ltx", into: "tmp/new.db" });
  const unpacker = bench.executorOf("unpack");
  deepStrictEqual([unpacker.name, unpacker.mayWrite], ["unpacker", true]);
  unpacker.finishLongJob();
  await done;
  const late = bench.pool.unpack({ ltx: "tmp/2.ltx", into: "tmp/new.db" });
  bench.pool.stopQueries();
  await rejects(late, { code: "stopping" });
  strictEqual(unpacker.isTerminated, true);
  await rejects(bench.pool.unpack({ ltx: "tmp/2.ltx", into: "tmp/new.db" }), { code: "stopping" });
});

Deno.test("SqlPool.stop() aborts a file check and rejects later jobs", async () => {
  const bench = new PoolFixture();
  const check = bench.pool.checkFile("tmp/upload.db", LIMITS.requestMsMax);
  bench.pool.stop();
  await rejects(check, { code: "stopping" });
  await rejects(bench.pool.checkFile("tmp/upload.db", LIMITS.requestMsMax), { code: "stopping" });
  await rejects(bench.read("late"), { code: "stopping" });
});

Deno.test("SqlPool ignores query timings from an executor that has just started", async () => {
  const bench = new PoolFixture(1);
  const [executor] = bench.executors;
  executor!.answer({ kind: "ready" });
  const first = bench.read("a");
  executor!.finish();
  await first;
  bench.clock.advance(2_000);
  const busy = bench.read("b");
  const together = [bench.read("a"), bench.read("c")];
  executor!.finish();
  await busy;
  // A long query would have been sent alone.
  deepStrictEqual(bench.sqlOf(0).at(-1), ["a", "c"]);
  executor!.finish();
  await Promise.all(together);
});

Deno.test("SqlPool.stopQueries() rejects queries permanently instead of moving them to another executor", async () => {
  const bench = new PoolFixture(1);
  bench.reader(0).answer({ kind: "ready" });
  const first = bench.read("first");
  const rejected = [bench.read("a"), bench.read("b")];
  bench.reader(0).finish();
  await first;
  deepStrictEqual(bench.sqlOf(0).at(-1), ["a", "b"]);
  bench.pool.stopQueries();
  for (const query of rejected) await rejects(query, { code: "stopping" });
  // Writes that arrive during shutdown still need a new executor.
  bench.write(11);
  bench.reader(0).answer({ kind: "ready" });
  deepStrictEqual([bench.reader(0).reads.length, bench.pool.waitingReadCount], [0, 0]);
});

Deno.test("SqlPool does not start an executor for each archive round, even if packing is slow", async () => {
  const bench = new PoolFixture();
  const executor = bench.reader(0);
  executor.answer({ kind: "ready" });
  const wait = (milliseconds: number): void => {
    for (let passed = 0; passed < milliseconds; passed += 100) {
      bench.clock.advance(100);
      bench.pool.tick();
    }
  };
  const pack = async (milliseconds: number): Promise<void> => {
    const packed = bench.pool.pages.packPages(bench.view(), new Uint32Array(100), CRC_START).catch(() => {});
    wait(milliseconds);
    executor.finish();
    await packed;
  };
  wait(2_000);
  await pack(0);
  await pack(0);
  strictEqual(bench.executors.length, 1);

  await pack(6_000);
  const query = bench.read("a");
  bench.reader(1).answer({ kind: "ready" });
  bench.reader(1).finish();
  await query;
  wait(2_000);
  const measured = bench.read("a");
  bench.reader(1).finish();
  await measured;
  wait(10_000);
  deepStrictEqual([executor.isEvictable, executor.isTerminated], [true, false]);
  // Unlike a packing job, a statement may use a lot of memory, so its executor is terminated sooner.
  const long = bench.read("a");
  executor.finish();
  await long;
  wait(6_000);
  strictEqual(executor.isTerminated, true);
});

Deno.test("SqlPool does not replace executors that only wait for a core", async () => {
  const bench = await PoolFixture.withAll();
  for (let round = 0; round < 20; round++) {
    const response = bench.read("ordinary");
    const executor = bench.executors.find(({ reads }) => reads.length > 0)!;
    // Simulates 10 ms of CPU time on a machine with hundreds of runnable processes.
    bench.clock.advance(round % 2 === 0 ? 300 : 900);
    executor.finish();
    await response;
    executor.messages.length = 0;
  }
  deepStrictEqual(bench.executors.map(({ isEvictable }) => isEvictable), [false, false, false]);
});

Deno.test("SqlPool starts another executor next to a stalled one, which stays in use when it finishes", async () => {
  const bench = new PoolFixture(1);
  const executor = bench.reader(0);
  executor.answer({ kind: "ready" });
  const stalled = bench.read("stalled");
  bench.write(11);
  bench.clock.advance(900);
  strictEqual(bench.executors.length, 1);
  bench.clock.advance(200);
  bench.reader(1).answer({ kind: "ready" });
  strictEqual(bench.writerOf(11), bench.reader(1));
  executor.finish();
  await stalled;
  bench.write(12);
  deepStrictEqual([bench.writerOf(12), executor.isEvictable], [executor, false]);
});

Deno.test("SqlPool lowers the priority of an executor that cannot report during one long operation", () => {
  const bench = new PoolFixture(1);
  const executor = bench.reader(0);
  executor.answer({ kind: "ready" });
  void bench.read("one long operation");
  bench.clock.advance(4_900);
  strictEqual(executor.isEvictable, false);
  bench.clock.advance(200);
  strictEqual(executor.isEvictable, true);
});

Deno.test("SqlPool reruns a query or write twice if its executor is killed from outside", async () => {
  const bench = new PoolFixture(1);
  const kill = (): void => {
    bench.reader(0).answer({ kind: "ready" });
    bench.reader(0).die("ended with SIGKILL");
  };
  const survivor = bench.read("survivor");
  for (let i = 0; i < 2; i++) kill();
  bench.reader(0).finish();
  strictEqual(await survivor, "survivor");
  const huge = bench.read("huge");
  for (let i = 0; i < 3; i++) kill();
  for (let i = 0; i < 3; i++) {
    bench.write(11);
    kill();
  }
  await rejects(huge, { code: "engine_failed" });
  deepStrictEqual(bench.lost, [[11, false], [11, false], [11, true]]);
});

Deno.test("SqlPool returns a database's short queries to its executor while memory is full, but not for long", async () => {
  const bench = await PoolFixture.withAll();
  for (const name of ["a", "b"]) bench.create(name);
  for (const executor of bench.executors) Object.assign(executor, { isFull: true, cpuMs: 0.1 });
  const read = (database: string): void => void bench.read("short", { database });
  const counts = (): number[] => [0, 1].map((at) => bench.reader(at).reads.length);
  read("main");
  bench.reader(2).finish();
  read("a");
  read("b");
  for (const at of [0, 1]) bench.reader(at).finish();
  read("b");
  deepStrictEqual(counts(), [1, 2]);
  bench.reader(1).finish();
  read("main");
  read("a");
  deepStrictEqual(counts(), [2, 2]);
  bench.clock.advance(20);
  deepStrictEqual(counts(), [2, 3]);
});
