import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { assertDefined } from "../../core/base/assert.ts";
import { append, heartbeat, Recorder, settle } from "../../tests/contracts/transport_contract.ts";
import { queueResetConnections } from "../../tests/support/reset_connections.ts";
import { TcpHarness } from "../../tests/support/transport_harness.ts";
import { encodeControl } from "./wire/control.ts";
import { type EncodedFrame, encodeFrame, type Frame, frameBytes, FrameKind } from "./wire/frame.ts";
import { FrameReader } from "./wire/frame_reader.ts";
import { DiallerHandshake, type Handshake, ListenerHandshake } from "./wire/handshake.ts";
import type { Channel } from "./wire/hello.ts";
import { encodeMessage } from "./wire/message_codec.ts";
import { encodeRequest } from "./wire/call_codec.ts";
import { writeAll } from "../common/tcp/byte_stream.ts";
import { PEER_TIMING } from "./timing.ts";

/** A test-controlled peer that can misbehave in ways that a real node does not. */
class Puppet {
  readonly #socket: Deno.TcpConn;
  readonly #reader = new FrameReader(30_000_000);
  readonly #frames: Frame[] = [];

  constructor(socket: Deno.TcpConn) {
    this.#socket = socket;
  }

  static async dial(port: number): Promise<Puppet> {
    return new Puppet(await Deno.connect({ hostname: "127.0.0.1", port }));
  }

  /** Connects as member `nodeId` of the cluster "blue" and completes the handshake. */
  static async open(port: number, nodeId: number, targetId: number, channel: Channel): Promise<Puppet> {
    const puppet = await Puppet.dial(port);
    const identity = { clusterId: "blue", nodeId };
    await puppet.shake(new DiallerHandshake({ identity, targetId, channel, secret: undefined }));
    return puppet;
  }

  async shake(handshake: Handshake): Promise<Channel> {
    let { send, opening } = handshake.start();
    while (true) {
      if (send !== undefined) await this.write(send);
      if (opening !== undefined) return opening.channel;
      ({ send, opening } = handshake.onFrame(assertDefined(await this.frame(), "handshake frame")));
    }
  }

  write(frame: EncodedFrame): Promise<void> {
    return this.writeBytes(frameBytes(frame));
  }

