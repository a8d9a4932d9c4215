/** Tests the client's end of the socket through its public methods. The test plays the node. */
import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";
import { encode } from "@msgpack/msgpack";
import { ManualRuntime } from "../../../../tests/support/manual_runtime.ts";
import {
  EntryLog,
  MemoryConnection,
  MemoryWire,
  messageOf,
  mutated,
  type PlainEntry,
} from "../../../../tests/support/memory_sockets.ts";
import { sized } from "../../../../tests/support/rotation.ts";
import { answer } from "../../../../tests/support/scripted_node.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { EntryKind, RESULT_FACTS_BYTES } from "../../../common/call_messages.ts";
import { closeFrame, frameOf, InvalidMessage, Opcode } from "../../../common/websocket_frames.ts";
import type { CallReport } from "../../call_reports.ts";
import { Client, type ClientOptions } from "../../client.ts";
import { isWalraftError } from "../../walraft_error.ts";
import { CALLS, CONNECTIONS } from "../queue/call_queue.ts";
import { CallSocket, IDLE_MS } from "./call_socket.ts";
import { STATEMENT_LENGTH_MAX } from "./call_writer.ts";

const UNKEYED = { idempotencyKey: false } as const;
const resultOf = (value: unknown) => JSON.stringify({ columns: ["a"], rows: [[value]] });
const response = (id: number, value: unknown = id): PlainEntry => [
  EntryKind.response,
  id,
  200,
  resultOf(value),
];

const result = (id: number): PlainEntry => [
  EntryKind.result,
  id,
  200,
  Uint8Array.of(
    ...new Uint8Array(RESULT_FACTS_BYTES),
    ...encode({ columns: ["a"], types: [null], rows: [[1]] }).subarray(1),
  ),
];

/** Waits until a call that was just made has been sent. */
const turns = () => setImmediate().then(() => setImmediate());

function open(options: ClientOptions = {}, url = "http://a") {
  const [runtime, connection, sent] = [new ManualRuntime(), new MemoryConnection(), new EntryLog(true)];
  connection.push = (bytes) => sent.push(bytes);
  const wire = new MemoryWire(connection);
  const socket = new CallSocket(wire, runtime, undefined);
  runtime.callSockets = {
    socketFor: () => socket.isUsable() ? socket : "connecting",
    close: () => socket.retire(),
  };
  const posts: string[] = [];
  runtime.fetch = (url, { method, body }) => {
    if (method === "POST") posts.push(String(body));
    return Promise.resolve(
      url.endsWith("/cluster") ? answer({ members: [] }) : new Response(resultOf("http")),
    );
  };
  const reports: CallReport[] = [];
  const defaults = { socket: true, discover: false, attemptsMax: 1, onCall: reports.push.bind(reports) };
  const client = new Client(url, { ...defaults, ...options }, runtime);
  const db = client.database("main");
  return {
    ...{ runtime, connection, wire, socket, sent, posts, client, db },
    read: (own = {}) => db.first("SELECT 1", [], own).then((row) => row!.a),
    write: (own = {}) => db.execute("DELETE FROM t", [], { ...UNKEYED, ...own }),
    reply: (...entries: PlainEntry[]) => socket.onData(frameOf(Opcode.binary, messageOf(...entries))),
    callCount: () => sent.entries.filter(([kind]) => kind !== EntryKind.statement).length,
    paths: () => reports.map(({ transport, httpReason }) => httpReason ?? transport),
    async advance(ms: number): Promise<void> {
      for (let passed = 0; passed < ms; passed += 250) await setImmediate(runtime.advance(250));
    },
  };
}

Deno.test("concurrent calls share a message, end in any order, and only they keep the process alive", async () => {
  const s = open();
  equal(s.wire.keepsProcessAlive, false);
  const calls = [s.read(), s.read()];
  await turns();
  deepStrictEqual([s.sent.messageCount, s.callCount(), s.runtime.timerCount], [1, 2, 1]);
  s.reply(response(2));
  deepStrictEqual([await calls[1], s.wire.keepsProcessAlive], [2, true]);
  const text = new TextEncoder().encode(resultOf("é"));
  s.reply([EntryKind.part, 1, 200, text.subarray(0, -5)], [EntryKind.response, 1, 200, text.subarray(-5)]);
  equal(await calls[0], "é");
  deepStrictEqual(
    [s.wire.keepsProcessAlive, s.runtime.timerCount, s.paths()],
    [false, 0, [
      "socket",
      "socket",
    ]],
  );
});

