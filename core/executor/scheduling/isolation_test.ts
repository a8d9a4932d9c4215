/** Tests that databases do not delay each other under a memory budget that allows two executors. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { PoolFixture, type ScriptedExecutor } from "../../../tests/support/pool_fixture.ts";
import { divideMemory } from "../../base/resources/memory_budget.ts";
import { EXTRA_MAX } from "../pool/slots.ts";

class Tenants extends PoolFixture {
  /** Both executors are ready, and the costs of the queries `short` and `long` are known. */
  constructor(hasBudget = true) {
    super(2, hasBudget ? divideMemory(512 * 1024 * 1024, 19) : undefined);
    for (const name of ["other", "third"]) this.create(name);
    for (const [sql, cpuMs] of [["short", 0.1], ["long", 500]] as const) {
      this.pass(1_100);
      this.send(sql);
      Object.assign(this.running(sql)[0]!, { cpuMs }).finish();
    }
    this.pass(1_100);
    for (const { messages } of this.executors) messages.length = 0;
  }

  get alive(): ScriptedExecutor[] {
    return this.executors.filter(({ isTerminated }) => !isTerminated);
  }

  send(sql: string, database = "main"): void {
    void this.read(sql, { database, deadlineMs: Infinity });
  }

  /** Returns the executors whose latest read message has this query. */
  running(sql: string): ScriptedExecutor[] {
    return this.alive.filter(({ reads }) => reads.at(-1)?.jobs.some((job) => job.sql === sql));
  }

  begin(databaseId: number): ScriptedExecutor {
    this.step(databaseId, { kind: "begin" });
    this.writerOf(databaseId)!.finishStep();
    return this.writerOf(databaseId)!;
  }

  writeSlowly(databaseId: number): ScriptedExecutor {
    this.write(databaseId, "huge", 600_000);
    this.pass(6_000);
    return this.writerOf(databaseId)!;
  }

  /** Advances the clock, and lets new executors become ready. */
  pass(milliseconds: number): void {
    for (let passedMs = 0; passedMs < milliseconds; passedMs += 50) {
      for (const executor of this.alive.filter(({ isUp }) => !isUp)) {
        executor.isUp = true;
        executor.answer({ kind: "ready" });
      }
      this.clock.advance(50);
      this.pool.tick();
    }
  }
}

for (const sql of ["new", "short", "long"]) {
  Deno.test(`${sql} queries that hang never share an executor with another database's transaction`, () => {
    for (const ids of [[11], [11, 12, 13, 14]]) {
      const bench = new Tenants();
      const holders = ids.map((id) => bench.begin(id));
      for (let i = 0; i < 4; i++) {
        bench.send(sql);
        bench.pass(3_000);
      }
      strictEqual(bench.running(sql).length, 1);
      deepStrictEqual(holders.flatMap(({ reads }) => reads), []);
      bench.send("lookup", "other");
      bench.running("lookup")[0]!.finish();
      for (const id of ids) {
        bench.step(id, { kind: "commit" });
        bench.writerOf(id)!.finishStep({ isOpen: false });
      }
      ok(holders.every(({ isTerminated }) => !isTerminated));
      for (let i = 0; i < 6; i++) for (const executor of bench.alive) executor.finish();
      bench.pass(5_100);
      ok(bench.alive.length <= 2);
    }
  });

  Deno.test(`a database's ${sql} query runs during its long write, and another database's write does not wait`, () => {
    const bench = new Tenants();
    bench.writeSlowly(1);
    bench.send(sql);
    strictEqual(bench.running(sql).length, 1);
    bench.pass(300);
    bench.write(11);
    ok(bench.writerOf(11));
    deepStrictEqual(bench.executors.map((each) => each.isTerminated || each.stoppedJobId), [0, 0, 0]);
  });
}

Deno.test("two long writes leave an executor for queries, writes and transactions", () => {
  const bench = new Tenants();
  const writers = [1, 11].map((id) => bench.writeSlowly(id));
  for (const database of ["main", "other"]) {
    bench.send(database, database);
    bench.running(database)[0]!.finish();
  }
  bench.write(12);
  bench.writerOf(12)!.finishWrite();
  bench.begin(13);
  bench.send("long", "other");
  deepStrictEqual(bench.running("long"), []);
  for (const writer of writers) writer.finishWrite();
  bench.running("long")[0]!.finish();
  bench.pass(5_100);
  ok(bench.alive.length <= 2);
});