  writeBytes(bytes: Uint8Array): Promise<void> {
    return writeAll(this.#socket, bytes);
  }

  /** Returns the next frame, or undefined if the other side closed the connection. */
  async frame(): Promise<Frame | undefined> {
    while (this.#frames.length === 0) {
      const count = await this.#socket.read(this.#reader.space()).catch(() => null);
      if (count === null) return undefined;
      this.#frames.push(...this.#reader.received(count));
    }
    return this.#frames.shift();
  }

  /** Reads until a frame of this kind arrives. */
  async until(kind: FrameKind): Promise<void> {
    while (assertDefined(await this.frame(), "frame").kind !== kind);
  }

  /** Reads until the connection closes. */
  async ended(): Promise<void> {
    while (await this.frame() !== undefined);
  }

  close(): void {
    this.#socket.close();
  }
}

function withMember(
  title: string,
  body: (harness: TcpHarness, heard: Recorder, port: number) => Promise<void>,
  options: ConstructorParameters<typeof TcpHarness>[0] = {},
): void {
  Deno.test(title, async () => {
    const harness = new TcpHarness(options);
    try {
      const heard = new Recorder();
      await harness.start(1, heard);
      await body(harness, heard, harness.portOf(1));
    } finally {
      await harness.close();
    }
  });
}

withMember("TcpTransport does not pause after connections that were reset", async (harness, _heard, port) => {
  queueResetConnections(port, 5);
  // The clock never advances, so a pause would never end.
  (await Puppet.open(port, 2, 1, "raft")).close();
  deepEqual(harness.eventsNamed("peer_accept_failed"), []);
});

withMember("TcpTransport closes a connection after a bit flip", async (harness, heard, port) => {
  const good = frameBytes(encodeMessage(append(2, 1, 0, 50)));
  for (const offset of [5, 8, 9, 20, good.byteLength - 1]) {
    const puppet = await Puppet.open(port, 2, 1, "raft");
    const before = heard.messages.length;
    await puppet.writeBytes(good);
    await harness.until("the valid message arrives", () => heard.messages.length > before);
    const bad = good.slice();
    const view = new DataView(bad.buffer);
    view.setUint8(offset, view.getUint8(offset) ^ 0x10);
    await puppet.writeBytes(bad);
    await puppet.ended();
    puppet.close();
  }
  equal(heard.messages.length, 5, "only the valid message of each connection is delivered");
  const kinds = harness.eventsNamed("peer_accepted_lost").map(({ facts }) => facts["kind"]);
  deepEqual(kinds, Array(5).fill("violation"));
  deepEqual(heard.disconnected, [], "a protocol violation is not reported as a disconnect");
});

withMember(
  "TcpTransport rejects an oversized frame before allocating it",
  async (harness, _heard, port) => {
    const puppet = await Puppet.open(port, 2, 1, "raft");
    await puppet.writeBytes(new Uint8Array([0xff, 0xff, 0xff, 0x7f, 0, 0, 0, 0]));
    await puppet.ended();
    puppet.close();
    ok(/limit is 25165824/.test(String(harness.eventsNamed("peer_accepted_lost")[0]?.facts["text"])));
  },
);

withMember(
  "TcpTransport rejects messages with the wrong sender, recipient or channel",
  async (harness, heard, port) => {
    const wrong: [Channel, EncodedFrame][] = [
      ["raft", encodeMessage(heartbeat(3, 1, 1))],
      ["raft", encodeMessage(heartbeat(2, 3, 1))],
      ["raft", encodeRequest({ id: 1, method: "write", body: new Uint8Array(0) })],
      ["call", encodeMessage(heartbeat(2, 1, 1))],
      ["raft", encodeFrame(FrameKind.hello, encodeControl([]))],
    ];
    for (const [channel, frame] of wrong) {
      const puppet = await Puppet.open(port, 2, 1, channel);
      await puppet.write(frame);
      await puppet.ended();
      puppet.close();
    }
    equal(heard.messages.length, 0);
    equal(harness.eventsNamed("peer_accepted_lost").length, wrong.length);
  },
);

withMember(
  "TcpTransport reports a disconnect when a member's Raft connection ends",
  async (harness, heard, port) => {
    const call = await Puppet.open(port, 2, 1, "call");
    const raft = await Puppet.open(port, 2, 1, "raft");
    await harness.until("both are accepted", () => harness.eventsNamed("peer_accepted").length === 2);
    call.close();
    await harness.until("the end is noticed", () => harness.eventsNamed("peer_accepted_lost").length === 1);
    deepEqual(heard.disconnected, []);
    raft.close();
    await harness.until("the end is noticed", () => heard.disconnected.length > 0);
    deepEqual(heard.disconnected, [2]);
  },
);

withMember(
  "TcpTransport replies to pings and drops an unresponsive connection",
  async (harness, heard, port) => {
    const puppet = await Puppet.open(port, 2, 1, "raft");
    await puppet.write(encodeFrame(FrameKind.ping, encodeControl([])));
    equal((await puppet.frame())?.kind, FrameKind.pong);
    await harness.advanceUntil(
      "the connection times out",
      () => harness.eventsNamed("peer_accepted_lost").length > 0,
      100,
    );
    equal(harness.eventsNamed("peer_accepted_lost")[0]?.facts["kind"], "silent");
    ok(harness.clock.nowMs() >= 5_000);
    deepEqual(heard.disconnected, []);
    await puppet.ended();
    puppet.close();
  },
);

withMember(
  "TcpTransport times out an incomplete frame even if bytes keep arriving",
  async (harness, _heard, port) => {
    const puppet = await Puppet.open(port, 2, 1, "raft");
    await puppet.writeBytes(new Uint8Array([0, 0, 1, 0, 0, 0, 0, 0]));
    const lost = () => harness.eventsNamed("peer_accepted_lost");
    for (let seconds = 0; seconds < 120 && lost().length === 0; seconds++) {
      await puppet.writeBytes(new Uint8Array(1));
      await harness.pass(1_000);
    }
    deepEqual(
      [lost()[0]?.facts["kind"], lost()[0]?.facts["text"]],
      ["violation", "A frame was not finished in 60000 ms"],
    );
    puppet.close();
  },
);

withMember(
  "TcpTransport ends a slow or malformed handshake",
  async (harness, _heard, port) => {
    const slow = await Puppet.dial(port);
    let isEnded = false;
    const ended = slow.ended().then(() => {
      isEnded = true;
    });
    await harness.advanceUntil("the handshake times out", () => isEnded, 100);
    await ended;
    ok(harness.clock.nowMs() >= 5_000);
    slow.close();
    const nonsense: Uint8Array[] = [
      new TextEncoder().encode("GET / HTTP/1.1\r\nhost: x\r\n\r\n"),
      new Uint8Array(100_000),
      frameBytes(encodeMessage(heartbeat(2, 1, 1))),
      frameBytes(encodeFrame(FrameKind.hello, encodeControl(["XXXX", 1, 1]))),
    ];
    for (const bytes of nonsense) {
      const puppet = await Puppet.dial(port);
      await puppet.writeBytes(bytes).catch(() => {});
      const response = await puppet.frame();
      // Bytes in flight to a closed socket may reset the connection before the rejection is read.
      if (bytes.byteLength < 1_000) equal(response?.kind, FrameKind.refuse);
      puppet.close();
    }
  },
);

withMember(
  "TcpTransport evicts the oldest pending handshake when there are too many",
  async (harness, _heard, port) => {
    const idle = [await Puppet.dial(port), await Puppet.dial(port), await Puppet.dial(port)];
    await assertDefined(idle[0], "first").ended();
    equal(harness.eventsNamed("peer_listener_full").length, 1);
    for (const puppet of idle) puppet.close();
  },
  { bounds: { unopenedConnectionsMax: 2 } },
);

withMember(
  "TcpTransport accepts a member during a flood of unauthenticated connections",
  async (harness, heard, port) => {
    const stranger = async () => {
      for (;;) {
        const puppet = await Puppet.dial(port).catch(() => undefined);
        if (puppet === undefined) return;
        await puppet.ended();
        puppet.close();
      }
    };
    const unauthenticated = Array.from({ length: 12 }, stranger);
    await harness.until("the listener is full", () => harness.eventsNamed("peer_listener_full").length > 0);
    for (let index = 1; index <= 5; index++) {
      let isSettled = false;
      const opening = Puppet.open(port, 2, 1, "raft").finally(() => isSettled = true);
      // A crowded listener pauses between connections.
      const [member] = await Promise.all([opening, harness.advanceUntil("it is accepted", () => isSettled)]);
      await member.write(encodeMessage(heartbeat(2, 1, index)));
      await harness.until("the member's message arrives", () => heard.messages.length === index);
      member.close();
    }
    await harness.transports.get(1)?.close();
    await Promise.all(unauthenticated);
  },
  { bounds: { unopenedConnectionsMax: 8 } },
);

withMember(
  "TcpTransport limits connections from joining nodes",
  async (harness, _heard, port) => {
    const join = () => {
      const identity = { clusterId: "", nodeId: 0 };
      return new DiallerHandshake({ identity, targetId: 0, channel: "join", secret: undefined });
    };
    const first = await Puppet.dial(port);
    await first.shake(join());
    const second = await Puppet.dial(port);
    await second.shake(join());
    await second.ended();
    second.close();
    await first.write(encodeRequest({ id: 4, method: "echo", body: new Uint8Array([5]) }));
    equal((await first.frame())?.kind, FrameKind.response);
    first.close();
    await harness.pass(0);
  },
  { bounds: { joinConnectionsMax: 1 } },
);

const QUEUE_BYTES_MAX = 2_000_000;

withMember(
  "TcpTransport limits the queue for a peer that never reads, and still queues heartbeats",
  async (harness, heard) => {
    const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    harness.setPort(2, listener.addr.port);
    harness.connect(1, [2]);
    const puppets = [new Puppet(await listener.accept()), new Puppet(await listener.accept())];
    for (const puppet of puppets) {
      await puppet.shake(
        new ListenerHandshake({ identity: { clusterId: "blue", nodeId: 2 }, secrets: [] }),
      );
    }
    await harness.until("both channels are open", () => harness.eventsNamed("peer_connected").length === 2);
    const transport = harness.tcp(1);
    // Send far more than the queue and the socket buffers hold. The excess is dropped and reported.
    for (let index = 0; index < 600; index++) {
      transport.send(append(1, 2, index, 100_000));
      transport.send({ ...heartbeat(1, 2, index), kind: "heartbeat_reply" });
      ok(transport.queuedBytes <= QUEUE_BYTES_MAX, `${transport.queuedBytes} bytes`);
      if (index % 50 === 0) await harness.pass(1);
    }
    ok(transport.queuedBytes > QUEUE_BYTES_MAX / 2, "the peer does not read");
    ok(heard.unreachable.length > 0, "dropping is reported");
    const call = rejects(transport.call(2, "write", new Uint8Array(3_000_000), 100_000), {
      code: "queue_full",
    });
    await settle(harness, call);
    // A thousand heartbeats take no more queue space than one.
    const before = transport.queuedBytes;
    for (let round = 1; round <= 1_000; round++) transport.send(heartbeat(1, 2, round));
    ok(transport.queuedBytes - before < 100);
    // The unresponsive connection times out, which clears the queue.
    await harness.advanceUntil(
      "the connection times out",
      () => harness.eventsNamed("peer_connection_lost").length > 0,
      100,
    );
    equal(harness.eventsNamed("peer_connection_lost")[0]?.facts["kind"], "silent");
    equal(transport.queuedBytes, 0);
    for (const puppet of puppets) puppet.close();
    listener.close();
  },
  { bounds: { queueBytesMax: QUEUE_BYTES_MAX, queueReserveBytes: 100_000 } },
);

withMember("TcpTransport fails calls to an unresponsive peer within a second of doubt()", async (harness) => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  harness.setPort(2, listener.addr.port);
  harness.connect(1, [2]);
  const puppets = [new Puppet(await listener.accept()), new Puppet(await listener.accept())];
  for (const puppet of puppets) {
    await puppet.shake(new ListenerHandshake({ identity: { clusterId: "blue", nodeId: 2 }, secrets: [] }));
  }
  await harness.until("both channels are open", () => harness.eventsNamed("peer_connected").length === 2);
  const transport = harness.tcp(1);
  const call = rejects(transport.call(2, "write", new Uint8Array(), 100_000), { code: "commit_unknown" });
  await harness.pass(1);
  const sinceMs = harness.clock.nowMs();
  transport.doubt(2);
  await harness.advanceUntil(
    "the connection times out",
    () => harness.eventsNamed("peer_connection_lost").length > 0,
    50,
  );
  await call;
  ok(harness.clock.nowMs() - sinceMs < 1_000);
  for (const puppet of puppets) puppet.close();
  listener.close();
});

