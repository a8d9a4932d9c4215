/**
 * Tests the behavior required of every Transport. `transport_contract_test.ts` runs these tests against each
 * implementation.
 */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { NodeError } from "../../core/base/errors.ts";
import type { NodeId } from "../../core/base/ids.ts";
import type { Caller, Transport, TransportHandler } from "../../core/base/ports.ts";
import type { AppendMessage, HeartbeatMessage, Message } from "../../core/raft/message.ts";

/** Runs nodes on one implementation. Time never advances while real I/O is in flight. */
export interface TransportHarness {
  /** Starts or restarts a node. It may take a short time to become reachable. */
  start(id: NodeId, handler: TransportHandler): Promise<Transport>;
  /** Sets a node's peers. */
  connect(id: NodeId, peers: readonly NodeId[]): void;
  /** Delivers messages until the condition holds, and fails after a timeout. */
  until(what: string, condition: () => boolean): Promise<void>;
  /** Also advances time, for an event that a timer causes. */
  advanceUntil(what: string, condition: () => boolean): Promise<void>;
  /** Advances time, so that calls can time out. */
  pass(ms: number): Promise<void>;
  /** Closes everything and checks for leaks. */
  close(): Promise<void>;
}

/** A handler that records its callbacks. */
export class Recorder implements TransportHandler {
  readonly messages: Message[] = [];
  readonly unreachable: NodeId[] = [];
  readonly connected: NodeId[] = [];
  readonly disconnected: NodeId[] = [];
  /** The call handler, which echoes the body by default. */
  serve: (from: NodeId, method: string, body: Uint8Array) => Promise<Uint8Array> = (_from, _method, body) =>
    Promise.resolve(body);

  onMessage(message: Message): void {
    this.messages.push(message);
  }

  onCall(from: Caller, method: string, body: Uint8Array): Promise<Uint8Array> {
    return this.serve(from.id, method, body);
  }

  onUnreachable(peer: NodeId): void {
    this.unreachable.push(peer);
  }

  onConnected(peer: NodeId): void {
    this.connected.push(peer);
  }

  onDisconnected(peer: NodeId): void {
    this.disconnected.push(peer);
  }
}

export const SAMPLE_MESSAGES: readonly Message[] = [
  {
    kind: "append",
    from: 1,
    to: 2,
    term: 7,
    previousIndex: 41,
    previousTerm: 6,
    previousHash: 0xdeadbeef,
    commitIndex: 40,
    entries: [
      { index: 42, term: 7, type: 0, hash: 1, data: new Uint8Array(0) },
      { index: 43, term: 7, type: 2, hash: 0xffffffff, data: new Uint8Array([1, 2, 3]) },
      { index: 44, term: 7, type: 1, hash: 3, data: new Uint8Array(70_000).fill(9) },
    ],
  },
  { kind: "append_reply", from: 1, to: 2, term: 7, index: 44, rejected: true, hintIndex: 30, hintTerm: 5 },
  { kind: "heartbeat", from: 1, to: 2, term: 7, commitIndex: 44, readRound: 3, leaseMs: 200 },
  { kind: "heartbeat_reply", from: 1, to: 2, term: 7, readRound: 3, leaseMs: 200 },
  { kind: "vote", from: 1, to: 2, term: 8, preVote: true, lastIndex: 44, lastTerm: 7, transfer: false },
  { kind: "vote_reply", from: 1, to: 2, term: 8, preVote: true, granted: true },
  { kind: "timeout_now", from: 1, to: 2, term: 8 },
  { kind: "read_index", from: 1, to: 2, term: 8, context: Number.MAX_SAFE_INTEGER },
  { kind: "read_index_reply", from: 1, to: 2, term: 8, context: 5, index: 44, rejected: false },
  {
    kind: "snapshot",
    from: 1,
    to: 2,
    term: 8,
    snapshot: { index: 44, term: 7, hash: 17, membership: new Uint8Array([4, 5, 6]) },
  },
];

export function heartbeat(from: NodeId, to: NodeId, readRound: number): HeartbeatMessage {
  return { kind: "heartbeat", from, to, term: 1, commitIndex: 0, readRound, leaseMs: 0 };
}

export function append(from: NodeId, to: NodeId, previousIndex: number, dataBytes: number): AppendMessage {
  const data = new Uint8Array(dataBytes).fill(previousIndex);
  const entries = [{ index: previousIndex + 1, term: 1, type: 2, hash: 0, data }] as const;
  const previous = { previousIndex, previousTerm: 1, previousHash: 0 };
  return { kind: "append", from, to, term: 1, ...previous, commitIndex: 0, entries };
}

