import { deepStrictEqual, equal, match } from "node:assert/strict";
import {
  appFixture,
  errorOf,
  headerOf,
  send,
  serverFixture,
} from "../../../../tests/support/http_fixture.ts";
import { EntryLog, messageOf } from "../../../../tests/support/memory_sockets.ts";
import { advanceUntil, within } from "../../../../tests/support/waits.ts";
import { CALLS_PATH, CALLS_PROTOCOLS, EntryKind } from "../../../common/call_messages.ts";

const HEADERS = {
  upgrade: "websocket",
  connection: "keep-alive, Upgrade",
  authorization: "Bearer the-admin",
  // The example of RFC 6455, 1.3.
  "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==",
  "sec-websocket-protocol": `walraft-calls9, ${CALLS_PROTOCOLS[2]}`,
  "sec-websocket-version": "13",
  "walraft-direct": "1",
};

const handshake = (headers = {}) => ({ target: CALLS_PATH, headers: { ...HEADERS, ...headers } });

Deno.test("the handshake is accepted from an allowed origin, and reports a proxy", async () => {
  const fixture = appFixture({ token: "the-admin", corsOrigins: ["https://app.example"] });
  const { status, response } = await send(fixture, handshake({ origin: "https://app.example" }));
  const names = ["sec-websocket-accept", "sec-websocket-protocol", "walraft-direct"];
  deepStrictEqual(
    [status, ...names.map((name) => headerOf(response, name))],
    [101, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=", CALLS_PROTOCOLS[2], "1"],
  );
  const proxied = await send(fixture, handshake({ "x-real-ip": "192.0.2.1" }));
  equal(headerOf(proxied.response, "walraft-direct"), undefined);
  const { "walraft-direct": _, ...headers } = HEADERS;
  const rewritten = await send(fixture, { target: CALLS_PATH, headers });
  deepStrictEqual([rewritten.status, headerOf(rewritten.response, "walraft-direct")], [101, undefined]);
});

Deno.test("the handshake selects the newest version that the client offers", async () => {
  const selected = { "walraft-calls1": "walraft-calls1", "walraft-calls1,walraft-calls2": "walraft-calls2" };
  for (const [offered, expected] of Object.entries(selected)) {
    const request = handshake({ "sec-websocket-protocol": offered });
    const { response } = await send(appFixture({ token: "the-admin" }), request);
    equal(headerOf(response, "sec-websocket-protocol"), expected);
  }
});

Deno.test("the handshake is rejected like any other request", async () => {
  const fixture = appFixture({ token: "the-admin" });
  const rejected = {
    authorization: ["Bearer wrong", "unauthorized"],
    "walraft-cluster": ["other", "wrong_cluster"],
    connection: ["close", "connection"],
    origin: ["https://other.example", "origin"],
    "sec-websocket-key": ["short", "sec-websocket-key"],
    "sec-websocket-protocol": ["walraft-calls9", "sec-websocket-protocol"],
    "sec-websocket-version": ["8", "sec-websocket-version"],
  };
  for (const [name, [value, expected]] of Object.entries(rejected)) {
    const { code, field } = await errorOf(fixture, handshake({ [name]: value }));
    equal(field ?? code, expected);
  }
  const { response } = await send(fixture, handshake({ "sec-websocket-version": "8" }));
  equal(headerOf(response, "sec-websocket-version"), "13");
  equal((await errorOf(fixture, { ...handshake(), method: "GET", body: "x" })).field, "body");
  equal((await errorOf(fixture, { ...handshake(), method: "POST" })).code, "not_found");
  equal((await errorOf(appFixture(), handshake({ via: "1.1 proxy" }))).code, "unauthorized");
});

Deno.test("a stock WebSocket client makes a call, which counts as a request, and is told when the node stops", async () => {
  const { server, metrics, clock, close } = serverFixture();
  const socket = new WebSocket(`ws://127.0.0.1:${server.port}${CALLS_PATH}`, CALLS_PROTOCOLS[2]);
  socket.binaryType = "arraybuffer";
  const next = (type: string) =>
    within(new Promise<unknown>((resolve) => socket.addEventListener(type, resolve, { once: true })), type);
  const log = new EntryLog(false);
  socket.onmessage = ({ data }) => log.push(new Uint8Array([0x82, data.byteLength, ...new Uint8Array(data)]));
  await next("open");
  const target = "/v1/databases/main/query";
  socket.send(messageOf([EntryKind.call, 1, target.length, `${target}{"sql":"SELECT 1"}`]));
  await next("message");
  deepStrictEqual(JSON.parse(log.entries[0]![3]).rows, [[1]]);
  match(metrics.render([]), /"call_socket",status="1xx"\} 1\n.*route="query",status="2xx"\} 1\n/);
  const stopped = server.stop(60_000);
  await advanceUntil(clock, 50, () => socket.readyState === WebSocket.CLOSED, "the socket to close");
  await stopped;
  deepStrictEqual(log.entries[1], [EntryKind.closing, 1, 0, ""]);
  await close();
});