withMember(
  "TcpTransport sends only the newest heartbeat, ahead of queued appends",
  async (harness) => {
    const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    harness.setPort(2, listener.addr.port);
    harness.connect(1, [2]);
    const puppets = [new Puppet(await listener.accept()), new Puppet(await listener.accept())];
    for (const puppet of puppets) {
      await puppet.shake(
        new ListenerHandshake({ identity: { clusterId: "blue", nodeId: 2 }, secrets: [] }),
      );
    }
    await harness.until("both channels are open", () => harness.eventsNamed("peer_connected").length === 2);
    const transport = assertDefined(harness.transports.get(1), "transport");
    const APPENDS = 300;
    for (let index = 0; index < APPENDS; index++) transport.send(append(1, 2, index, 100_000));
    for (let round = 1; round <= 50; round++) transport.send(heartbeat(1, 2, round));
    const kindsOf = async (puppet: Puppet) => {
      const kinds: number[] = [];
      while (kinds.filter((kind) => kind === FrameKind.append).length < APPENDS) {
        kinds.push(assertDefined(await puppet.frame(), "frame").kind);
      }
      return kinds;
    };
    // Either connection may be the Raft channel.
    const kinds = await Promise.race(puppets.map(kindsOf));
    const heartbeats = kinds.flatMap((kind, position) => kind === FrameKind.heartbeat ? [position] : []);
    equal(heartbeats.length, 1, "only the newest heartbeat is sent");
    ok(assertDefined(heartbeats[0], "heartbeat") <= 3, `the heartbeat is frame ${heartbeats[0]}`);
    for (const puppet of puppets) puppet.close();
    listener.close();
    await harness.pass(0);
  },
);

