import assert from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import golden from "../../../tests/formats/v1/socket_requests.json" with { type: "json" };
import { appFixture, request, serverFixture } from "../../../tests/support/http_fixture.ts";
import { until } from "../../../tests/support/waits.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { RequestSockets } from "../../client/calls/request_sockets.ts";
import { type Runtime, webRuntime } from "../../client/calls/runtime.ts";
import type { HttpHandler, HttpRequest } from "./http_message.ts";
import { HttpMetrics } from "./metrics.ts";
import { upgradeToRequests } from "./request_socket.ts";
import { Drain } from "../waits/drain.ts";

const echo: HttpHandler = ({ body }) => ({
  status: 200,
  headers: ["walraft-cluster: c"],
  body: [body as Uint8Array],
});
const hang: HttpHandler = () => new Promise(() => {});

/** Starts a server that passes socket requests to `handler`, and responds to HTTP with the text `http`. */
function fixture(handler: HttpHandler, overrides: Partial<Runtime> = {}) {
  const state = { handshakes: 0, hasSockets: true, requests: [] as HttpRequest[] };
  const [metrics, clock] = [new HttpMetrics(), new ManualClock()];
  const { server, close } = serverFixture((received) => {
    const upgrade = upgradeToRequests(
      received,
      (each) => (state.requests.push(each), handler(each)),
      { metrics, clock, requests: new Drain() },
    );
    if (upgrade !== undefined) state.handshakes++;
    return state.hasSockets && upgrade || { status: 200, headers: [], body: ["http"] };
  });
  const url = `http://127.0.0.1:${server.port}${golden.path}`;
  const sockets = new RequestSockets({ ...webRuntime(), startTimer: () => () => {}, ...overrides });
  return {
    state,
    metrics,
    clock,
    openRaw: () => new WebSocket(url, ["a-later-protocol", golden.protocol]),
    async post(body: string, headers = {}, signal = new AbortController().signal): Promise<string> {
      return await (await sockets.fetch(url, { method: "POST", headers, body, signal }, 60_000)).text();
    },
    [Symbol.asyncDispose]: close,
  };
}

Deno.test("socket requests match their golden file", async () => {
  await using f = fixture(echo);
  const [socket, messages] = [f.openRaw(), [] as unknown[]];
  socket.binaryType = "arraybuffer";
  socket.onopen = () => socket.send(JSON.stringify(golden.request));
  socket.onmessage = ({ data }) => messages.push(typeof data === "string" ? data : [...new Uint8Array(data)]);
  await until(() => messages.includes(""), "the end of the response");
  assert.deepEqual(messages, golden.response);
  const { method, query, headers } = f.state.requests[0]!;
  assert.deepEqual([method, query, headers.get("authorization")], ["POST", "a=1", "Bearer t"]);
});

Deno.test("a reused socket keeps no token or memory, and a request cannot set its origin", async () => {
  await using f = fixture(echo);
  assert.equal(await f.post("one", { authorization: "Bearer t" }), "one");
  assert.equal(await f.post("two", { origin: "https://app.example" }), "two");
  const { headers } = f.state.requests[1]!;
  assert.deepEqual(
    [f.state.handshakes, headers.has("authorization"), headers.has("origin")],
    [1, false, false],
  );
  assert.deepEqual([f.metrics.memory.unauthenticated.bytes, f.metrics.responses.bytes], [0, 0]);
});

Deno.test("aborting a socket request cancels it on the node", async () => {
  await using f = fixture(hang);
  const end = new AbortController();
  const response = f.post("", {}, end.signal);
  await until(() => f.state.requests.length === 1, "the request");
  end.abort();
  await assert.rejects(response);
  await until(() => f.state.requests[0]!.signal.aborted, "the cancellation");
});

Deno.test("an invalid or overlapping request closes its socket", async () => {
  await using f = fixture(hang);
  const valid = JSON.stringify(golden.request);
  for (const [code, ...messages] of [[1007, "{"], [1007, "{}"], [1008, valid, valid]] as const) {
    const socket = f.openRaw();
    socket.onopen = () => messages.forEach((message) => socket.send(message));
    assert.equal((await new Promise<CloseEvent>((resolve) => socket.onclose = resolve)).code, code);
  }
});

Deno.test("only authenticated requests keep a socket open", async () => {
  await using f = fixture((request) => {
    if (request.query === "valid") {
      request.admit!();
      f.clock.advance(2 * LIMITS.connectionIdleMsMax);
    }
    return echo(request);
  });
  const socket = f.openRaw();
  await new Promise((resolve) => socket.onopen = resolve);
  for (const query of ["valid", "valid", "expired"]) {
    let hasEnded = false;
    socket.onmessage = ({ data }) => hasEnded = data === "";
    socket.send(JSON.stringify({ ...golden.request, query }));
    await until(() => hasEnded, "the end of the response");
    f.clock.advance(LIMITS.connectionIdleMsMax - 1);
  }
  await until(() => socket.readyState === socket.CLOSED, "the idle timeout");
});

Deno.test("request sockets require an allowed origin and a route that waits", async () => {
  const { app } = appFixture({ token: "secret", corsOrigins: ["https://app.example"] });
  const statusOf = async (target: string, origin: string) => {
    const headers = { origin, upgrade: "websocket", "sec-websocket-protocol": golden.protocol };
    return (await app(request({ target, headers }))).status;
  };
  for (const path of ["live", "jobs/ready", "databases/a/changes", "databases/a/call/jobs/next"]) {
    assert.equal(await statusOf(`/v1/${path}`, "https://app.example"), 101);
  }
  assert.equal(await statusOf("/v1/live", "https://other.example"), 400);
  assert.equal(await statusOf("/v1/databases/a/execute", "https://app.example"), 401);
});

Deno.test("the client uses HTTP in Deno, for a large request, and for a minute after a rejected handshake", async () => {
  assert.equal(webRuntime().sockets, undefined);
  let nowMs = 0;
  await using f = fixture(echo, { nowMs: () => nowMs, fetch: () => Promise.resolve(new Response("http")) });
  assert.equal(await f.post("é".repeat(130_000)), "http");
  f.state.hasSockets = false;
  assert.deepEqual([await f.post("a"), await f.post("b"), f.state.handshakes], ["http", "http", 1]);
  f.state.hasSockets = true;
  nowMs += 60_000;
  assert.equal(await f.post("c"), "c");
});

Deno.test("a socket that opens late replaces the HTTP request", async () => {
  await using f = fixture(echo, {
    sleep: () => Promise.resolve(),
    fetch: (_, { signal }) => new Promise((_, reject) => signal!.onabort = reject),
  });
  await assert.rejects(f.post("a"));
  assert.deepEqual([await f.post("a"), f.state.handshakes], ["a", 1]);
});
