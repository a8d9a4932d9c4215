import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { EventEmitter } from "node:events";
import { setImmediate } from "node:timers/promises";
import { assertDefined } from "../../../core/base/assert.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { request, serverFixture } from "../../../tests/support/http_fixture.ts";
import { until, within } from "../../../tests/support/waits.ts";
import { ClientMemory } from "../../server/sessions/client_memory.ts";
import type { UpgradedConnection } from "../../server/http/http_message.ts";
import { ReceivedMessages } from "../../server/http/received_messages.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { HranaService } from "./service.ts";
import { acceptWebSocket, type WebSocket } from "../../server/http/websocket.ts";
import { HranaConnection } from "./ws_connection.ts";

const WebSocketClient = globalThis.WebSocket;

/** A client that sends its frames and then waits. */
class Waiting implements UpgradedConnection {
  readonly #frames: Uint8Array[];
  readonly #end = Promise.withResolvers<null>();
  written = "";

  constructor(...frames: number[][]) {
    this.#frames = frames.map((frame) => new Uint8Array(frame));
  }

  read(): Promise<Uint8Array | null> {
    const frame = this.#frames.shift();
    return frame === undefined ? this.#end.promise : Promise.resolve(frame);
  }

  write(bytes: Uint8Array): Promise<void> {
    this.written += new TextDecoder().decode(bytes);
    return Promise.resolve();
  }

  linger(): Promise<void> {
    this.close();
    return Promise.resolve();
  }

  close(): void {
    this.#end.resolve(null);
  }
}

const HEADERS = {
  connection: "Upgrade",
  upgrade: "websocket",
  "sec-websocket-version": "13",
  "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==",
};

Deno.test("a WebSocket closes immediately after the client sends Close", async () => {
  const close = [0x88, 0x82, 0, 0, 0, 0, 0x03, 0xe8];
  for (const isKnown of [false, true]) {
    const client = new Waiting(close);
    const codes: number[] = [];
    let isClosed = false;
    acceptWebSocket(
      request({ target: "/", headers: HEADERS }),
      client,
      new ReceivedMessages(new ClientMemory()),
      (socket, onKnown) => {
        if (isKnown) onKnown();
        socket.once("close", (code: number) => codes.push(code));
      },
    ).then(() => isClosed = true);
    for (let turn = 0; turn < 20; turn++) await setImmediate();
    ok(isClosed, "the socket closed without waiting for a timeout");
    match(client.written, /^HTTP\/1.1 101 /);
    deepStrictEqual(codes, [1000]);
  }
});

Deno.test("small messages are accepted while the request budget is exhausted", () => {
  const memory = new ClientMemory();
  memory.requests.bytes = memory.requests.bytesMax;
  const received = new ReceivedMessages(memory);
  received.admit();
  equal(received.arrive(10_000), undefined);
  equal(received.arrive(10_000)?.[0], 1013);
});

Deno.test("a client receives the close reason for a rejected message while it is still sending", async () => {
  const rooms = { full: new ClientMemory(), early: new ClientMemory() };
  rooms.full.requests.bytes = rooms.full.requests.bytesMax;
  const server = serverFixture((asked) =>
    Promise.resolve({
      status: 101,
      headers: [],
      body: [],
      upgrade: (connection) => {
        const isEarly = asked.path === "/early";
        const received = new ReceivedMessages(isEarly ? rooms.early : rooms.full);
        if (!isEarly) received.admit();
        return acceptWebSocket(asked, connection, received, (_, onKnown) => onKnown());
      },
    })
  );
  for (
    const [path, code, reason] of [["full", 1013, /try again later$/], ["early", 1008, /hello$/]] as const
  ) {
    const client = new WebSocketClient(`ws://127.0.0.1:${server.server.port}/${path}`);
    client.onopen = () => client.send(new Uint8Array(8_000_000));
    const closed = new Promise<CloseEvent>((resolve) => (client.onclose = resolve));
    const event = await within(closed, "Close");
    equal(event.code, code);
    match(event.reason, reason);
  }
  await server.close();
  await until(() => rooms.early.unauthenticated.bytes === 0, "the partial message to be freed");
  equal(rooms.full.requests.bytes, rooms.full.requests.bytesMax);
});

