/** Tests the pool with a real node and real channels. Only the operating system processes are simulated. */
import { deepStrictEqual, equal, match } from "node:assert/strict";
import { setImmediate } from "node:timers";
import type { MessagePipe } from "../../../core/base/ports.ts";
import { Channel } from "../../../core/service/channel.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { HttpMetrics } from "../http/metrics.ts";
import { Access } from "../access/access.ts";
import type { MainCalls, ServingCalls } from "./calls.ts";
import { PlacePool } from "./place_pool.ts";
import type { RelayClient } from "./relay_calls.ts";
import { ServingPool } from "./serving_pool.ts";
import type { Child } from "./start_serving.ts";

/** The pool only lends views of this node, so the tests can share it. */
const NODE = (await NodeCluster.start(1)).node(1);
const READER_COUNT = NODE.member.pool.otherReaders.size;

type End = { onMessage: (message: unknown) => void; onEnd: () => void };

class FakeChild implements Child {
  readonly processId: number;
  readonly pipe: MessagePipe;
  readonly metrics = new HttpMetrics();
  readonly #exit = Promise.withResolvers<string>();
  readonly exited = this.#exit.promise;
  readonly #ends: End[] = [];
  /** A stopped process handles no messages. */
  isStopped = false;
  isAlive = true;
  isListening = false;
  /** Resolves when the last client disconnects. */
  drained: Promise<void> = Promise.resolve();
  cpuMs = 0;
  shedCount = 0;

  constructor(processId: number) {
    this.processId = processId;
    const pipeAt = (at: number): MessagePipe => ({
      listen: (onMessage, onEnd) => void (this.#ends[at] = { onMessage, onEnd }),
      send: (message) => void (this.isAlive && !this.isStopped && this.#ends[1 - at]!.onMessage(message)),
    });
    const leave = (): Promise<void> => (this.isListening = false, this.drained);
    this.pipe = pipeAt(0);
    new Channel<Omit<ServingCalls, keyof RelayClient>, MainCalls>({
      pipe: pipeAt(1),
      endOfTurn: queueMicrotask,
      onFailure: () => {},
      onClosed: () => {},
      methods: {
        listen: () => void (this.isListening = true),
        update: () => {},
        shedAll: () => {},
        disconnectAll: () => {},
        shed: () => void this.shedCount++,
        leave,
        stop: leave,
        report: () => {
          const [http, responseBytes] = [this.metrics.take(), this.metrics.responses.bytes];
          const reads = { counts: [], timesMs: [], tallies: [] };
          return Promise.resolve({
            seen: 0,
            http,
            reads,
            responseBytes,
            databaseBytes: [],
            cpuMs: this.cpuMs,
          });
        },
      },
    });
  }

  setNotice(): void {}

  kill(): void {
    if (!this.isAlive) return;
    this.isAlive = this.isListening = false;
    queueMicrotask(() => {
      this.#ends[0]!.onEnd();
      this.#exit.resolve("ended with SIGKILL");
    });
  }
}

function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

class Fixture {
  readonly clock = new ManualClock();
  readonly metrics = new HttpMetrics();
  readonly children: FakeChild[] = [];
  /** The reasons of `serving_process_lost` events. */
  readonly losses: unknown[] = [];
  readonly fatal: Error[] = [];
  readonly server = {
    isListening: true,
    shedsBeforeMs: -Infinity,
    /** Like a real listener, this one stays open until a later turn of the event loop. */
    leavePort: (): Promise<void> => settle().then(() => void (this.server.isListening = false)),
    retakePort: (): void => void Object.assign(this.server, { isListening: true, shedsBeforeMs: -Infinity }),
  };
  readonly pool: ServingPool;
  onStart: (child: FakeChild) => void = () => {};
  #cpuMs = 0;

  constructor(countMax: number, isAutomatic = false) {
    const { clock, metrics, server } = this;
    this.pool = new ServingPool({
      plan: { countMax, isAutomatic },
      node: NODE,
      access: new Access(NODE, { clock, random: new SeededRandom(1) }),
      app: () => Promise.resolve({ status: 200, headers: [], body: [] }),
      places: new PlacePool(1_000),
      events: { event: (name, facts) => name === "serving_process_lost" && this.losses.push(facts.reason) },
      clock,
      metrics,
      server,
      endOfTurn: queueMicrotask,
      sessionBytesMax: 1 << 20,
      cpuMs: () => this.#cpuMs,
      onFatal: (error) => this.fatal.push(error),
      start: () => {
        const child = new FakeChild(this.children.length + 1);
        this.onStart(child);
        this.children.push(child);
        return child;
      },
    });
  }

  /** The IDs of the processes that accept connections, where 0 is the main process. */
  get listening(): number[] {
    const children = this.children.filter(({ isListening }) => isListening).map(({ processId }) => processId);
    return this.server.isListening ? [0, ...children] : children;
  }

  /** @param load the share of time for which clients keep each process busy */
  async pass(seconds: number, load = 0): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await settle();
      this.#cpuMs += 1_000 * load;
      for (const child of this.children) child.cpuMs += 1_000 * load;
      if (load > 0) this.metrics.connections = 64;
      this.metrics.ownRequests += 2_000 * load;
      this.clock.advance(1_000);
    }
    await settle();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pool.stop(0);
    deepStrictEqual(this.children.filter(({ isAlive }) => isAlive), []);
    equal(this.clock.nextDueMs(), undefined, "no timer is left");
    equal(NODE.member.pool.otherReaders.size, READER_COUNT);
  }
}