function isAbout(bytes: number, bodies: number): void {
  ok(bytes >= bodies && bytes < bodies + 1_000, `${bytes} bytes counted for ${bodies}`);
}

/** Asserts that an error is safe to retry. */
function isSafe(error: unknown): true {
  ok(error instanceof NodeError, String(error));
  equal(error.retry, "safe", error.message);
  return true;
}

function hasCode(code: string): (error: unknown) => true {
  return (error) => {
    ok(error instanceof NodeError, String(error));
    equal(error.code, code, error.message);
    return true;
  };
}

interface Pair {
  readonly harness: TransportHarness;
  readonly one: Transport;
  readonly two: Transport;
  readonly heardByOne: Recorder;
  readonly heardByTwo: Recorder;
}

const never = (): Promise<Uint8Array> => new Promise(() => {});

/** Registers the tests of the contract for one implementation. */
export function transportContract(name: string, newHarness: () => TransportHarness): void {
  /** Registers a test that starts with two connected nodes. */
  const withPair = (title: string, body: (pair: Pair) => Promise<void>) => {
    Deno.test(`${name}: ${title}`, async () => {
      const harness = newHarness();
      try {
        const heardByOne = new Recorder();
        const heardByTwo = new Recorder();
        const one = await harness.start(1, heardByOne);
        const two = await harness.start(2, heardByTwo);
        harness.connect(1, [2]);
        harness.connect(2, [1]);
        await untilHeard(harness, one, heardByTwo, 1, 2);
        await untilHeard(harness, two, heardByOne, 2, 1);
        for (const heard of [heardByOne, heardByTwo]) {
          heard.messages.length = 0;
          heard.unreachable.length = 0;
        }
        await body({ harness, one, two, heardByOne, heardByTwo });
      } finally {
        await harness.close();
      }
    });
  };
  messageContract(withPair);
  callContract(withPair);
  lossContract(withPair);
}

/** Sends heartbeats until one arrives, and then waits for the heartbeats that are still in flight. */
async function untilHeard(
  harness: TransportHarness,
  sender: Transport,
  heard: Recorder,
  from: NodeId,
  to: NodeId,
): Promise<void> {
  const before = heard.messages.length;
  await harness.until(`node ${to} receives a message from node ${from}`, () => {
    if (heard.messages.length === before) sender.send(heartbeat(from, to, 0));
    return heard.messages.length > before;
  });
  sender.send(heartbeat(from, to, 1_000_000));
  const isLast = (message: Message) => message.kind === "heartbeat" && message.readRound === 1_000_000;
  await harness.until("the last heartbeat arrives", () => heard.messages.slice(before).some(isLast));
}

type WithPair = (title: string, body: (pair: Pair) => Promise<void>) => void;

function messageContract(withPair: WithPair): void {
  withPair("send() delivers every kind of message unchanged", async ({ harness, one, heardByTwo }) => {
    for (const [position, message] of SAMPLE_MESSAGES.entries()) {
      one.send(message);
      await harness.until(`a ${message.kind} arrives`, () => heardByTwo.messages.length > position);
    }
    deepEqual(heardByTwo.messages, SAMPLE_MESSAGES);
  });

  withPair("send() keeps the order of appends", async ({ harness, one, heardByTwo }) => {
    const COUNT = 50;
    for (let index = 0; index < COUNT; index++) one.send(append(1, 2, index, index % 5 === 0 ? 100_000 : 10));
    await harness.until("all appends arrive", () => heardByTwo.messages.length === COUNT);
    const indexes = heardByTwo.messages.map((message) =>
      message.kind === "append" ? message.previousIndex : -1
    );
    deepEqual(indexes, Array.from({ length: COUNT }, (_, index) => index));
  });

  withPair("traffic counts sent and received bytes", async ({ harness, one, two, heardByTwo }) => {
    const before = { sent: one.traffic.sentBytes, received: two.traffic.receivedBytes };
    one.send(append(1, 2, 0, 100_000));
    await harness.until("the append arrives", () => heardByTwo.messages.length === 1);
    await settle(harness, one.call(2, "echo", new Uint8Array(10_000), 1_000));
    // Node 2 echoes the call's 10,000 bytes. The counts are approximate because framing adds a small
    // overhead.
    isAbout(one.traffic.sentBytes - before.sent, 110_000);
    isAbout(two.traffic.receivedBytes - before.received, 110_000);
    isAbout(two.traffic.sentBytes, 10_000);
    isAbout(one.traffic.receivedBytes, 10_000);
  });

  withPair(
    "send() silently drops a message to an unknown node",
    async ({ harness, one, heardByOne, heardByTwo }) => {
      one.send(heartbeat(1, 9, 0));
      one.send(heartbeat(1, 2, 0));
      await harness.until("the other message arrives", () => heardByTwo.messages.length === 1);
      deepEqual(heardByOne.unreachable, []);
    },
  );

  withPair("send() never calls back before it returns", async ({ harness, one, two, heardByOne }) => {
    await two.close();
    let isSending = false;
    let wasEntered = false;
    heardByOne.onUnreachable = () => {
      wasEntered ||= isSending;
      heardByOne.unreachable.push(2);
    };
    await harness.advanceUntil("the peer is reported unreachable", () => {
      isSending = true;
      one.send(heartbeat(1, 2, 0));
      isSending = false;
      return heardByOne.unreachable.length > 0;
    });
    equal(wasEntered, false);
  });
}

