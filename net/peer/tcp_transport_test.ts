import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { assertDefined } from "../../core/base/assert.ts";
import { append, heartbeat, Recorder, settle } from "../../tests/contracts/transport_contract.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { TcpHarness, TEST_RANDOM } from "../../tests/support/transport_harness.ts";
import { callOnce } from "./call_once.ts";
import { TcpTransport, type TcpTransportOptions } from "./tcp_transport.ts";

/** Defines a test whose transports are always closed afterward. */
function withHarness(title: string, body: (harness: TcpHarness) => Promise<void>): void {
  Deno.test(title, async () => {
    const harness = new TcpHarness();
    try {
      await body(harness);
    } finally {
      await harness.close();
    }
  });
}

withHarness("TcpTransport measures the round-trip time with its pings", async (harness) => {
  const transport = await harness.start(1, new Recorder());
  await harness.start(2, new Recorder());
  harness.connect(1, [2]);
  await harness.until("the peer is connected", () => transport.reached().length === 1);
  equal(transport.roundTripMs(2), 0);
  // The pong cannot arrive before the test yields, so the clock advances while the ping is in flight.
  for (let ms = 0; ms < 1_600; ms += 100) harness.clock.advance(100);
  await harness.until("the pong arrives", () => transport.roundTripMs(2) > 0);
  ok(transport.roundTripMs(2) <= 600, `${transport.roundTripMs(2)} ms`);
  equal(transport.roundTripMs(3), 0);
});

withHarness("TcpTransport reports whether a call reached a peer that closes cleanly", async (harness) => {
  const served: string[] = [];
  const handler = new Recorder();
  handler.onCall = (_from, method) => new Promise(() => served.push(method));
  const caller = await harness.start(1, new Recorder());
  const peer = await harness.start(2, handler);
  harness.connect(1, [2]);
  const call = (method: string) =>
    caller.call(2, method, new Uint8Array(0), 60_000).catch(({ code }) => code);
  const started = call("started");
  await harness.until("the call is served", () => served.length === 1);
  const crossing = call("crossing");
  await peer.close();
  deepEqual([await started, await crossing, served], ["commit_unknown", "no_leader", ["started"]]);
});

interface Mismatch {
  readonly title: string;
  readonly one?: Partial<TcpTransportOptions>;
  readonly two?: Partial<TcpTransportOptions>;
  readonly code: string;
}

const MISMATCHES: readonly Mismatch[] = [
  { title: "another cluster", two: { identity: { clusterId: "red", nodeId: 2 } }, code: "cluster" },
  { title: "another member", two: { identity: { clusterId: "blue", nodeId: 3 } }, code: "target" },
  { title: "another secret", one: { secrets: ["first"] }, two: { secrets: ["second"] }, code: "secret" },
  { title: "a secret on one side", two: { secrets: ["second"] }, code: "secret" },
];

for (const { title, one, two, code } of MISMATCHES) {
  withHarness(`TcpTransport rejects ${title}, logs it once, and retries with backoff`, async (harness) => {
    const heard = new Recorder();
    const transport = await harness.start(1, new Recorder(), one);
    await harness.start(2, heard, two);
    harness.connect(1, [2]);
    const rejections = () => harness.eventsNamed("peer_refused");
    await harness.advanceUntil(
      "both channels are rejected",
      () => rejections().length === 2,
      code === "target" ? 50 : 1,
    );
    await harness.advanceUntil("time passes", () => harness.clock.nowMs() > 20_000, 250);
    deepEqual(rejections().map(({ facts }) => [facts["code"], facts["channel"]]).sort(), [
      [code, "call"],
      [code, "raft"],
    ]);
    for (const secret of [...one?.secrets ?? [], ...two?.secrets ?? []]) {
      ok(!JSON.stringify(harness.events).includes(secret));
    }
    transport.send(heartbeat(1, 2, 1));
    await rejects(settle(harness, transport.call(2, "write", new Uint8Array(0), 1_000)), { retry: "safe" });
    equal(heard.messages.length, 0);
  });
}

withHarness("TcpTransport connects members that have one of several secrets in common", async (harness) => {
  const heard = [new Recorder(), new Recorder()];
  const [one, two] = heard.map((recorder, at) =>
    harness.start(at + 1, recorder, { secrets: at === 0 ? ["old", "new"] : ["new"] })
  );
  await one;
  await two;
  harness.connect(1, [2]);
  harness.connect(2, [1]);
  const connected = () => harness.eventsNamed("peer_connected").length;
  await harness.until("each has connected all channels", () => connected() === 6);
  deepEqual(harness.eventsNamed("peer_refused"), []);
  equal(harness.transports.get(1)?.hasOtherSecret(2), false);
});