async function started(countMax: number, isAutomatic = false): Promise<Fixture> {
  const fixture = new Fixture(countMax, isAutomatic);
  await fixture.pool.start();
  return fixture;
}

Deno.test("ServingPool starts no process and no timer if the main process serves alone", async () => {
  await using it = await started(0);
  deepStrictEqual([it.listening, it.clock.nextDueMs()], [[0], undefined]);
});

Deno.test("ServingPool hands the port to a fixed count of processes, and keeps them when idle", async () => {
  await using it = await started(2);
  deepStrictEqual(it.listening, [1, 2]);
  await it.pass(100);
  deepStrictEqual([it.listening, it.losses], [[1, 2], []]);
});

Deno.test("ServingPool adds automatic processes under load, and ends them when idle", async () => {
  await using it = await started(2, true);
  await it.pass(100, 0.4);
  deepStrictEqual([it.listening, it.server.shedsBeforeMs], [[0], -Infinity]);
  await it.pass(2, 0.9);
  deepStrictEqual([it.listening, it.server.shedsBeforeMs], [[0, 1], Infinity]);
  await it.pass(20, 0.9);
  deepStrictEqual(it.listening, [0, 1, 2]);
  deepStrictEqual(it.children.map(({ shedCount }) => shedCount), [1, 0]);
  await it.pass(29);
  deepStrictEqual(it.listening, [0, 1, 2]);
  await it.pass(3);
  deepStrictEqual([it.listening, it.server.shedsBeforeMs, it.losses], [[0], -Infinity, []]);
  deepStrictEqual(it.children.map(({ isAlive }) => isAlive), [false, false]);
});

Deno.test("ServingPool keeps a process for its last client, and reuses it when the load returns", async () => {
  await using it = await started(1, true);
  await it.pass(3, 0.9);
  const [child, liveQuery] = [it.children[0]!, Promise.withResolvers<void>()];
  child.drained = liveQuery.promise;
  await it.pass(100);
  deepStrictEqual([it.listening, child.isAlive], [[0], true]);
  await it.pass(3, 0.9);
  liveQuery.resolve();
  await it.pass(3, 0.9);
  deepStrictEqual([it.listening, it.server.shedsBeforeMs, it.losses], [[0, 1], Infinity, []]);
});

Deno.test("ServingPool replaces lost processes after a growing pause, while the main process serves", async () => {
  await using it = await started(1);
  const pauseAfterLoss = async (): Promise<number> => {
    it.children.at(-1)!.kill();
    await settle();
    let seconds = 0;
    for (; it.listening.length === 1; seconds++) {
      deepStrictEqual([it.listening, it.server.shedsBeforeMs], [[0], -Infinity]);
      await it.pass(1);
    }
    // Closing the main process's listener now would reset clients.
    deepStrictEqual([it.listening, it.server.shedsBeforeMs], [[0, it.children.length], Infinity]);
    return seconds;
  };
  for (const seconds of [0, 1, 2, 4, 8, 16, 32, 32]) equal(await pauseAfterLoss(), seconds);
  await it.pass(60);
  equal(await pauseAfterLoss(), 0);
  equal(it.losses.length, 9);
});

