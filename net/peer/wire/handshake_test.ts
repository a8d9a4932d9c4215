import { deepEqual, equal, ok, throws } from "node:assert/strict";
import * as fc from "fast-check";
import { PEER_VERSIONS } from "../../../core/base/versions.ts";
import { type EncodedFrame, encodeFrame, type Frame, frameBytes, FrameKind } from "./frame.ts";
import { readFrames } from "./frame_reader.ts";
import {
  DiallerHandshake,
  type DiallerOptions,
  type Handshake,
  HandshakeRejected,
  ListenerHandshake,
  type ListenerOptions,
  type Opening,
} from "./handshake.ts";
import { decodeChallenge, encodeAccept, encodeChallenge, HELLO_FRAME_BYTES_MAX } from "./hello.ts";

const dialler: DiallerOptions = {
  identity: { clusterId: "blue", nodeId: 1 },
  targetId: 2,
  channel: "raft",
  secret: undefined,
};
const listener: ListenerOptions = {
  identity: { clusterId: "blue", nodeId: 2 },
  secrets: [],
};

function receive(encoded: EncodedFrame): Frame {
  const [frame] = readFrames(frameBytes(encoded), HELLO_FRAME_BYTES_MAX);
  ok(frame !== undefined);
  return frame;
}

interface Outcome {
  dialler?: Opening | HandshakeRejected;
  listener?: Opening | HandshakeRejected;
}

/** Exchanges frames until both sides finish or one rejects. A rejection is delivered to the other side. */
function talk(one: Handshake, two: Handshake): Outcome {
  const outcome: Outcome = {};
  let [speaker, hearer]: ("dialler" | "listener")[] = ["dialler", "listener"];
  const sides = { dialler: one, listener: two };
  let frame = one.start().send;
  two.start();
  while (frame !== undefined && speaker !== undefined && hearer !== undefined) {
    try {
      const step = sides[hearer].onFrame(receive(frame));
      frame = step.send;
      if (step.opening !== undefined) outcome[hearer] = step.opening;
    } catch (error) {
      ok(error instanceof HandshakeRejected, String(error));
      outcome[hearer] = error;
      frame = error.byPeer ? undefined : error.frame();
    }
    [speaker, hearer] = [hearer, speaker];
  }
  return outcome;
}

interface Case {
  readonly title: string;
  readonly dialler?: Partial<DiallerOptions>;
  readonly listener?: Partial<ListenerOptions>;
  /** The expected rejection code, or undefined if the handshake succeeds. */
  readonly refusal?: string;
  /** The expected version. Defaults to the newest. */
  readonly version?: number;
}

const SECRET = { dialler: { secret: "s" }, listener: { secrets: ["s"] } } as const;

const join = { channel: "join", identity: { clusterId: "", nodeId: 0 }, targetId: 0 } as const;
const TOO_NEW = PEER_VERSIONS.max + 1;

const MATRIX: readonly Case[] = [
  { title: "no secrets" },
  { title: "call channel", dialler: { channel: "call" } },
  { title: "same secret", ...SECRET },
  { title: "other secret", dialler: { secret: "s" }, listener: { secrets: ["t"] }, refusal: "secret" },
  {
    title: "one of two secrets",
    dialler: { secret: "t" },
    listener: { secrets: ["s", "t"] },
  },
  {
    title: "none of two secrets",
    dialler: { secret: "u" },
    listener: { secrets: ["s", "t"] },
    refusal: "secret",
  },
  { title: "certificate", listener: { certificate: { problem: () => undefined } } },
  {
    title: "certificate of another member",
    listener: { certificate: { problem: (peer) => peer === 1 ? "it belongs to member 3" : undefined } },
    refusal: "secret",
  },
  { title: "secret only at the dialer", dialler: { secret: "s" }, refusal: "secret" },
  { title: "secret only at the listener", listener: { secrets: ["s"] }, refusal: "secret" },
  { title: "other cluster", dialler: { identity: { clusterId: "red", nodeId: 1 } }, refusal: "cluster" },
  {
    title: "member without a cluster",
    dialler: { identity: { clusterId: "", nodeId: 1 } },
    refusal: "cluster",
  },
  { title: "other target", dialler: { targetId: 3 }, refusal: "target" },
  { title: "itself", dialler: { identity: { clusterId: "blue", nodeId: 2 } }, refusal: "target" },
  { title: "no node id", dialler: { identity: { clusterId: "blue", nodeId: 0 } }, refusal: "target" },
  { title: "newer listener", listener: { versions: { min: 1, max: TOO_NEW } } },
  { title: "newer dialer", dialler: { versions: { min: 1, max: TOO_NEW } } },
  {
    title: "older listener",
    listener: { versions: { min: 1, max: PEER_VERSIONS.min } },
    version: PEER_VERSIONS.min,
  },
  {
    title: "listener too old",
    listener: { versions: { min: 1, max: PEER_VERSIONS.min - 1 } },
    refusal: "version",
  },
  {
    title: "older dialer",
    dialler: { versions: { min: 1, max: PEER_VERSIONS.min } },
    version: PEER_VERSIONS.min,
  },
  {
    title: "dialer too old",
    dialler: { versions: { min: 1, max: PEER_VERSIONS.min - 1 } },
    refusal: "version",
  },
  { title: "dialer too new", dialler: { versions: { min: TOO_NEW, max: TOO_NEW } }, refusal: "version" },
  { title: "listener too new", listener: { versions: { min: TOO_NEW, max: TOO_NEW } }, refusal: "version" },
  { title: "join", dialler: join },
  { title: "join with the secret", dialler: { ...join, secret: "s" }, listener: { secrets: ["s"] } },
  {
    title: "join with another secret",
    dialler: { ...join, secret: "t" },
    listener: { secrets: ["s"] },
    refusal: "secret",
  },
  { title: "join as a member", dialler: { channel: "join" }, refusal: "protocol" },
];