Deno.test("a token is sent when it changes, also from a token function", async () => {
  const tokens = ["a", "a", "b", undefined];
  const s = open({ token: () => tokens.shift() });
  for (let count = 0; count < 4; count++) void s.read();
  await turns();
  const kinds = s.sent.entries.map(([kind, , , payload]) => kind === EntryKind.token ? payload : kind);
  const { statement, query } = EntryKind;
  deepStrictEqual(kinds, ["a", statement, query, query, "b", query, "", query]);
});

Deno.test("messages stay within their limit, and calls beyond the queue's limit wait", async () => {
  const s = open();
  const escaped = "\u0001".repeat(STATEMENT_LENGTH_MAX - 2);
  for (let count = 0; count < 20; count++) void s.db.query(`${count}${escaped.slice(-2_600)}`);
  for (let count = 20; count < 40; count++) void s.db.query("SELECT ?", ["€".repeat(16_000)]);
  for (let count = 40; count < CALLS; count++) void s.read();
  ok(s.sent.entries.length > 1_000, "full messages do not wait for the end of the turn");
  void s.read();
  await turns();
  equal(s.callCount(), CALLS);
  ok(s.sent.entries.every(([kind, , , payload]) => payload.endsWith(kind === EntryKind.query ? "]" : "}")));
  // The node would decline the short form of a query that has too many bytes.
  equal(s.sent.entries.filter(([kind]) => kind === EntryKind.call).length, 20);
  s.reply(response(1));
  await turns();
  deepStrictEqual([s.callCount(), s.posts], [CALLS + 1, []]);
});

Deno.test("calls that the queue starts beyond its usual limit use the socket, and open no connections", async () => {
  const s = open({ timeoutMs: 1_000 });
  const calls = Array.from({ length: 2 * CALLS }, () => s.read());
  for (let passedMs = 0; passedMs < 200; passedMs += 20) await turns().then(() => s.runtime.advance(20));
  await turns();
  deepStrictEqual([s.callCount(), s.posts], [2 * CALLS, []]);
  calls.forEach((_, at) => s.reply(response(at + 1)));
  await Promise.all(calls);
});

Deno.test("the calls of a closing socket share few connections, and keep their asynchronous context", async () => {
  const s = open();
  const storage = new AsyncLocalStorage<number>();
  const contexts: unknown[] = [];
  s.runtime.fetch = () => new Promise(() => contexts.push(storage.getStore()));
  for (let n = 0; n < 1_000; n++) void storage.run(n, s.read);
  await turns();
  s.reply([EntryKind.closing, 0]);
  await turns();
  deepStrictEqual(contexts, Array.from({ length: CONNECTIONS }, (_, n) => n));
});

Deno.test("the client responds to a Close frame, and reports its text", async () => {
  const s = open();
  const call = s.write();
  await turns();
  s.socket.onData(closeFrame(new InvalidMessage("why")));
  await rejects(call, /other side closed: why/);
  deepStrictEqual([s.sent.controls, s.connection.isClosed], [[[Opcode.close, 0x03, 0xe8]], true]);
});

Deno.test("calls use HTTP while a long response arrives slowly, but not while a call only runs slowly", async () => {
  const s = open();
  const [, slow, quick] = [s.read(), s.read(), s.read()];
  await turns();
  s.reply([EntryKind.part, 3, 200, " "]);
  await s.advance(250);
  s.reply(response(3));
  await quick;
  await s.advance(500);
  s.reply([EntryKind.part, 2, 200, " "]);
  await s.advance(250);
  const [early] = [s.read(), await turns()];
  s.reply([EntryKind.part, 4, 200, " "], [EntryKind.part, 2, 200, " "], response(4));
  await early;
  await s.advance(250);
  const [late] = [s.read(), await turns()];
  equal(s.callCount(), 4);
  equal(await late, "http");
  s.reply(response(2));
  await slow;
  void s.read();
  await turns();
  deepStrictEqual([s.callCount(), s.paths()], [5, ["socket", "socket", "busy", "socket"]]);
});