withMember(
  "TcpTransport reports whether a call may have been sent when the connection breaks",
  async (harness) => {
    const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    harness.setPort(2, listener.addr.port);
    harness.connect(1, [2]);
    const transport = assertDefined(harness.transports.get(1), "transport");
    // This call is queued during a handshake that then fails, so it is never sent.
    const early = rejects(transport.call(2, "write", new Uint8Array(1), 60_000), { code: "no_leader" });
    for (const puppet of [new Puppet(await listener.accept()), new Puppet(await listener.accept())]) {
      puppet.close();
    }
    await settle(harness, early);
    // No connection attempt is in progress, so this call fails immediately.
    await rejects(transport.call(2, "write", new Uint8Array(1), 60_000), { code: "no_leader" });
    await harness.pass(PEER_TIMING.backoffMsMax);
    const puppets = [new Puppet(await listener.accept()), new Puppet(await listener.accept())];
    const waited = rejects(transport.call(2, "write", new Uint8Array(1), 60_000), { code: "commit_unknown" });
    for (const puppet of puppets) {
      await puppet.shake(
        new ListenerHandshake({ identity: { clusterId: "blue", nodeId: 2 }, secrets: [] }),
      );
    }
    const request = await Promise.race(puppets.map((puppet) => puppet.frame()));
    equal(request?.kind, FrameKind.request, "the call queued during the handshake was sent");
    for (const puppet of puppets) puppet.close();
    await settle(harness, waited);
    listener.close();
  },
);

