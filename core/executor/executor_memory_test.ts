import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { PoolFixture } from "../../tests/support/pool_fixture.ts";
import { divideMemory } from "../base/resources/memory_budget.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "../sql/session_limits.ts";
import { executorBudget, MemoryKeeper, sessionShare } from "./executor_memory.ts";

const MIB = 1024 * 1024;
const SHARES = divideMemory(512 * MIB, 19);

/** Returns a pool with a budget for two executors, of which the first is ready and warmed up. */
function smallPool(): PoolFixture {
  const bench = new PoolFixture(2, SHARES);
  bench.reader(0).answer({ kind: "ready" });
  bench.clock.advance(1_000);
  return bench;
}

Deno.test("executorBudget() lowers the limits for a small budget, and never raises them for a large one", () => {
  const small = executorBudget(SHARES).limits;
  const large = executorBudget(divideMemory(2 ** 40, 19)).limits;
  for (const name of Object.keys(small) as (keyof SessionLimits)[]) {
    ok(small[name]! < DEFAULT_SESSION_LIMITS[name], name);
    strictEqual(large[name], DEFAULT_SESSION_LIMITS[name], name);
  }
});

Deno.test("MemoryKeeper collects garbage, then closes sessions, and only then asks for a replacement", () => {
  const trim = (held: { garbage: number; sessions: number; stuck: number }): unknown[] => {
    const steps: unknown[] = [];
    const keeper = new MemoryKeeper({
      grownBytes: () => held.garbage + held.sessions + held.stuck,
      collectGarbage: () => void (held.garbage = 0, steps.push("collect")),
    }, 100);
    const close = (): void => void (held.sessions = 0, steps.push("close"));
    for (const nowMs of [0, 10]) if (keeper.trim(nowMs, close)) steps.push("replace");
    return steps;
  };
  deepStrictEqual(trim({ garbage: 50, sessions: 50, stuck: 0 }), []);
  deepStrictEqual(trim({ garbage: 51, sessions: 50, stuck: 0 }), ["collect"]);
  deepStrictEqual(trim({ garbage: 0, sessions: 101, stuck: 0 }), ["collect", "close", "collect"]);
  deepStrictEqual(trim({ garbage: 0, sessions: 0, stuck: 101 }), ["collect", "close", "collect", "replace"]);
});

Deno.test("MemoryKeeper keeps a process that is just within its limit, unless it must collect constantly", () => {
  const stepsAt = (timesMs: number[]): string[] => {
    const steps: string[] = [];
    let garbage = 0;
    const keeper = new MemoryKeeper(
      { grownBytes: () => 95 + garbage, collectGarbage: () => garbage = 0 },
      100,
    );
    for (const nowMs of timesMs) {
      garbage = 10;
      if (keeper.trim(nowMs, () => steps.push("close"))) steps.push("replace");
    }
    return steps;
  };
  deepStrictEqual(stepsAt([0, 500, 1_000, 1_500]), []);
  deepStrictEqual(stepsAt([0, 500, 550]), ["close", "replace"]);
});

Deno.test("MemoryKeeper lends garbage a third of the statement's share, for a second after each collection", () => {
  const held = { garbage: 0, live: 90 };
  const memory = {
    grownBytes: () => held.garbage + held.live,
    collectGarbage: () => void (held.garbage = 0),
  };
  const keeper = new MemoryKeeper(memory, 100, 90);
  const left = (nowMs: number, garbage: number): number => {
    held.garbage = garbage;
    strictEqual(keeper.trim(nowMs, () => held.live = 0), false);
    return held.garbage;
  };
  deepStrictEqual(
    [left(0, 11), left(200, 40), left(400, 41), left(1_390, 11), left(1_400, 11)],
    [0, 40, 0, 11, 0],
  );
  // A statement takes its share back.
  left(1_500, 40);
  for (const [statementBytes, garbage] of [[60, 40], [61, 0]] as const) {
    held.live = 90 + statementBytes;
    keeper.check(1_500 + 10 * statementBytes);
    strictEqual(held.garbage, garbage);
  }
  // Memory that a collection does not free gets no loan.
  held.live = 101;
  left(3_000, 0);
  strictEqual(held.live, 0);
});