Deno.test("a client that disconnects before authentication completes leaks no memory", async () => {
  const cluster = await NodeCluster.start(1);
  const { node } = assertDefined(cluster.leader, "leader");
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const socket = Object.assign(new EventEmitter(), {
    protocol: "hrana3",
    send: (_text: string, done?: () => void) => done?.(),
    pause() {},
    resume() {},
  });
  const received = new ReceivedMessages(service.memory);
  const admitted = Promise.withResolvers<Principal>();
  new HranaConnection(socket as unknown as WebSocket, received, service, "main", () => admitted.promise);
  const say = (message: object) => socket.emit("message", new TextEncoder().encode(JSON.stringify(message)));
  say({ type: "hello" });
  const batch = { steps: [{ stmt: { sql: "SELECT 1" } }] };
  for (
    const [id, request] of [
      { type: "store_sql", sql_id: 1, sql: "SELECT 1" },
      { type: "open_stream", stream_id: 1 },
      { type: "open_cursor", stream_id: 1, cursor_id: 1, batch },
    ].entries()
  ) say({ type: "request", request_id: id, request });
  received.close();
  socket.emit("close");
  admitted.resolve(ADMIN);
  for (let turn = 0; turn < 20; turn++) await cluster.finish(setImmediate());
  equal(service.memory.kept.bytes, 0);
  equal(service.memory.responses.bytes, 0);
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("a WebSocket on a follower runs transactions and rolls back an open one on close", async () => {
  const cluster = await NodeCluster.start(2);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const { clock } = cluster.network;
  const services = cluster.members.map(({ node }) =>
    new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1))
  );
  const service = assertDefined(services[cluster.node(1).leads() ? 1 : 0], "service of the follower");
  const heard: string[] = [];
  const socket = Object.assign(new EventEmitter(), {
    protocol: "hrana3",
    send: (message: string | Uint8Array, _options?: object, done?: () => void) => {
      heard.push(typeof message === "string" ? message : new TextDecoder().decode(message));
      done?.();
    },
    pause() {},
    resume() {},
  });
  const received = new ReceivedMessages(service.memory);
  new HranaConnection(
    socket as unknown as WebSocket,
    received,
    service,
    "main",
    () => Promise.resolve(ADMIN),
  );
  const say = (message: object) => socket.emit("message", new TextEncoder().encode(JSON.stringify(message)));
  say({ type: "hello" });
  const run = (sql: string) => ({ type: "execute", stream_id: 1, stmt: { sql } });
  for (
    const [id, request] of [
      { type: "open_stream", stream_id: 1 },
      run("BEGIN"),
      run("INSERT INTO t VALUES (41)"),
      run("SELECT a + 1 FROM t"),
      run("SELEC"),
      run("COMMIT"),
      run("BEGIN IMMEDIATE"),
      run("INSERT INTO t VALUES (5)"),
    ].entries()
  ) say({ type: "request", request_id: id, request });
  while (heard.length < 9) await cluster.finish(setImmediate());
  deepStrictEqual(heard.slice(1).map((text) => /"(response_\w+)","request_id":(\d)/.exec(text)?.slice(1)), [
    ...["0", "1", "2", "3"].map((id) => ["response_ok", id]),
    ["response_error", "4"],
    ...["5", "6", "7"].map((id) => ["response_ok", id]),
  ]);
  match(heard[4]!, /"value":"42"/);
  socket.emit("close");
  const sinceMs = clock.nowMs();
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (2)"));
  ok(clock.nowMs() - sinceMs < 500, `the next write waited ${clock.nowMs() - sinceMs} ms`);
  deepStrictEqual(await cluster.rows(1, "SELECT a FROM t"), [[41], [2]]);
  for (const each of services) await cluster.finish(each.close());
  await cluster.close();
});