withMember("TcpTransport delivers heartbeats to a peer that has not read its appends", async (harness) => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  harness.setPort(2, listener.addr.port);
  harness.connect(1, [2]);
  const puppets = new Map<Channel, Puppet>();
  while (puppets.size < 3) {
    const puppet = new Puppet(await listener.accept());
    const handshake = new ListenerHandshake({ identity: { clusterId: "blue", nodeId: 2 }, secrets: [] });
    puppets.set(await puppet.shake(handshake), puppet);
  }
  await harness.until("all channels are open", () => harness.eventsNamed("peer_connected").length === 3);
  harness.tcp(1).send(append(1, 2, 0, 4_000_000));
  await harness.pass(0);
  harness.tcp(1).send(heartbeat(1, 2, 1));
  await puppets.get("urgent")!.until(FrameKind.heartbeat);
  puppets.get("urgent")!.close();
  await harness.until("the loss is noticed", () => harness.eventsNamed("peer_connection_lost").length === 1);
  harness.tcp(1).send(heartbeat(1, 2, 2));
  await puppets.get("raft")!.until(FrameKind.heartbeat);
  puppets.get("raft")!.close();
  puppets.get("call")!.close();
});

withMember(
  "TcpTransport ignores a heartbeat that arrives after a disconnect",
  async (harness, heard, port) => {
    const [raft, urgent] = [await Puppet.open(port, 2, 1, "raft"), await Puppet.open(port, 2, 1, "urgent")];
    await urgent.write(encodeMessage(heartbeat(2, 1, 1)));
    await harness.until("the heartbeat arrives", () => heard.messages.length === 1);
    raft.close();
    await harness.until("the disconnect is reported", () => heard.disconnected.length === 1);
    await urgent.write(encodeMessage(heartbeat(2, 1, 2)));
    urgent.close();
    await harness.until("both have ended", () => harness.eventsNamed("peer_accepted_lost").length === 2);
    deepEqual([heard.messages.length, heard.disconnected], [1, [2]]);
  },
);

withMember(
  "TcpTransport sends pongs while pings wait behind a large frame",
  async (harness, _heard, port) => {
    const puppet = await Puppet.open(port, 2, 1, "raft");
    const { traffic } = harness.tcp(1);
    for (const byte of frameBytes(encodeMessage(append(2, 1, 0, 50))).subarray(0, 3)) {
      const before = traffic.receivedBytes;
      await puppet.writeBytes(Uint8Array.of(byte));
      await harness.until("the byte arrives", () => traffic.receivedBytes > before);
      await harness.pass(1_000);
    }
    await puppet.until(FrameKind.pong);
    puppet.close();
  },
);