Deno.test("TcpTransport rejects an empty secret", () => {
  const options = {
    identity: { clusterId: "blue", nodeId: 1 },
    clock: new ManualClock(),
    random: TEST_RANDOM,
  };
  throws(
    () =>
      new TcpTransport({
        ...options,
        events: { event: () => {} },
        serveBefore: () => Promise.reject(new Error("not used")),
        secrets: [""],
      }),
    { code: "bad_request" },
  );
});

withHarness("TcpTransport listens on a system-assigned port", async (harness) => {
  const transport = await harness.start(1, new Recorder());
  ok(harness.portOf(1) > 0);
  throws(() => transport.listen("127.0.0.1:0"), /Cannot listen twice/);
});

withHarness("TcpTransport redials immediately when the peer dials it", async (harness) => {
  const heardByTwo = new Recorder();
  const one = await harness.start(1, new Recorder());
  const two = await harness.start(2, new Recorder());
  await two.close();
  harness.connect(1, [2]);
  // Keep member 2 down until the backoff reaches its maximum.
  await harness.advanceUntil("the backoff is at its maximum", () => harness.clock.nowMs() > 20_000, 250);
  await harness.start(2, heardByTwo);
  harness.connect(2, [1]);
  const startedMs = harness.clock.nowMs();
  await harness.until("member 2 receives a message from member 1", () => {
    one.send(heartbeat(1, 2, 1));
    return heardByTwo.messages.length > 0;
  });
  ok(harness.clock.nowMs() - startedMs < 500, `${harness.clock.nowMs() - startedMs} ms`);
});

withHarness("TcpTransport reports an unreachable peer at most once per interval", async (harness) => {
  const heard = new Recorder();
  const one = await harness.start(1, heard);
  const two = await harness.start(2, new Recorder());
  await two.close();
  harness.connect(1, [2]);
  await harness.until("the first attempt failed", () => harness.eventsNamed("peer_unreachable").length > 0);
  for (const interval of [1, 2]) {
    // Advancing the clock may start new connection attempts, but they fail within the same reporting
    // interval.
    harness.clock.advance(100);
    heard.unreachable.length = 0;
    for (let count = 0; count < 50; count++) one.send(heartbeat(1, 2, count));
    await harness.pass(0);
    deepEqual(heard.unreachable, [2], `interval ${interval}`);
  }
});

withHarness(
  "TcpTransport replaces a member's older connection without reporting a disconnect",
  async (harness) => {
    const heardByTwo = new Recorder();
    await harness.start(1, new Recorder());
    await harness.start(2, heardByTwo);
    harness.connect(1, [2]);
    await harness.until("both are connected", () => harness.eventsNamed("peer_accepted").length === 6);
    // The same member connects again, so member 2 must treat the old connections as dead.
    const twin = await harness.start(9, new Recorder(), { identity: { clusterId: "blue", nodeId: 1 } });
    harness.connect(9, [2]);
    await harness.until(
      "the connection is replaced",
      () => harness.eventsNamed("peer_accepted").some(({ facts }) => facts["replaced"] === true),
    );
    await twin.close();
    await harness.until("the loss of the twin is reported", () => heardByTwo.disconnected.length > 0);
    ok(heardByTwo.disconnected.every((peer) => peer === 1));
  },
);

withHarness("TcpTransport follows a peer to its new address", async (harness) => {
  const old = new Recorder();
  const moved = new Recorder();
  const one = await harness.start(1, new Recorder());
  await harness.start(2, old);
  harness.connect(1, [2]);
  await harness.until(
    "the old address receives a message",
    () => (one.send(heartbeat(1, 2, 1)), old.messages.length > 0),
  );
  await harness.transports.get(2)?.close();
  await harness.start(3, moved, { identity: { clusterId: "blue", nodeId: 2 } });
  one.setPeers([{ id: 2, raftAddress: harness.addressOf(3) }]);
  await harness.until(
    "the new address receives a message",
    () => (one.send(heartbeat(1, 2, 2)), moved.messages.length > 0),
  );
});

withHarness("TcpTransport prefers the address that a connected peer advertises", async (harness) => {
  const heard = new Recorder();
  const one = await harness.start(1, new Recorder());
  // A node that was offline may have a stale address for its peer.
  harness.setPort(2, 1);
  harness.connect(1, [2]);
  harness.setPort(2, 0);
  const two = await harness.start(2, heard);
  harness.connect(2, [1]);
  await harness.until("the message arrives", () => (one.send(heartbeat(1, 2, 1)), heard.messages.length > 0));
  const isAtOldAddress = () =>
    harness.eventsNamed("peer_unreachable").some(({ facts }) => facts["address"] === "127.0.0.1:1");
  harness.events.length = 0;
  await two.close();
  await harness.until("the configured address is used again", isAtOldAddress);
});

