import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeError } from "../../base/errors.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { Admission } from "./admission.ts";

interface Waiting extends PromiseWithResolvers<void> {
  readonly deadlineMs: number;
}

/** A queue behind an `Admission`. Each step takes 10 ms and serves one request. */
class Server {
  nowMs = 0;
  readonly admission = new Admission({ nowMs: () => this.nowMs, after: () => () => {} });
  queue: Waiting[] = [];
  counts = { served: 0, timedOut: 0, rejected: 0 };
  isBlocked = false;
  #sentCount = 0;

  /** @returns whether the request was admitted */
  send(database: string, timeoutMs = 1_000): boolean {
    const request = { database, timeoutMs };
    const rejection = this.admission.rejection("write", request);
    if (rejection !== undefined) {
      deepStrictEqual([rejection.code, rejection.retry], ["queue_full", "safe"]);
      this.counts.rejected++;
      return false;
    }
    const waiting = { ...Promise.withResolvers<void>(), deadlineMs: this.nowMs + timeoutMs };
    this.queue.push(waiting);
    void this.admission.track("write", request, waiting.promise);
    return true;
  }

  /** Sends `factor` times the capacity, and returns the outcomes during that time. */
  async run(ms: number, factor: number, databaseCount = 1, timeoutMs = 1_000): Promise<Server["counts"]> {
    const counts = this.counts = { served: 0, timedOut: 0, rejected: 0 };
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += 10) {
      for (let i = 0; i < factor; i++) this.send(`tenant-${this.#sentCount++ % databaseCount}`, timeoutMs);
      while ((this.queue[0]?.deadlineMs ?? Infinity) <= this.nowMs) {
        this.queue.shift()!.reject(new NodeError("timeout", "Timed out"));
        counts.timedOut++;
      }
      if (!this.isBlocked && this.queue.length > 0) {
        this.queue.shift()!.resolve();
        counts.served++;
      }
      await Promise.resolve();
    }
    return counts;
  }
}

for (const databaseCount of [1, 3, 20, 200, 5_000]) {
  Deno.test(`overload on ${databaseCount} databases is rejected early, and full capacity remains`, async () => {
    const server = new Server();
    await server.run(4_000, 4, databaseCount);
    const { served, timedOut } = await server.run(5_000, 4, databaseCount);
    deepStrictEqual([served, timedOut], [500, 0]);
    ok(server.send("tenant-0", 30_000), "a request with time to wait is admitted");
    await server.run(2_100, 0);
    strictEqual((await server.run(10, 99, databaseCount)).rejected, 0, "the overload has ended");
  });

  Deno.test(`a backlog on ${databaseCount} databases that barely meets its deadlines is admitted`, async () => {
    const server = new Server();
    strictEqual((await server.run(10, 2_990, databaseCount, 30_000)).rejected, 0);
    const counts = await server.run(40_000, 1, databaseCount, 30_000);
    deepStrictEqual(counts, { served: 4_000, timedOut: 0, rejected: 0 });
  });

  Deno.test(`timeouts during a stall on ${databaseCount} databases cause no rejections`, async () => {
    const server = new Server();
    await server.run(1_000, 1, databaseCount);
    server.isBlocked = true;
    strictEqual((await server.run(3_000, 1, databaseCount)).rejected, 0);
    server.isBlocked = false;
    strictEqual((await server.run(3_000, 1, databaseCount)).rejected, 0);
  });

  Deno.test(`requests to ${databaseCount} databases free connections once those have run out`, async () => {
    const server = new Server();
    await server.run(1_280, 4, databaseCount, 30_000);
    server.admission.onConnectionsFull(384);
    strictEqual((await server.run(10_000, 4, databaseCount, 30_000)).served, 1_000);
    ok(server.queue.length < 240, `${server.queue.length} requests are waiting`);
  });
}

Deno.test("a busy database causes no rejections for quiet ones", async () => {
  const server = new Server();
  ok((await server.run(3_000, 10)).rejected > 0);
  server.admission.onConnectionsFull(384);
  for (let i = 0; i < 50; i++) ok(server.send("quiet") && server.send(`quiet-${i}`));
});

Deno.test("an overload spares the settings, and ends after its last rejection", async () => {
  const server = new Server();
  await server.run(4_000, 4, 20);
  while (server.send("tenant-0"));
  deepStrictEqual([server.send(SETTINGS_DATABASE), server.admission.isOverloaded], [true, true]);
  await server.run(2_100, 0);
  deepStrictEqual([server.send("tenant-0"), server.admission.isOverloaded], [true, false]);
});

Deno.test("only a request that waited for nearly all of its timeout starts an overload", async () => {
  const cases = [
    ["timeout", 899, false],
    ["statement_timeout", 1_000, false],
    ["timeout", 900, true],
  ] as const;
  for (const [code, waitedMs, expected] of cases) {
    const server = new Server();
    server.send("main");
    server.nowMs += waitedMs;
    server.queue[0]!.reject(new NodeError(code, "Timed out"));
    await Promise.resolve();
    strictEqual(server.admission.isOverloaded, expected, `${code} after ${waitedMs} ms`);
  }
});

Deno.test("a database that sends one request at a time is served during a flood on hundreds of others", async () => {
  const server = new Server();
  await server.run(4_000, 8, 200);
  for (let i = 0; i < 20; i++) {
    ok(server.send("quiet"));
    const { rejected, timedOut } = await server.run(700, 8, 200);
    deepStrictEqual([rejected > 0, timedOut], [true, 0]);
  }
});

Deno.test("requests are rejected while they wait too long for the main thread, even if none is in progress", () => {
  const clock = new ManualClock();
  const admission = new Admission(clock);
  const isRejected = (delayMs: number, timeoutMs = 900): boolean => {
    admission.intake = { delayMs };
    return admission.rejection("query", { database: "main", timeoutMs }) !== undefined;
  };
  deepStrictEqual([599, 600, 301, 300].map((ms) => isRejected(ms)), [false, true, true, false]);
  strictEqual(isRejected(600, 30_000), false);
  clock.advance(2_000);
  strictEqual(isRejected(599), false);
});

Deno.test("in a flood, a rejection waits for its turn, but not beyond its timeout", async () => {
  const clock = new ManualClock();
  const admission = new Admission(clock);
  admission.intake = { delayMs: 1_000 };
  let count = 0;
  for (let i = 0; i < 1_000; i++) {
    admission.run("write", { database: "main", timeoutMs: 100 }, () => Promise.resolve())
      .catch(({ code }) => count += Number(code === "queue_full"));
  }
  await setImmediate();
  strictEqual(count, 128);
  for (let ms = 0; ms < 100; ms += 10) clock.advance(10);
  await setImmediate();
  strictEqual(count, 1_000);
});
