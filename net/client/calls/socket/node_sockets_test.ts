/** Tests when sockets are opened, in a process that looks like Node.js. `tests/build` uses the real one. */
import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { createHash } from "node:crypto";
import { channel } from "node:diagnostics_channel";
import process from "node:process";
import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { ManualRuntime } from "../../../../tests/support/manual_runtime.ts";
import { CALLS_PROTOCOLS } from "../../../common/call_messages.ts";
import { ACCEPT_SUFFIX } from "../../../common/websocket_frames.ts";
import type { Dispatcher } from "../transport/pool_transport.ts";
import type { NodeModules } from "./node_handshake.ts";
import { NodeSockets } from "./node_sockets.ts";
import { AGE_MS_MAX } from "./socket_opener.ts";

const KEY = Symbol.for("undici.globalDispatcher.2");

interface Handler {
  onRequestUpgrade(controller: null, status: number, headers: object, socket: object): void;
  onResponseStart?(controller: { abort(error: Error): void }, status: number): void;
  onResponseError(controller: null, error: Error): void;
}

class Agent {
  /** Replaces headers of the next responses. Undefined rejects the handshake. */
  response: object | undefined = {};
  readonly requests: Parameters<Dispatcher["dispatch"]>[0][] = [];
  readonly sockets: PassThrough[] = [];

  dispatch(request: Parameters<Dispatcher["dispatch"]>[0], handler: Handler): void {
    this.requests.push(request);
    if (this.response === undefined) {
      return handler.onResponseStart?.({ abort: (error) => handler.onResponseError(null, error) }, 404);
    }
    const accept = createHash("sha1").update(request.headers["sec-websocket-key"] + ACCEPT_SUFFIX);
    const socket = Object.assign(new PassThrough(), { ref() {}, unref() {}, setTimeout() {} });
    this.sockets.push(socket);
    handler.onRequestUpgrade(null, 101, {
      upgrade: "WebSocket",
      "sec-websocket-accept": accept.digest("base64"),
      "sec-websocket-protocol": CALLS_PROTOCOLS[2],
      "walraft-direct": "1",
      ...this.response,
    }, socket);
  }
}

function open() {
  const { fetch, setTimeout } = globalThis;
  globalThis.fetch = () => Promise.reject(new Error("internal/deps/undici"));
  globalThis.setTimeout = (() => "new Timeout(") as never;
  const [agent, runtime, clusterId] = [new Agent(), new ManualRuntime(), crypto.randomUUID()];
  Reflect.set(globalThis, KEY, agent);
  const newClient = () => new NodeSockets(process as NodeModules, runtime);
  const client = newClient();
  /** Makes calls, and returns the path of the last one. */
  const call = async (count = 1, isForced = false, sockets = client): Promise<string> => {
    const socket = sockets.socketFor("http://a/p", clusterId, "secret", isForced);
    await setImmediate();
    return count > 1 ? call(count - 1, isForced, sockets) : typeof socket === "string" ? socket : "socket";
  };
  const restore = (): void => {
    Object.assign(globalThis, { fetch, setTimeout });
    Reflect.deleteProperty(globalThis, KEY);
  };
  return { agent, runtime, clusterId, client, newClient, call, [Symbol.dispose]: restore };
}

Deno.test("a socket opens after four calls in quick succession, and the last client closes it", async () => {
  using s = open();
  for (let count = 0; count < 5; count++) s.runtime.advance((await s.call(3), 4_000));
  equal(s.agent.requests.length, 0);
  deepStrictEqual([await s.call(4), await s.call()], ["connecting", "socket"]);
  const [{ origin, path, headers }] = s.agent.requests as [typeof s.agent.requests[0]];
  deepStrictEqual(
    [origin, path, headers.authorization, headers["walraft-cluster"]],
    ["http://a", "/p/v1/calls", "Bearer secret", s.clusterId],
  );
  const other = s.newClient();
  equal(await s.call(2, false, other), "socket");
  s.client.close();
  s.client.close();
  equal(s.agent.sockets[0]!.writableEnded, false);
  other.close();
  deepStrictEqual([s.agent.sockets[0]!.writableEnded, s.agent.requests.length], [true, 1]);
});

Deno.test("a socket offers both versions, and uses the one that the node selects", async () => {
  for (const version of [1, 2] as const) {
    using s = open();
    s.agent.response = { "sec-websocket-protocol": CALLS_PROTOCOLS[version] };
    await s.call(2, true);
    equal(s.agent.requests[0]!.headers["sec-websocket-protocol"], "walraft-calls2, walraft-calls1");
    equal(Object(s.client.socketFor("http://a/p", s.clusterId, "secret", true)).version, version);
  }
});

Deno.test("a socket that opens after close() is closed again", async () => {
  using s = open();
  const calls = [s.call(1, true), s.call(1, true)];
  s.client.close();
  await Promise.all(calls);
  deepStrictEqual(s.agent.sockets.map(({ writableEnded }) => writableEnded), [true]);
});

Deno.test("a lost or idle socket is reopened, but not immediately", async () => {
  using s = open();
  for (const event of ["end", "close", "error", "timeout"]) {
    equal(await s.call(2, true), "socket");
    s.agent.sockets.at(-1)!.emit(event, new Error(event));
    equal(await s.call(2, true), "connecting");
    s.runtime.advance(100);
  }
});