function callContract(withPair: WithPair): void {
  withPair("call() returns the peer's response", async ({ harness, one, heardByTwo }) => {
    const seen: unknown[] = [];
    heardByTwo.serve = (from, method, body) => {
      seen.push(from, method, [...body]);
      return Promise.resolve(new Uint8Array([7, 8]));
    };
    const respond = await settle(harness, one.call(2, "write", new Uint8Array([1, 2]), 1_000));
    deepEqual([...respond], [7, 8]);
    deepEqual(seen, [1, "write", [1, 2]]);
  });

  withPair("call() matches responses to concurrent calls", async ({ harness, one, heardByTwo }) => {
    const waiting: (() => void)[] = [];
    heardByTwo.serve = (_from, _method, body) => new Promise((resolve) => waiting.push(() => resolve(body)));
    const calls = [1, 2, 3, 4].map((value) => one.call(2, "echo", new Uint8Array([value]), 1_000));
    await harness.until("all calls are served", () => waiting.length === 4);
    for (const respond of waiting.reverse()) respond();
    const responses = await settle(harness, Promise.all(calls));
    deepEqual(responses.map((respond) => respond[0]), [1, 2, 3, 4]);
  });

  withPair("call() rejects with the peer's error", async ({ harness, one, heardByTwo }) => {
    const details = {
      field: "sql",
      limit: { name: "rows", value: 5 },
      sqlite_code: 19,
      statement_index: 0,
      leader: "h",
    };
    heardByTwo.serve = () => Promise.reject(new NodeError("constraint_failed", "Cannot insert 5", details));
    await rejects(settle(harness, one.call(2, "write", new Uint8Array(), 1_000)), (error) => {
      ok(error instanceof NodeError);
      deepEqual(
        [error.code, error.message, error.details],
        ["constraint_failed", "Cannot insert 5", details],
      );
      return true;
    });
    heardByTwo.serve = () => Promise.reject(new TypeError("oops"));
    await rejects(settle(harness, one.call(2, "write", new Uint8Array(), 1_000)), hasCode("internal"));
  });

  withPair("call() to an unknown node fails with a retryable error", async ({ harness, one }) => {
    await rejects(settle(harness, one.call(9, "write", new Uint8Array(), 1_000)), isSafe);
  });

  withPair(
    "call() fails with commit_unknown on a timeout",
    async ({ harness, one, heardByTwo }) => {
      let served = 0;
      heardByTwo.serve = () => (served += 1, never());
      const failed = rejects(one.call(2, "write", new Uint8Array(), 500), hasCode("commit_unknown"));
      await harness.until("the call is served", () => served === 1);
      await harness.pass(500);
      await failed;
    },
  );

  withPair("doubt() does not affect calls to a live peer", async ({ harness, one, heardByTwo }) => {
    const { promise, resolve } = Promise.withResolvers<Uint8Array>();
    heardByTwo.serve = () => promise;
    const respond = one.call(2, "write", new Uint8Array(), 60_000);
    one.doubt(2);
    for (let i = 0; i < 200; i++) await harness.pass(20);
    resolve(new Uint8Array([7]));
    deepEqual([...await settle(harness, respond)], [7]);
  });
}

