/** Tests nodes of different versions. Each connection uses the newest protocol version that both support. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { assertDefined } from "../../core/base/assert.ts";
import { Recorder } from "../../tests/contracts/transport_contract.ts";
import { TcpHarness } from "../../tests/support/transport_harness.ts";
import { type Frame, frameBytes, FrameKind } from "./wire/frame.ts";
import { FrameReader } from "./wire/frame_reader.ts";
import { DiallerHandshake, ListenerHandshake } from "./wire/handshake.ts";
import { decodeMessage, encodeMessage } from "./wire/message_codec.ts";
import { openConnection } from "./open_connection.ts";
import { closeSocket, writeAll } from "../common/tcp/byte_stream.ts";
import { PEER_TIMING } from "./timing.ts";

const OLDER = { min: 1, max: 1 };
const identity = { clusterId: "blue", nodeId: 2 };

Deno.test("TcpTransport omits the lease for a version 1 peer and accepts its heartbeat replies", async () => {
  const harness = new TcpHarness();
  const heard = new Recorder();
  const one = await harness.start(1, heard);
  const sockets: Deno.TcpConn[] = [];
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  try {
    harness.setPort(2, listener.addr.port);
    harness.connect(1, [2]);
    const channels = new Map<string, Deno.TcpConn>();
    for (let i = 0; i < 2; i++) {
      const socket = await listener.accept();
      sockets.push(socket);
      const handshake = new ListenerHandshake({ identity, secrets: [], versions: OLDER });
      const opening = await openConnection(socket, handshake, harness.clock, PEER_TIMING);
      equal(opening.version, 1);
      channels.set(opening.channel, socket);
    }
    await harness.until("both channels are open", () => harness.eventsNamed("peer_connected").length === 2);
    const heartbeat = { kind: "heartbeat", from: 1, to: 2, term: 3, commitIndex: 4, readRound: 5 } as const;
    one.send({ ...heartbeat, leaseMs: 200 });
    const frame = await firstFrame(assertDefined(channels.get("raft"), "raft channel"));
    equal(frame.kind, FrameKind.heartbeat);
    deepEqual(decodeMessage(frame, 1), { ...heartbeat, leaseMs: 0 });

    const dialled = await Deno.connect({ hostname: "127.0.0.1", port: harness.portOf(1) });
    sockets.push(dialled);
    const dialler = new DiallerHandshake({
      identity,
      targetId: 1,
      channel: "raft",
      secret: undefined,
      versions: OLDER,
    });
    await openConnection(dialled, dialler, harness.clock, PEER_TIMING);
    const reply = { kind: "heartbeat_reply", from: 2, to: 1, term: 3, readRound: 5, leaseMs: 0 } as const;
    await writeAll(dialled, frameBytes(encodeMessage(reply, 1)));
    await harness.until("the reply is received", () => heard.messages.length === 1);
    deepEqual(heard.messages, [reply]);
  } finally {
    listener.close();
    for (const socket of sockets) closeSocket(socket);
    await harness.close();
  }
});

Deno.test("TcpTransport uses the address that a version 3 peer introduced while that peer stays connected", async () => {
  const harness = new TcpHarness();
  const one = await harness.start(1, new Recorder());
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const sockets = [await Deno.connect({ hostname: "127.0.0.1", port: harness.portOf(1) })];
  const said = { id: 2, raftAddress: `127.0.0.1:${listener.addr.port}` };
  const wanted = { identity, targetId: 1, channel: "raft", secret: undefined } as const;
  try {
    one.introduced(said);
    const dialler = new DiallerHandshake({ ...wanted, versions: { min: 1, max: 3 } });
    await openConnection(assertDefined(sockets[0], "socket"), dialler, harness.clock, PEER_TIMING);
    await harness.until(
      "the connection is accepted",
      () => harness.eventsNamed("peer_accepted").length === 1,
    );
    await rejects(one.call(2, "echo", new Uint8Array(0), 1_000), { message: /not among the peers/ });
    one.introduced(said);
    sockets.push(await listener.accept(), await listener.accept());
    closeSocket(assertDefined(sockets[0], "socket"));
    await harness.until(
      "the connection is lost",
      () => harness.eventsNamed("peer_accepted_lost").length === 1,
    );
    await rejects(one.call(2, "echo", new Uint8Array(0), 1_000), { message: /not among the peers/ });
  } finally {
    listener.close();
    for (const socket of sockets) closeSocket(socket);
    await harness.close();
  }
});

for (const allowOldMembers of [false, true]) {
  const verb = allowOldMembers ? "accepts" : "rejects";
  Deno.test(`TcpTransport with a secret ${verb} a peer that cannot encrypt if allowOldMembers is ${allowOldMembers}`, async () => {
    const secret = "a secret of the cluster";
    const harness = new TcpHarness({ secrets: [secret], allowOldMembers });
    await harness.start(1, new Recorder());
    const socket = await Deno.connect({ hostname: "127.0.0.1", port: harness.portOf(1) });
    try {
      const wanted = { identity, targetId: 1, channel: "raft", secret, allowOldMembers: true } as const;
      const older = new DiallerHandshake({ ...wanted, versions: { min: 1, max: 2 } });
      const opening = openConnection(socket, older, harness.clock, PEER_TIMING);
      if (allowOldMembers) equal((await opening).keys, undefined);
      else await rejects(opening, { code: "version", message: /start this one with --allow-old-members/ });
    } finally {
      closeSocket(socket);
      await harness.close();
    }
  });
}

async function firstFrame(socket: Deno.TcpConn): Promise<Frame> {
  const reader = new FrameReader(10_000);
  for (;;) {
    const count = assertDefined(await socket.read(reader.space()) ?? undefined, "bytes");
    const [frame] = reader.received(count);
    if (frame !== undefined) return frame;
  }
}