Deno.test("a third slow write gives way early, and starts over with its remaining time", () => {
  const bench = new Tenants();
  const [first, second] = [1, 11].map((id) => bench.writeSlowly(id));
  bench.write(12, "third", 600_000);
  const surplus = bench.writerOf(12)!;
  surplus.answer({ kind: "cpu_used", cpuMs: 100 });
  bench.write(13);
  bench.pass(150);
  ok(surplus.stoppedJobId > 0);
  surplus.finishWrite();
  surplus.finishWrite({}, 13);
  bench.pass(9_850);
  deepStrictEqual([first!.stoppedJobId, second!.stoppedJobId, surplus.writes.length], [0, 0, 2]);
  first!.finishWrite();
  const { databaseId, requests } = first!.writes.at(-1)!;
  deepStrictEqual([databaseId, requests[0]!.runMsMax], [12, 590_000]);
});

Deno.test("a transaction's long statement on the surplus executor leaves one more for queries and batches", () => {
  const bench = new Tenants();
  for (const id of [1, 11]) bench.writeSlowly(id);
  const surplus = bench.begin(12);
  const statement = { sql: "huge", parameters: [] };
  bench.step(12, { kind: "run", statement, format: "json", rowShape: "arrays", runMsMax: 600_000 });
  bench.step(13, { kind: "begin" });
  for (const passedMs of [1_100, 10_000]) {
    bench.pass(passedMs);
    bench.send("lookup", "other");
    bench.running("lookup")[0]!.finish();
    bench.write(14);
    bench.writerOf(14)!.finishWrite();
  }
  // A transaction could hold the last executor indefinitely, so it waits.
  deepStrictEqual([bench.writerOf(13), surplus.stoppedJobId, bench.executors.length], [undefined, 0, 4]);
  surplus.finishStep({ isOpen: false });
  bench.writerOf(13)!.finishStep();
  bench.pass(5_100);
  strictEqual(bench.alive.length, 3);
});

for (const stops of [true, false]) {
  Deno.test(`a database's second executor goes to another database's slow query, by ${stops ? "request" : "force"}`, () => {
    const bench = new Tenants();
    const writer = bench.writeSlowly(1);
    bench.send("report");
    const [reader] = bench.running("report");
    bench.pass(2_000);
    bench.send("long", "other");
    bench.pass(50);
    if (stops) reader!.finish();
    bench.pass(1_100);
    deepStrictEqual([reader!.isTerminated, writer.isTerminated, writer.stoppedJobId], [!stops, false, 0]);
    bench.running("long")[0]!.finish();
    writer.finishWrite();
    const runs = bench.executors.flatMap(({ reads }) => reads).filter(({ jobs }) =>
      jobs[0]!.sql === "report"
    );
    strictEqual(runs.length, 2);
  });
}

Deno.test("an executor that holds the parts of a commit gets no other work", () => {
  const bench = new Tenants();
  const writer = bench.writeSlowly(1);
  writer.finishWrite({ parts: { count: 9, bytes: 9, pageCount: 9, fitsInMemory: false } });
  for (const database of ["main", "main", "other", "third"]) {
    bench.send("slow", database);
    bench.pass(500);
  }
  deepStrictEqual(writer.reads, []);
});

Deno.test("a transaction with a raised timeout gets an executor without other transactions", () => {
  const bench = new Tenants();
  bench.step(11, { kind: "begin" }, true);
  bench.writerOf(11)!.finishStep();
  for (const id of [12, 13, 14]) ok(bench.begin(id) !== bench.writerOf(11));
});

Deno.test("an executor that ignores a cancellation is killed long before the statement's timeout", () => {
  const bench = new Tenants();
  const writer = bench.writeSlowly(1);
  bench.pool.closeWriter(bench.database(1));
  bench.pass(32_000);
  ok(writer.isTerminated);
});