Deno.test("onCall gives the reason for using HTTP", async () => {
  const s = open();
  await s.db.query("SELECT ?", ["x".repeat(17_000)]);
  await s.db.queryInto("SELECT 1", () => () => {});
  await s.write({ timeoutMs: 61_000 });
  await s.write({ idempotencyKey: " é" });
  await s.client.database("a b").query("SELECT 1");
  await rejects(s.db.query("SELECT ?", [NaN]));
  deepStrictEqual(s.paths(), ["size", "call", "call", "call", "call", undefined]);
  const automatic = { socket: undefined as never, discover: true };
  const endUser = `${btoa('{"alg":"RS256"}')}.${btoa('{"iss":"i"}')}.s`;
  const cases = [
    ["disabled", open({ socket: false })],
    ["proxy", open({ ...automatic, discover: false })],
    ["proxy", open(automatic, "http://a/prefix")],
    ["proxy", open({ ...automatic, token: endUser })],
  ] as const;
  for (const [reason, { read, paths }] of cases) deepStrictEqual([await read(), paths()], ["http", [reason]]);
});

Deno.test("a write that never left the process has not committed", async () => {
  const s = open();
  s.wire.isBusy = true;
  const controller = new AbortController();
  const [aborted, late, lost] = [{ signal: controller.signal }, { timeoutMs: 100 }, {}].map(s.write);
  await turns();
  controller.abort();
  await rejects(aborted!, { code: "cancelled", mayHaveCommitted: false });
  s.runtime.advance(200);
  await rejects(late!, { code: "timeout", mayHaveCommitted: false, retry: "safe" });
  s.socket.onClosed(new Error("reset"));
  await lost;
  deepStrictEqual([s.sent.entries, s.posts.length], [[], 1]);
});

Deno.test("calls that waited for the connection's buffer are sent when it empties, unless they were aborted", async () => {
  const s = open();
  let onWritten = (): void => {};
  s.wire.write = (bytes, done) => void ([onWritten, s.wire.isBusy] = [done, true], s.sent.push(bytes));
  const controller = new AbortController();
  for (const signal of [undefined, controller.signal, undefined]) {
    s.write({ signal }).catch(() => {});
    await turns();
  }
  controller.abort();
  s.wire.isBusy = false;
  onWritten();
  deepStrictEqual(s.sent.entries.map(([, id]) => id), [1, 3]);
});

Deno.test("a sent write may have committed, and an abort or timeout cancels only that call", async () => {
  const s = open();
  const controller = new AbortController();
  const [aborted, late, lost] = [{ signal: controller.signal }, { timeoutMs: 900 }, {}].map(s.write);
  await turns();
  controller.abort();
  await rejects(aborted!, { code: "cancelled", mayHaveCommitted: true });
  await s.advance(750);
  s.runtime.advance(149 + 250);
  equal(s.sent.entries.length, 4);
  s.runtime.advance(1);
  await rejects(late!, { code: "timeout", mayHaveCommitted: true });
  await turns();
  deepStrictEqual(s.sent.entries.slice(3), [[EntryKind.cancel, 1, 0, ""], [EntryKind.cancel, 2, 0, ""]]);
  s.reply(response(1), [EntryKind.declined, 2]);
  s.socket.onData(closeFrame("normal"));
  await rejects(lost!, { code: "network_error", mayHaveCommitted: true, message: /other side closed/ });
  deepStrictEqual([s.posts, s.runtime.timerCount], [[], 0]);
});

Deno.test("calls that the node did not start go over HTTP, within the same attempt", async () => {
  const s = open();
  const controller = new AbortController();
  const [started, declined, unserved] = [s.write(), s.write(), s.write()];
  const aborted = s.write({ signal: controller.signal });
  await turns();
  const unsent = s.write();
  s.reply([EntryKind.declined, 2], [EntryKind.closing, 2]);
  controller.abort();
  await rejects(aborted, { code: "cancelled", mayHaveCommitted: false });
  await Promise.all([declined, unserved, unsent]);
  deepStrictEqual([await s.read(), s.posts.length, s.connection.isClosed], ["http", 4, false]);
  s.reply(response(1));
  deepStrictEqual((await started).rows, [{ a: 1 }]);
  deepStrictEqual([s.callCount(), s.sent.controls], [4, [[Opcode.close, 0x03, 0xe8]]]);
  equal(s.connection.isClosed, true);
});