for (const { title, refusal, version = PEER_VERSIONS.max, ...options } of MATRIX) {
  Deno.test(`Handshake ${refusal === undefined ? "accepts" : `rejects (${refusal})`}: ${title}`, () => {
    const diallerOptions = { ...dialler, ...options.dialler };
    const listenerOptions = { ...listener, ...options.listener };
    const outcome = talk(new DiallerHandshake(diallerOptions), new ListenerHandshake(listenerOptions));
    if (refusal === undefined) {
      const { channel, secret } = diallerOptions;
      ok(outcome.dialler !== undefined && "keys" in outcome.dialler);
      const { keys } = outcome.dialler;
      equal(
        keys !== undefined,
        secret !== undefined,
        "a connection with a secret is encrypted",
      );
      deepEqual(outcome, {
        dialler: { version, channel, peer: listenerOptions.identity, keys },
        listener: {
          version,
          channel,
          peer: diallerOptions.identity,
          keys,
          ...(listenerOptions.certificate === undefined ? {} : { certificate: listenerOptions.certificate }),
        },
      });
      return;
    }
    ok(outcome.dialler instanceof HandshakeRejected && outcome.listener instanceof HandshakeRejected);
    deepEqual([outcome.dialler.code, outcome.listener.code], [refusal, refusal]);
    // The dialer may append advice to the reason that it received.
    ok(outcome.dialler.message.startsWith(outcome.listener.message), "both sides know the same reason");
    if (refusal === "version") equal(outcome.dialler.message.split("upgrade earlier ones through").length, 2);
    for (const secret of [diallerOptions.secret, ...listenerOptions.secrets]) {
      if (secret !== undefined) ok(!outcome.dialler.message.includes(`"${secret}"`));
    }
  });
}

Deno.test("Handshake speaks the newest common version", () => {
  const versions = { min: 2, max: 7 };
  const outcome = talk(
    new DiallerHandshake({ ...dialler, versions }),
    new ListenerHandshake({ ...listener, versions: { min: 1, max: 5 } }),
  );
  ok(outcome.dialler !== undefined && "version" in outcome.dialler);
  equal(outcome.dialler.version, 5);
});

const withSecret = { ...listener, secrets: ["s"] };

Deno.test("DiallerHandshake rejects a listener that skips the proof", () => {
  const one = new DiallerHandshake({ ...dialler, secret: "s" });
  one.start();
  const honest = new ListenerHandshake(listener);
  const talker = new DiallerHandshake(dialler);
  honest.onFrame(receive(assertSent(talker.start().send)));
  // Send an accept immediately after the hello.
  const accept = assertSent(
    honest.onFrame(receive(encodeFrame(FrameKind.proof, new Uint8Array([0x91, 0xc4, 0])))).send,
  );
  throws(() => one.onFrame(receive(accept)), /Cannot read challenge/);
});

Deno.test("DiallerHandshake rejects a reflection of its own proof", () => {
  const one = new DiallerHandshake({ ...dialler, secret: "s" });
  const two = new ListenerHandshake(withSecret);
  const challenge = assertSent(two.onFrame(receive(assertSent(one.start().send))).send);
  const proof = receive(assertSent(one.onFrame(receive(challenge)).send));
  // Forge an `accept` frame that has the correct IDs and reuses the dialer's own proof.
  const head = [0x93, 0xa4, ...new TextEncoder().encode("blue"), 2];
  const forged = encodeFrame(FrameKind.accept, new Uint8Array([...head, ...proof.control.subarray(1)]));
  throws(() => one.onFrame(receive(forged)), /Cannot verify the proof/);
});

