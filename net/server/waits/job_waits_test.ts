import assert from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { WatchListener } from "../../../core/service/databases.ts";
import type { QueryResponse } from "../../../core/service/sql.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { type JobNode, JobWaits } from "./job_waits.ts";

/** A fake queue that serves `jobs.next`, together with its waiters. */
class Bench {
  readonly clock = new ManualClock();
  readonly waits = new JobWaits(this.clock);
  readonly looks: string[] = [];
  readonly ended: string[] = [];
  readonly listeners = new Set<WatchListener>();
  isSpare = false;
  ready = 0;
  nextMs: number | null = null;
  lookMs = 0;
  readonly #node: JobNode = {
    watch: (_, listener) => {
      if (this.isSpare) throw new NodeError("not_leader", "This node is a spare");
      this.listeners.add(listener);
      return () => void this.listeners.delete(listener);
    },
    query: ({ parameters }) => {
      const [input] = parameters as [string];
      this.looks.push(input);
      this.clock.advance(this.lookMs);
      const { count } = JSON.parse(input) as { count: number };
      const result = JSON.stringify({ ready: Math.min(this.ready, count), next_ms: this.nextMs });
      const bytes = new TextEncoder().encode(`"rows":${JSON.stringify([[result, null]])}`);
      return { fields: { bytes } } as unknown as QueryResponse;
    },
  };

  wait(who: string, names = "mail.*", waitMs = 10_000, signal?: AbortSignal): void {
    this.waits.wait(this.#node, "main", JSON.stringify({ names }), waitMs, signal)
      .then(() => this.ended.push(who), () => this.ended.push(`${who} failed`));
  }

  change(): void {
    for (const listener of this.listeners) listener("main", 1);
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      this.clock.advance(10);
      await new Promise((resolve) => setTimeout(resolve, 0));
    }
  }
}

Deno.test("one call wakes per job, and an unchanged database is not polled", async () => {
  const bench = new Bench();
  for (const who of ["a", "b", "c"]) bench.wait(who);
  await bench.pass(1_000);
  assert.deepEqual(bench.looks, ['{"names":"mail.*","count":3}']);
  bench.ready = 2;
  bench.change();
  await bench.pass(20);
  assert.deepEqual(bench.ended, ["a", "b"]);
  bench.ready = 0;
  await bench.pass(10_000);
  assert.deepEqual(bench.ended, ["a", "b", "c"]);
});

Deno.test("a job wakes calls when it becomes due", async () => {
  const bench = new Bench();
  bench.nextMs = 500;
  bench.wait("a");
  await bench.pass(400);
  assert.equal(bench.looks.length, 1);
  bench.ready = 1;
  await bench.pass(200);
  assert.deepEqual(bench.ended, ["a"]);
});

Deno.test("a job that is due in a year does not overflow the timer, which would fire immediately", async () => {
  const bench = new Bench();
  const { after } = bench.clock;
  bench.clock.after = (ms, callback) => after.call(bench.clock, ms < 2 ** 31 ? ms : 1, callback);
  bench.nextMs = 365 * 86_400_000;
  bench.wait("a");
  await bench.pass(200);
  assert.equal(bench.looks.length, 1);
});

Deno.test("a slow poll delays the next one only briefly", async () => {
  const bench = new Bench();
  bench.lookMs = 2_000;
  bench.wait("a");
  await bench.pass(100);
  bench.ready = 1;
  bench.change();
  bench.lookMs = 0;
  await bench.pass(300);
  assert.deepEqual(bench.ended, ["a"]);
});

Deno.test("a busy database is polled every 20 ms, once for all waiters with the same names", async () => {
  const bench = new Bench();
  for (let i = 0; i < 100; i++) bench.wait(`${i}`);
  for (let passed = 0; passed < 1_000; passed += 10) {
    bench.change();
    await bench.pass(10);
  }
  assert.ok(bench.looks.length <= 50, `${bench.looks.length} looks`);
});

Deno.test("waits end with their connection and are limited in number", async () => {
  const bench = new Bench();
  const connection = new AbortController();
  for (let i = 0; i < LIMITS.jobWaitsMax; i++) bench.wait("a", "mail", 10_000, connection.signal);
  bench.wait("b");
  await bench.pass(20);
  // One database gets four fifths.
  assert.equal(bench.ended.length, Math.floor(LIMITS.jobWaitsMax / 5) + 1);
  assert.equal(bench.ended.at(-1), "b failed");
  connection.abort();
  await bench.pass(20);
  assert.equal(bench.ended.length, LIMITS.jobWaitsMax + 1);
  bench.ready = 1;
  bench.wait("c");
  await bench.pass(50);
  assert.equal(bench.ended.at(-1), "c");
});

Deno.test("an idle wait sets no timers, and the last waiter stops the watch", async () => {
  const bench = new Bench();
  bench.wait("a", "mail", 2_000);
  bench.wait("b", "mail", 1_000);
  await bench.pass(1_100);
  assert.deepEqual([bench.ended, bench.listeners.size], [["b"], 1]);
  let timerCount = 0;
  const { after } = bench.clock;
  bench.clock.after = (ms, callback) => (timerCount++, after.call(bench.clock, ms, callback));
  await bench.pass(800);
  assert.equal(timerCount, 0);
  await bench.pass(200);
  assert.deepEqual([bench.ended, bench.listeners.size], [["b", "a"], 0]);
});

Deno.test("a spare polls the leader once per second", async () => {
  const bench = new Bench();
  bench.isSpare = true;
  bench.wait("a");
  await bench.pass(900);
  bench.ready = 1;
  await bench.pass(200);
  assert.deepEqual([bench.ended, bench.looks.length], [["a"], 2]);
});

Deno.test("stop() ends all waits, and later ones return immediately", async () => {
  const bench = new Bench();
  bench.wait("a");
  await bench.pass(50);
  bench.waits.stop();
  bench.wait("b");
  await bench.pass(10);
  assert.deepEqual(bench.ended.sort(), ["a", "b"]);
});