withHarness("callOnce() lets a non-member make a call", async (harness) => {
  const heard = new Recorder();
  const seen: unknown[] = [];
  heard.serve = (from, method, body) => {
    seen.push([from, method, body.byteLength]);
    return method === "join" ? Promise.resolve(new Uint8Array([1])) : Promise.reject(new Error("broken"));
  };
  await harness.start(1, heard, { secrets: ["s"] });
  const address = harness.addressOf(1);
  const options = { timeoutMs: 5_000, clock: harness.clock, random: TEST_RANDOM };
  const call = (method: string, secret: string | undefined, to = address) =>
    settle(
      harness,
      callOnce(to, method, new Uint8Array(3), { ...options, secrets: secret === undefined ? [] : [secret] }),
    );
  deepEqual([...await call("join", "s")], [1]);
  await rejects(call("other", "s"), { code: "internal" });
  await rejects(call("join", "t"), { code: "unauthorized" });
  await rejects(call("join", undefined), { code: "unauthorized" });
  await rejects(call("join", "", address), { code: "bad_request" });
  await rejects(call("join", "s", "nonsense"), { code: "bad_request" });
  deepEqual(seen, [[0, "join", 3], [0, "other", 3]]);
  await harness.transports.get(1)?.close();
  await rejects(call("join", "s"), { code: "no_leader" });
});

withHarness(
  "TcpTransport serves only calls before it becomes a member, and messages afterward",
  async (harness) => {
    const heard = new Recorder();
    const { clock } = harness;
    const serveBefore = heard.onCall.bind(heard);
    const two = new TcpTransport({ clock, random: TEST_RANDOM, events: { event: () => {} }, serveBefore });
    harness.transports.set(2, two);
    harness.setPort(2, two.listen("127.0.0.1:0"));
    const one = await harness.start(1, new Recorder());
    harness.connect(1, [2]);
    await harness.until(
      "member connections fail",
      () => harness.eventsNamed("peer_unreachable").length === 2,
    );
    const options = { clock, random: TEST_RANDOM, timeoutMs: 5_000 };
    const response = await settle(
      harness,
      callOnce(harness.addressOf(2), "who", new Uint8Array([4]), options),
    );
    deepEqual([...response], [4]);
    two.become({ clusterId: "blue", nodeId: 2, raftAddress: harness.addressOf(2) }, heard);
    await harness.advanceUntil("messages arrive", () => {
      one.send(heartbeat(1, 2, 1));
      return heard.messages.length > 0;
    });
  },
);

withHarness("callOnce() times out", async (harness) => {
  const heard = new Recorder();
  const arrival = Promise.withResolvers<void>();
  heard.serve = () => new Promise(() => arrival.resolve());
  await harness.start(1, heard);
  const options = { timeoutMs: 100, clock: harness.clock, random: TEST_RANDOM };
  const served = callOnce(harness.addressOf(1), "join", new Uint8Array(0), options);
  await settle(harness, arrival.promise);
  harness.clock.advance(100);
  await rejects(settle(harness, served), { code: "commit_unknown" });
  const mute = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const accepted = mute.accept();
  const call = callOnce(`127.0.0.1:${mute.addr.port}`, "join", new Uint8Array(0), options);
  using _socket = await settle(harness, accepted);
  harness.clock.advance(100);
  await rejects(settle(harness, call), { code: "timeout" });
  mute.close();
});

withHarness("TcpTransport delivers concurrent large calls and messages intact", async (harness) => {
  const heardByTwo = new Recorder();
  const one = await harness.start(1, new Recorder());
  await harness.start(2, heardByTwo);
  harness.connect(1, [2]);
  await harness.until("member 2 receives a message from member 1", () => {
    one.send(heartbeat(1, 2, 1));
    return heardByTwo.messages.length > 0;
  });
  const isAppend = ({ kind }: { kind: string }) => kind === "append";
  const bodies = [10, 1_000_000, 0, 3_000_000, 65_536].map((bytes, fill) => new Uint8Array(bytes).fill(fill));
  const calls = bodies.map((body) => one.call(2, "echo", body, 60_000));
  for (let index = 0; index < 20; index++) one.send(append(1, 2, index, 100_000));
  const responses = await settle(harness, Promise.all(calls));
  for (const [position, body] of bodies.entries()) {
    const response = assertDefined(responses[position], "answer");
    equal(response.byteLength, body.byteLength);
    ok(response.every((byte) => byte === position));
  }
  await harness.until("all appends arrive", () => heardByTwo.messages.filter(isAppend).length === 20);
});