Deno.test("ServingPool serves from the main process until a process can be created", async () => {
  await using it = new Fixture(1);
  it.onStart = () => {
    throw new Error("no memory");
  };
  await it.pool.start();
  deepStrictEqual([it.listening, it.losses], [[0], ["did not start: no memory"]]);
  it.onStart = () => {};
  await it.pass(1);
  deepStrictEqual(it.listening, [0, 1]);
});

Deno.test("ServingPool reports a fatal error if no process can take the port back", async () => {
  await using it = await started(1);
  it.server.retakePort = () => {
    throw new Error("it is in use");
  };
  it.children[0]!.kill();
  await settle();
  match(String(it.fatal), /it is in use/);
});

Deno.test("ServingPool kills a process after five missed checks, and a starting one after thirty", async () => {
  await using it = await started(2);
  it.onStart = (child) => child.isStopped = child.processId === 3;
  it.children[0]!.isStopped = true;
  await it.pass(5);
  deepStrictEqual(it.losses, []);
  await it.pass(1);
  deepStrictEqual([it.listening, it.losses], [[2], ["did not respond for 5 seconds"]]);
  await it.pass(30);
  equal(it.losses.length, 1);
  await it.pass(2);
  deepStrictEqual([it.listening, it.losses[1]], [[2, 4], "did not respond for 30 seconds"]);
});

Deno.test("ServingPool adds a process's gauges to the node's until the process exits", async () => {
  await using it = await started(2);
  for (const { metrics } of it.children) {
    Object.assign(metrics, { connections: 3, inFlight: 2, ownRequests: 1 });
    metrics.responses.bytes = 1_000_000;
  }
  const totals = ({ metrics } = it) => [metrics.connections, metrics.inFlight, metrics.responses.bytes];
  await it.pool.collect();
  await it.pass(2);
  deepStrictEqual(totals(), [6, 4, 2_000_000]);
  it.children[0]!.kill();
  await settle();
  deepStrictEqual([...totals(), it.metrics.ownRequests], [3, 2, 1_000_000, 2]);
});

Deno.test("ServingPool does not let a stopped process block a scrape or a shutdown", async () => {
  await using it = await started(1);
  it.children[0]!.isStopped = true;
  await Promise.all([it.pool.collect(), it.pass(1)]);
  await Promise.all([it.pool.stop(5_000), it.pass(5)]);
  deepStrictEqual([it.listening, it.children.length], [[], 1]);
});

Deno.test("ServingPool.stop() ends processes that are still starting", async () => {
  await using it = new Fixture(2);
  it.onStart = (child) => child.isStopped = child.processId === 1;
  await Promise.all([it.pool.start(), settle().then(() => it.pool.stop(5_000))]);
  deepStrictEqual([it.listening, it.losses, it.children.length], [[0], [], 2]);
});

Deno.test("ServingPool.stop() waits until the processes have drained their requests", async () => {
  await using it = await started(1);
  const [child, request] = [it.children[0]!, Promise.withResolvers<void>()];
  child.drained = request.promise;
  const stopped = it.pool.stop(5_000);
  await it.pass(4);
  deepStrictEqual([it.listening, child.isAlive], [[], true]);
  request.resolve();
  await stopped;
});

Deno.test("the node survives a process that dies while the main process leaves the port", async () => {
  await using fixture = new Fixture(1);
  const { server, children, pool } = fixture;
  const { leavePort, retakePort } = server;
  server.leavePort = () => {
    fixture.onStart = (child) => void (child.isStopped = true);
    children[0]!.kill();
    return leavePort();
  };
  server.retakePort = () => {
    equal(server.isListening, false, "the address is in use");
    retakePort();
  };
  await pool.start();
  deepStrictEqual([fixture.fatal, fixture.listening], [[], [0]]);
});
