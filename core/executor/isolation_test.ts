/** Tests that databases do not delay each other under a memory budget that allows two executors. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { PoolFixture, type ScriptedExecutor } from "../../tests/support/pool_fixture.ts";
import { divideMemory } from "../base/memory_budget.ts";

class Tenants extends PoolFixture {
  /** Both executors are ready, and the costs of the queries `short` and `long` are known. */
  constructor() {
    super(2, divideMemory(512 * 1024 * 1024, 19));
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

  Deno.test(`another database's ${sql} query runs during a long write, and preempts the writing database's query`, () => {
    const bench = new Tenants();
    bench.write(1, "huge", 600_000);
    bench.pass(6_000);
    bench.send("report");
    strictEqual(bench.running("report").length, 1, "a database may use an executor that no other needs");
    bench.pass(2_000);
    bench.send(sql, "other");
    bench.pass(100);
    bench.running(sql)[0]!.finish();
    bench.send("second report");
    bench.pass(2_000);
    deepStrictEqual([bench.running("report"), bench.running("second report")], [[], []]);
    ok(!bench.writerOf(1)!.isTerminated);
    bench.writerOf(1)!.finishWrite();
    bench.running("second report")[0]!.finish();
    strictEqual(bench.running("report").length, 1);
  });
}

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

Deno.test("a write preempts the newer of two databases' slow queries", () => {
  const bench = new Tenants();
  for (const database of ["main", "other"]) {
    bench.send(database, database);
    bench.pass(2_000);
    strictEqual(bench.running(database).length, 1);
  }
  bench.write(11);
  bench.pass(100);
  ok(bench.writerOf(11));
  deepStrictEqual([bench.running("main").length, bench.running("other").length], [1, 0]);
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