Deno.test("MemoryKeeper lets vector copies use the statement's share until a statement needs it", () => {
  const copies = { memoryBytes: 200, clear: () => void (copies.memoryBytes = 0) };
  let otherBytes = 100;
  const memory = { grownBytes: () => otherBytes + copies.memoryBytes, collectGarbage: () => {} };
  const keeper = new MemoryKeeper(memory, 100, 300);
  keeper.lendTo(copies);
  deepStrictEqual([keeper.lentBytesMax, keeper.trim(0, () => {})], [200, false]);
  for (const [bytes, expected] of [[200, 200], [201, 0]] as const) {
    otherBytes = bytes;
    keeper.check(10 * bytes);
    strictEqual(copies.memoryBytes, expected);
  }
});

Deno.test("under a budget, slow queries wait for each other and leave an executor for faster ones", async () => {
  const bench = smallPool();
  for (const [sql, cpuMs] of [["medium", 20], ["slow", 500]] as const) {
    const measured = bench.read(sql);
    bench.reader(0).cpuMs = cpuMs;
    bench.reader(0).finish();
    await measured;
  }
  bench.reader(1).answer({ kind: "ready" });
  const [first, second] = [bench.read("slow"), bench.read("slow")];
  const late = rejects(bench.read("slow", { deadlineMs: 1_100 }), { code: "timeout", message: /--memory/ });
  const medium = bench.read("medium");
  bench.clock.advance(120);
  await late;
  deepStrictEqual([bench.executors.length, bench.sqlOf(1)], [2, [["slow"]]]);
  bench.reader(0).finish();
  strictEqual(await medium, "medium");
  bench.reader(1).finish();
  bench.reader(1).finish();
  deepStrictEqual([await first, await second, bench.executors.length], ["slow", "slow", 2]);
});

Deno.test("an oversized executor finishes its transaction and is then replaced, without failing any work", async () => {
  const bench = smallPool();
  const old = bench.reader(0);
  bench.step(11, { kind: "begin" });
  old.finishStep();
  old.answer({ kind: "oversized" });
  const waiting = bench.read("waiting");
  deepStrictEqual([old.isTerminated, old.reads], [false, []]);
  bench.step(11, { kind: "commit" });
  old.finishStep({ isOpen: false });
  ok(old.isTerminated);
  bench.reader(1).answer({ kind: "ready" });
  bench.reader(1).finish();
  deepStrictEqual([await waiting, bench.lost, bench.pool.supervisor.replacedCount], ["waiting", [], 0]);
});

Deno.test("the only executor is replaced too when it is oversized", async () => {
  const bench = smallPool();
  const old = bench.reader(0);
  old.answer({ kind: "oversized" });
  const next = bench.read("next");
  ok(old.isTerminated && bench.reader(0) !== old);
  bench.reader(0).finish();
  strictEqual(await next, "next");
});

Deno.test("under a budget, short statements get the last executor for as long as a longer query took", async () => {
  const bench = smallPool();
  const first = bench.reader(0);
  bench.write(11);
  bench.reader(1).answer({ kind: "ready" });
  const last = bench.reader(1);
  bench.clock.advance(1_000);
  first.answer({ kind: "cpu_used", cpuMs: 2_000 });
  bench.write(12);
  last.finishWrite();
  const queries = [bench.read("medium"), bench.read("medium")];
  bench.write(12);
  bench.clock.advance(50);
  last.finish();
  for (let passedMs = 5; passedMs <= 50; passedMs += 5) {
    strictEqual(last.reads.length, 1, `after ${passedMs} ms`);
    bench.clock.advance(5);
    last.finishWrite();
    bench.write(12);
  }
  last.finish();
  deepStrictEqual(await Promise.all(queries), ["medium", "medium"]);
});

Deno.test("sessionShare() divides what the main thread leaves, but always holds several page caches", () => {
  const shareMib = (count: number, usedMib: number): number =>
    sessionShare(count, 8 * MIB, usedMib * MIB) / MIB;
  deepStrictEqual([shareMib(1, 0), shareMib(4, 0), shareMib(2, 256), shareMib(2, 512)], [512, 128, 128, 96]);
});