Deno.test("new writes avoid other databases' transactions, and transactions avoid the surplus executor", () => {
  for (const sql of ["UPDATE", "CALL m.p()"]) {
    const bench = new Tenants();
    const holders = [11, 12].map((id) => bench.begin(id));
    bench.write(13, sql);
    bench.pass(100);
    ok(!holders.includes(bench.writerOf(13)!));
    bench.writerOf(13)!.finishWrite();
    ok(holders.includes(bench.begin(14)));
    strictEqual(bench.alive.length, 3);
  }
});

Deno.test("databases take turns, and their new queries never share a message", () => {
  const bench = new Tenants();
  for (let i = 0; i < 100; i++) bench.send("flood");
  for (const database of ["other", "third"]) bench.send(database, database);
  const [executor] = bench.running("flood");
  for (const expected of ["other", "third"]) {
    executor!.finish();
    deepStrictEqual(executor!.reads.at(-1)!.jobs.map(({ sql }) => sql), [expected]);
  }
});

function spool(bench: Tenants, sql: string, database = "main"): Promise<unknown> {
  const parts = { stallMs: 10_000, renewingBytes: 0 };
  return bench.read(sql, { database, deadlineMs: Infinity, parts, onPart: () => undefined }).catch(() => {});
}

Deno.test("a database's slow queries run during its spooled query, but a second spooled query waits", () => {
  const bench = new Tenants();
  void spool(bench, "first");
  void spool(bench, "second");
  bench.pass(1_000);
  bench.send("long");
  deepStrictEqual(["first", "second", "long"].map((sql) => bench.running(sql).length), [1, 0, 1]);
});

Deno.test("the executor of a spooled query counts as hung only if it stops sending parts", () => {
  const bench = new Tenants();
  void spool(bench, "dump");
  const executor = bench.running("dump")[0]!;
  const { jobId } = executor.reads.at(-1)!.jobs[0]!;
  for (const part of [0, 1]) {
    bench.pass(8_000);
    executor.answer({ kind: "result_part", jobId, part, bytes: new Uint8Array() });
  }
  ok(!executor.isTerminated);
  bench.pass(12_000);
  ok(executor.isTerminated);
});

Deno.test("a spooled query does not use up its database's share of the executors", async () => {
  const bench = new Tenants();
  bench.executorPercent = 1;
  void spool(bench, "dump");
  await setImmediate();
  bench.pass(1_000);
  bench.send("lookup");
  await setImmediate();
  deepStrictEqual(["dump", "lookup"].map((sql) => bench.running(sql).length), [1, 1]);
});

Deno.test("a spooled query never shares an executor with a transaction, even of its own database", () => {
  for (const ids of [[1], [1, 11], [11, 1]]) {
    const bench = new Tenants();
    const holders = ids.map((id) => bench.begin(id));
    void spool(bench, "dump");
    bench.pass(1_000);
    deepStrictEqual(holders.flatMap(({ reads }) => reads), []);
    strictEqual(bench.running("dump").length, 1);
  }
});

Deno.test("spooled queries of several databases leave an executor for other slow work", () => {
  const bench = new Tenants();
  void spool(bench, "first");
  bench.pass(1_000);
  void spool(bench, "second", "other");
  bench.pass(1_000);
  bench.send("long");
  deepStrictEqual(["first", "second", "long"].map((sql) => bench.running(sql).length), [1, 0, 1]);
  // Preempting a query would not let the second one start.
  bench.pass(3_000);
  deepStrictEqual(bench.executors.filter((each) => each.isTerminated || each.stoppedJobId > 0), []);
  for (const sql of ["long", "first"]) bench.running(sql)[0]!.finish();
  bench.pass(1_000);
  strictEqual(bench.running("second").length, 1);
});

Deno.test("without a budget, a spooled query waits while every executor has a transaction, and blocks no query", () => {
  const bench = new Tenants(false);
  for (let id = 100; id < 102 + EXTRA_MAX; id++) {
    bench.step(id, { kind: "begin" }, true);
    bench.pass(100);
    bench.writerOf(id)!.finishStep();
  }
  void spool(bench, "dump");
  bench.send("long");
  deepStrictEqual(["dump", "long"].map((sql) => bench.running(sql).length), [0, 1]);
  bench.running("long")[0]!.finish();
  bench.step(100, { kind: "commit" });
  bench.writerOf(100)!.finishStep({ isOpen: false });
  deepStrictEqual(bench.running("dump"), [bench.writerOf(100)]);
});