Deno.test("DiallerHandshake rejects a challenge for a version that it did not offer", () => {
  const one = new DiallerHandshake({ ...dialler, secret: "s" });
  const { send } = new ListenerHandshake(withSecret).onFrame(receive(assertSent(one.start().send)));
  const older = encodeChallenge({
    ...decodeChallenge(receive(assertSent(send))),
    version: PEER_VERSIONS.min - 1,
  });
  throws(() => one.onFrame(receive(older)), { code: "version" });
});

Deno.test("DiallerHandshake rejects an accept from another cluster or member", () => {
  for (const [clusterId, nodeId, code] of [["red", 2, "cluster"], ["blue", 3, "target"]] as const) {
    const one = new DiallerHandshake(dialler);
    const { send } = new ListenerHandshake(listener).onFrame(receive(assertSent(one.start().send)));
    one.onFrame(receive(assertSent(send)));
    const accept = encodeAccept({ clusterId, nodeId, proof: new Uint8Array(0) });
    throws(() => one.onFrame(receive(accept)), { code });
  }
});

Deno.test("DiallerHandshake sends no hello to a listener that has another member's certificate", () => {
  const certificate = { problem: (peer?: number) => peer === 2 ? "it belongs to member 3" : undefined };
  const one = new DiallerHandshake({ ...dialler, certificate });
  throws(() => one.start(), { code: "secret", message: /it belongs to member 3/ });
});

Deno.test("ListenerHandshake rejects a replayed proof", () => {
  const recorded: EncodedFrame[] = [];
  const one = new DiallerHandshake({ ...dialler, secret: "s" });
  const two = new ListenerHandshake(withSecret);
  recorded.push(assertSent(one.start().send));
  const challenge = assertSent(two.onFrame(receive(assertSent(recorded[0]))).send);
  recorded.push(assertSent(one.onFrame(receive(challenge)).send));
  const again = new ListenerHandshake(withSecret);
  again.onFrame(receive(assertSent(recorded[0])));
  throws(() => again.onFrame(receive(assertSent(recorded[1]))), /Cannot verify the proof/);
});

Deno.test("Handshake never sends the secret", () => {
  const secret = "a-very-visible-secret";
  const frames: EncodedFrame[] = [];
  const spy = (side: Handshake): Handshake => ({
    start: () => side.start(),
    onFrame: (frame) => {
      const step = side.onFrame(frame);
      if (step.send !== undefined) frames.push(step.send);
      return step;
    },
  });
  talk(
    spy(new DiallerHandshake({ ...dialler, secret })),
    spy(new ListenerHandshake({ ...listener, secrets: [secret] })),
  );
  equal(frames.length, 3);
  for (const frame of frames) ok(!new TextDecoder().decode(frameBytes(frame)).includes(secret));
});

Deno.test("Handshake reveals no IDs to an unauthenticated peer", () => {
  const two = new ListenerHandshake({ ...withSecret, identity: { clusterId: "hidden-name", nodeId: 2 } });
  const stranger = new DiallerHandshake({ ...dialler, secret: "guess" });
  const challenge = assertSent(two.onFrame(receive(assertSent(stranger.start().send))).send);
  const proof = assertSent(stranger.onFrame(receive(challenge)).send);
  let refusal: unknown;
  try {
    two.onFrame(receive(proof));
  } catch (error) {
    refusal = error;
  }
  ok(refusal instanceof HandshakeRejected);
  for (const frame of [challenge, refusal.frame()]) {
    ok(!new TextDecoder().decode(frameBytes(frame)).includes("hidden-name"));
  }
});

Deno.test("Handshake responds to any frame with a step or a rejection", async () => {
  const frame = fc.record({
    kind: fc.integer({ min: 0, max: 8 }),
    control: fc.uint8Array({ maxLength: 60 }),
    body: fc.uint8Array({ maxLength: 3 }),
  });
  await fc.assert(
    fc.property(fc.boolean(), fc.array(frame, { minLength: 1, maxLength: 3 }), (isDialler, frames) => {
      const side = isDialler ? new DiallerHandshake(dialler) : new ListenerHandshake(listener);
      side.start();
      try {
        for (const value of frames) ok(side.onFrame(value).opening === undefined);
      } catch (error) {
        ok(error instanceof HandshakeRejected, String(error));
      }
    }),
  );
});

function assertSent(frame: EncodedFrame | undefined): EncodedFrame {
  ok(frame !== undefined);
  return frame;
}