Deno.test("an old socket is replaced without a gap", async () => {
  using s = open();
  await s.call(6);
  s.runtime.advance(AGE_MS_MAX);
  deepStrictEqual([await s.call(), await s.call()], ["socket", "socket"]);
  deepStrictEqual(s.agent.sockets.map(({ writableEnded }) => writableEnded), [true, false]);
});

Deno.test("an old socket without a successor is closed only if it passes through a proxy", async () => {
  for (const [response, path] of [[{}, "socket"], [{ "walraft-direct": undefined }, "rejected"]] as const) {
    using s = open();
    s.agent.response = response;
    await s.call(1, true);
    s.agent.response = undefined;
    s.runtime.advance(AGE_MS_MAX);
    equal(await s.call(2, true), path);
  }
});

Deno.test("an invalid or rejected handshake is retried after a growing pause", async () => {
  using s = open();
  const responses = [
    undefined,
    { upgrade: "h2c" },
    { "sec-websocket-accept": "a" },
    { "sec-websocket-protocol": "walraft1" },
    { "sec-websocket-extensions": "permessage-deflate" },
  ];
  for (const [at, response] of responses.entries()) {
    s.agent.response = response;
    equal(await s.call(2, true), "rejected");
    s.runtime.advance(1_000 * 2 ** at - 1);
    await s.call(1, true);
    equal(s.agent.requests.length, at + 1);
    s.runtime.advance(1);
  }
  ok(s.agent.sockets.every(({ destroyed }) => destroyed));
  s.agent.response = {};
  equal(await s.call(2, true), "socket");
});

Deno.test("a socket through a proxy serves only a client that asked for it", async () => {
  using s = open();
  s.agent.response = { "walraft-direct": undefined };
  equal(await s.call(5), "proxy");
  s.runtime.advance(1_000);
  await s.call(5);
  deepStrictEqual(s.agent.sockets.map(({ writableEnded }) => writableEnded), [true]);
  deepStrictEqual([await s.call(2, true), await s.call()], ["socket", "proxy"]);
});

Deno.test("mocks, tracing and fake timers that are installed later get HTTP", async () => {
  using s = open();
  const both = async () => [await s.call(), await s.call(1, true)];
  await s.call(1, true);
  const reasons = [undefined, s.clusterId].map((id) => s.client.socketFor("http://a/p", id, "a\n", true));
  deepStrictEqual(reasons, ["connecting", "call"]);
  const listener = (): void => {};
  for (const event of ["create", "bodySent", "headers", "trailers", "error"]) {
    channel(`undici:request:${event}`).subscribe(listener);
    const paths = await both();
    channel(`undici:request:${event}`).unsubscribe(listener);
    deepStrictEqual(paths, ["tracing", "socket"], event);
  }
  globalThis.fetch = () => Promise.reject(new Error("mocked"));
  deepStrictEqual(await both(), ["fetch", "socket"]);
  Reflect.set(globalThis, KEY, new class MockAgent {}());
  equal(await s.call(1, true), "fetch");
  const proxy = new Agent();
  Reflect.set(globalThis, KEY, proxy);
  s.runtime.advance(100);
  deepStrictEqual([await s.call(2, true), proxy.requests.length], ["socket", 1]);
  equal(s.agent.sockets[0]!.writableEnded, true);
  globalThis.setTimeout = (() => 0) as never;
  equal(await s.call(1, true), "timers");
});

Deno.test("a limited pool keeps HTTP, because a handshake would take one of its connections", async () => {
  using s = open();
  const limited = Object.assign(new Agent(), { [Symbol("options")]: { connections: 1 } });
  for (const dispatcher of [limited, Object.assign(new Agent(), { [Symbol("proxy agent")]: limited })]) {
    Reflect.set(globalThis, KEY, dispatcher);
    deepStrictEqual([await s.call(6), dispatcher.requests.length], ["pool", 0]);
  }
  equal(await s.call(2, true), "socket");
});

Deno.test("a pool with a rule that the socket would evade keeps HTTP", async () => {
  const pathWith = async (options: object, factory = function defaultFactory() {}) => {
    using s = open();
    Object.assign(s.agent, { [Symbol("options")]: options, [Symbol("factory")]: factory });
    Object.assign(s.agent, { [Symbol("queue")]: null, [Symbol("closed")]: false, [Symbol("self")]: s.agent });
    return await s.call(5);
  };
  const strict = {
    headersTimeout: 299_999,
    bodyTimeout: 1,
    keepAliveTimeout: 3_999,
    keepAliveMaxTimeout: 10,
    maxResponseSize: 1e9,
    maxRequestsPerClient: 100,
    clientTtl: 60_000,
    pipelining: 0,
  };
  for (const [name, value] of Object.entries(strict)) equal(await pathWith({ [name]: value }), "pool", name);
  equal(await pathWith({}, function ownFactory() {}), "pool");
  const lenient = { headersTimeout: 300_000, bodyTimeout: 0, keepAliveTimeout: 4_000, maxResponseSize: -1 };
  equal(await pathWith({ ...lenient, pipelining: 10, connections: null }), "socket");
});