Deno.test("a silent socket is abandoned after a ping, even if the node responds to probes", async () => {
  const s = open();
  const failure = rejects(s.write(), { message: /stopped responding/, mayHaveCommitted: true });
  await turns();
  await s.advance(3_750);
  deepStrictEqual(s.sent.controls, [[Opcode.ping]]);
  s.socket.onData(frameOf(Opcode.ping, [7]));
  await s.advance(3_750);
  deepStrictEqual(
    [s.sent.controls.slice(1), s.connection.isClosed],
    [[[Opcode.pong, 7], [Opcode.ping]], false],
  );
  await s.advance(250);
  await failure;
  equal(s.runtime.timerCount, 0);
});

Deno.test("a ping that is due while the connection is busy is sent later", async () => {
  const s = open();
  const failure = rejects(s.write(), { message: /stopped responding/ });
  await turns();
  Object.defineProperty(s.wire, "isBusy", { value: true, configurable: true });
  await s.advance(3_000);
  Object.defineProperty(s.wire, "isBusy", { value: false });
  await s.advance(3_000);
  deepStrictEqual([s.sent.controls, s.connection.isClosed], [[[Opcode.ping]], false]);
  await s.advance(250);
  await failure;
});

Deno.test("a process that was frozen, or whose call timed out in silence, leaves its socket", async () => {
  const { now } = Date;
  let wallMs = 0;
  Date.now = () => wallMs;
  using _ = { [Symbol.dispose]: () => Date.now = now };
  const frozen = open();
  wallMs += IDLE_MS;
  await frozen.write();
  deepStrictEqual([frozen.paths(), frozen.sent.entries], [["connecting"], []]);
  for (const silentMs of [100, 300]) {
    const s = open();
    const failure = rejects(s.read({ timeoutMs: 300 }), { code: "timeout" });
    await turns();
    wallMs += silentMs;
    s.runtime.advance(300 + 250);
    await failure;
    equal(s.socket.isUsable(), silentMs === 100);
  }
});

Deno.test("close() closes the socket after its calls have ended", async () => {
  const s = open();
  const call = s.read();
  s.client.close();
  await turns();
  equal(s.connection.isClosed, false);
  s.reply(response(1));
  deepStrictEqual([await call, s.connection.isClosed], [1, true]);
});

Deno.test("a response over answerBytesMax is canceled at its first excess part", async () => {
  const s = open({ answerBytesMax: 10 });
  const call = s.read();
  await turns();
  s.reply([EntryKind.part, 1, 200, "x".repeat(11)]);
  await rejects(call, /larger than 10 bytes/);
  await turns();
  equal(s.sent.entries.at(-1)![0], EntryKind.cancel);
});

Deno.test("a response to a call that was not sent breaks the socket", async () => {
  for (const entry of [response(2), response(3), [EntryKind.call, 1] as const, result(1)]) {
    const s = open();
    const sent = s.write();
    await turns();
    const unsent = s.read();
    s.reply(entry);
    await rejects(sent, { code: "network_error", mayHaveCommitted: true });
    equal(await unsent, "http");
  }
});

Deno.test("after corrupt input, every call ends with a result or a WalraftError", async () => {
  const random = new SeededRandom(1);
  const valid = messageOf(
    [EntryKind.part, 1, 200, "{"],
    [EntryKind.response, 1, 200, "}"],
    [
      EntryKind.response,
      2,
      400,
      '{"error":{"code":"a"}}',
    ],
    result(3),
    result(4),
    [EntryKind.closing, 4],
  );
  for (let round = 0; round < sized(300, 50_000); round++) {
    const s = open();
    const calls = Promise.allSettled([s.write(), s.write(), s.db.query("a"), s.db.query("a"), s.write()]);
    await turns();
    const isFrame = random.chance(0.2);
    const frame = frameOf(Opcode.binary, isFrame ? valid : mutated(valid, random));
    s.socket.onData(isFrame ? mutated(frame, random) : frame);
    s.socket.onClosed(new Error("reset"));
    ok((await calls).every((call) => call.status === "fulfilled" || isWalraftError(call.reason)));
    equal(s.runtime.timerCount, 0);
  }
});
