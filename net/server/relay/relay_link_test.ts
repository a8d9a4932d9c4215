import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { encodeExactly } from "../../../core/node/calls/peer_calls.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { RelayPeer } from "../../../tests/support/relay_peer.ts";
import { RelayLink } from "./relay_link.ts";

const CALL = { method: "describe", request: { database: "shop" }, timeoutMs: 2_000 } as const;
const BODY_BYTES_MAX = LIMITS.mysqlPayloadBytesMax + 1024 * 1024;

function open() {
  const clock = new ManualClock();
  const peer = new RelayPeer();
  /** Lets time pass while the peer sends heartbeats. */
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 1_000) {
      clock.advance(1_000);
      await peer.send(0, ["state", "leader"]);
    }
  };
  return { clock, peer, pass, link: new RelayLink(peer, clock) };
}

Deno.test("a relayed call counts as not run only if the owner promises that", async () => {
  const cases: [string, (peer: RelayPeer) => Promise<void>][] = [
    ["unserved", (peer) => peer.send(1, ["unserved"])],
    ["unserved", (peer) => peer.send(0, ["state", "closed"])],
    ["rejected", (peer) => peer.send(1, ["rejected", "no such token"])],
    ["unknown", (peer) => peer.close()],
    ["unknown", (peer) => peer.send(0, ["state", "stopping"]).then(() => peer.close())],
    ["unknown", (peer) => peer.send(1, ["a later kind"])],
    ["unknown", (peer) => peer.sendBytes(RelayPeer.head(BODY_BYTES_MAX + 1, 1))],
  ];
  for (const [outcome, fail] of cases) {
    const { peer, link } = open();
    let seen;
    link.call(CALL).catch((error) => seen = error.outcome);
    await fail(peer);
    equal(seen, outcome, String(fail));
  }
});

Deno.test("a failed write closes the link, and later calls are not sent", async () => {
  const { peer, link, clock } = open();
  peer.write = () => Promise.reject(new Error("broken pipe"));
  await rejects(link.call(CALL), { outcome: "unknown", message: "broken pipe" });
  await rejects(link.call(CALL), { outcome: "unserved" });
  deepStrictEqual([peer.isClosed, link.rank, clock.timerCount], [true, Infinity, 0]);
});

Deno.test("a call that outlasts two timeouts and two moves has an unknown outcome", async () => {
  const { link, pass } = open();
  let outcome;
  link.call(CALL).catch((error) => outcome = error.outcome);
  await pass(2 * (CALL.timeoutMs + LIMITS.moveHoldMsMax) - 1_000);
  equal(outcome, undefined);
  await pass(1_000);
  deepStrictEqual([outcome, link.isClosed], ["unknown", false]);
});

Deno.test("a link to an unresponsive node becomes the last choice, and then closes", async () => {
  const { link, clock, peer } = open();
  const unready = link.rank;
  await peer.send(0, ["state", "leader"]);
  clock.advance(2_000);
  equal(link.rank, 0);
  clock.advance(1_000);
  ok(link.rank > unready && link.rank < Infinity);
  clock.advance(LIMITS.relaySilenceMsMax - 3_000);
  equal(link.isClosed, false);
  clock.advance(1_000);
  deepStrictEqual([link.isClosed, clock.timerCount], [true, 0]);
});

Deno.test("an unused link closes only after its longest transaction would have ended", async () => {
  const { link, pass, peer, clock } = open();
  const skip = (ms: number) => {
    clock.stall(ms);
    return pass(1_000);
  };
  const long = link.call({ ...CALL, timeoutMs: LIMITS.spoolMsMax });
  await pass(1_000);
  await skip(LIMITS.spoolMsMax);
  await Promise.all([long, peer.send(1, ["result", null])]);
  await skip(LIMITS.transactionAloneMsMax);
  await Promise.all([link.call(CALL), peer.send(2, ["result", null])]);
  await pass(1_000);
  await skip(LIMITS.transactionAloneMsMax);
  equal(link.isClosed, false);
  ok(peer.messagesOf(0).includes(null), "it sends heartbeats");
  await skip(LIMITS.requestMsDefault);
  equal(link.isClosed, true);
});

Deno.test("an abort reaches the owner until the call ends", async () => {
  const { link, peer } = open();
  const controller = new AbortController();
  void link.call(CALL, AbortSignal.abort());
  void link.call(CALL, controller.signal);
  await Promise.all([link.call(CALL, controller.signal), peer.send(3, ["result", null])]);
  controller.abort();
  await peer.send(0, ["state", "stopping"]);
  deepStrictEqual([1, 2, 3].map((id) => peer.messagesOf(id).includes("abort")), [true, true, false]);
  deepStrictEqual([link.rank, link.isClosed], [Infinity, false]);
});

Deno.test("a call above the frame limit fails alone", async () => {
  const { link, peer } = open();
  peer.write = () => Promise.reject(new Error("the frame was sent"));
  const request = { database: "shop", blob: new Uint8Array(BODY_BYTES_MAX) };
  await rejects(link.call({ ...CALL, request }), { code: "body_too_large" });
  equal(link.isClosed, false);
});

Deno.test("frames arrive whole wherever their bytes are split", async () => {
  const body = encodeExactly(["result", "shop"]);
  const bytes = Uint8Array.from([1, 2].flatMap((id) => [...RelayPeer.head(body.length, id), ...body]));
  for (let at = 1; at < bytes.length; at++) {
    const { link, peer } = open();
    const results = Promise.all([link.call(CALL), link.call(CALL)]);
    await peer.sendBytes(bytes.subarray(0, at));
    await peer.sendBytes(bytes.subarray(at));
    deepStrictEqual(await results, ["shop", "shop"]);
  }
});