function lossContract(withPair: WithPair): void {
  withPair(
    "call() fails with commit_unknown if the peer closes",
    async ({ harness, one, two, heardByTwo }) => {
      let served = 0;
      heardByTwo.serve = () => (served += 1, never());
      const failed = rejects(one.call(2, "write", new Uint8Array(), 100_000), hasCode("commit_unknown"));
      await harness.until("the call is served", () => served === 1);
      await two.close();
      await settle(harness, failed);
    },
  );

  withPair("onDisconnected() reports that the peer closed", async ({ harness, two, heardByOne }) => {
    await two.close();
    await harness.until("the loss is noticed", () => heardByOne.disconnected.length > 0);
    deepEqual(heardByOne.disconnected, [2]);
  });

  withPair(
    "a closed peer is unreachable, and a call to it is safe to retry",
    async ({ harness, one, two, heardByOne }) => {
      await two.close();
      await harness.advanceUntil("the peer is reported unreachable", () => {
        one.send(heartbeat(1, 2, 0));
        return heardByOne.unreachable.length > 0;
      });
      ok(heardByOne.unreachable.every((peer) => peer === 2));
      await rejects(settle(harness, one.call(2, "write", new Uint8Array(), 1_000)), isSafe);
    },
  );

  withPair(
    "a restarted peer is reconnected and reported",
    async ({ harness, one, two, heardByOne }) => {
      const before = heardByOne.connected.length;
      ok(before > 0, "the first connection was reported");
      await two.close();
      const heardByTwo = new Recorder();
      const again = await harness.start(2, heardByTwo);
      harness.connect(2, [1]);
      await untilHeard(harness, one, heardByTwo, 1, 2);
      ok(heardByOne.connected.length > before, "the reconnection was reported");
      ok(heardByOne.connected.every((peer) => peer === 2));
      const respond = await settle(harness, one.call(2, "echo", new Uint8Array([3]), 10_000));
      deepEqual([...respond], [3]);
      await again.close();
    },
  );

  withPair(
    "setPeers() stops traffic to a removed peer",
    async ({ harness, one, two, heardByOne, heardByTwo }) => {
      harness.connect(2, []);
      harness.connect(1, []);
      one.send(heartbeat(1, 2, 5));
      await rejects(settle(harness, one.call(2, "write", new Uint8Array(), 1_000)), isSafe);
      harness.connect(2, [1]);
      await untilHeard(harness, two, heardByOne, 2, 1);
      deepEqual(heardByTwo.messages, []);
    },
  );

  withPair(
    "a node communicates with a connecting member that is not in its peer list",
    async ({ harness, one, two, heardByOne, heardByTwo }) => {
      harness.connect(2, []);
      harness.connect(1, []);
      heardByOne.connected.length = 0;
      harness.connect(2, [1]);
      await untilHeard(harness, two, heardByOne, 2, 1);
      await untilHeard(harness, one, heardByTwo, 1, 2);
      deepEqual([...await settle(harness, one.call(2, "echo", new Uint8Array([3]), 10_000))], [3]);
      deepEqual(heardByOne.connected, [2]);
    },
  );

  withPair(
    "setPeers() lets a removed peer's pending calls complete",
    async ({ harness, one, heardByTwo }) => {
      let respond: (() => void) | undefined;
      heardByTwo.serve = (_from, _method, body) => new Promise((resolve) => (respond = () => resolve(body)));
      const removal = one.call(2, "remove_member", new Uint8Array([1]), 10_000);
      await harness.until("the call is served", () => respond !== undefined);
      harness.connect(2, []);
      await harness.pass(1);
      respond?.();
      deepEqual([...await settle(harness, removal)], [1]);
      harness.connect(2, [1]);
    },
  );

  withPair(
    "close() rejects calls and stops all callbacks",
    async ({ harness, one, heardByOne, heardByTwo }) => {
      let served = 0;
      heardByTwo.serve = () => (served += 1, never());
      const pending = rejects(one.call(2, "write", new Uint8Array(), 100_000), hasCode("commit_unknown"));
      await harness.until("the call is served", () => served === 1);
      await one.close();
      await one.close();
      await pending;
      await rejects(one.call(2, "write", new Uint8Array(), 1_000), hasCode("stopping"));
      one.send(heartbeat(1, 2, 5));
      await harness.until("the other side notices", () => heardByTwo.disconnected.length > 0);
      deepEqual([heardByTwo.messages, heardByOne.unreachable, heardByOne.disconnected], [[], [], []]);
    },
  );
}

/** Runs the harness until the promise settles, and returns its outcome. */
export async function settle<T>(harness: TransportHarness, promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const note = () => {
    isSettled = true;
  };
  promise.then(note, note);
  await harness.until("the promise is settled", () => isSettled);
  return await promise;
}
