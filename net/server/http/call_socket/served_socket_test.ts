import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import {
  EntryLog,
  MemoryConnection,
  messageOf,
  mutated,
  type PlainEntry,
} from "../../../../tests/support/memory_sockets.ts";
import { sized } from "../../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { until } from "../../../../tests/support/waits.ts";
import { CALL_LIMITS, EntryKind } from "../../../common/call_messages.ts";
import { closeFrame, frameOf, Opcode } from "../../../common/websocket_frames.ts";
import { DEFERRED, type HttpRequest, type HttpResponse } from "../http_message.ts";
import { HttpMetrics } from "../metrics.ts";
import { ServedSocket } from "./served_socket.ts";

const QUERY = "/v1/databases/main/query";
const NORMAL = [Opcode.close, 0x03, 0xe8];

/** Returns the status and text of each Close frame. */
const closesOf = ({ controls }: EntryLog): string[] =>
  controls.map(([, high, low, ...text]) => `${high! * 256 + low!} ${String.fromCharCode(...text)}`);

const call = (id: number, head = QUERY, body = "{}"): PlainEntry => [
  EntryKind.call,
  id,
  head.length,
  head + body,
];
const statement = (
  number: number,
  json = '{"sql":"SELECT ?"}',
): PlainEntry => [EntryKind.statement, 0, number, json];
const query = (
  id: number,
  number = 0,
  payload = `${QUERY} 50 [1]`,
): PlainEntry => [EntryKind.query, id, number, payload];
const calls = (from: number, count: number) => Array.from({ length: count }, (_, at) => call(from + at));
const responseOf = (...body: (Uint8Array | string)[]): HttpResponse => ({ status: 200, headers: [], body });

/** Each request waits for `respond`, unless `immediate` is set. */
function open(immediate?: HttpResponse) {
  const [clock, metrics, connection] = [new ManualClock(), new HttpMetrics(), new MemoryConnection()];
  const requests: HttpRequest[] = [];
  const resolvers: ((response: HttpResponse) => void)[] = [];
  const state = { isShed: false };
  const headers = new Map([
    ["host", "h"],
    ["authorization", "Bearer first"],
    ["accept", "text/event-stream"],
  ]);
  const socket = new ServedSocket(
    connection,
    { headers },
    {
      handle: (request) => (requests.push(request), immediate ?? new Promise((end) => resolvers.push(end))),
      isShed: () => state.isShed,
      idleMsMax: 1_000,
      clock,
      metrics,
    },
  );
  const sent = new EntryLog(false);
  connection.onWrite = (bytes) => sent.push(bytes);
  const ended = socket.run();
  const push = (frame: Uint8Array) => (connection.push(frame), setImmediate());
  return {
    ...{ clock, metrics, connection, requests, state, socket, sent, push },
    send: (...entries: PlainEntry[]) => push(frameOf(Opcode.binary, messageOf(...entries), 1)),
    respond: (at: number, response = responseOf("{}")) => (resolvers[at]!(response), setImmediate()),
    /** Blocks writes until the returned function is called. */
    stall(): () => void {
      const { promise, resolve } = Promise.withResolvers<void>();
      connection.onWrite = (bytes) => (sent.push(bytes), promise);
      return resolve;
    },
    async [Symbol.asyncDispose]() {
      connection.close();
      await ended;
      for (const resolve of resolvers) resolve(responseOf());
      await undefined;
      deepStrictEqual([metrics.memory.requests.bytes, metrics.responses.bytes], [0, 0]);
    },
  };
}

Deno.test("each call becomes a request with its own target, key and token", async () => {
  await using s = open();
  const procedure = "/v1/databases/shop/call/a/b";
  await s.send(call(1), call(2, `${QUERY} a key`), [EntryKind.token, 0, 0, "second"]);
  await s.send(call(3, `${procedure}?timeout_ms=5`, '"é"'), [EntryKind.token, 0], call(5));
  await s.send(call(6, "/v1/databases/team/query"), call(7, "/v1/databases/team/query?a=1"));
  const seen = s.requests.map(({ path, query, headers, body }) =>
    [path, query, headers.get("authorization"), headers.get("idempotency-key"), body.length].join()
  );
  deepStrictEqual(seen, [
    `${QUERY},,Bearer first,,2`,
    `${QUERY},,Bearer first,a key,2`,
    `${procedure},timeout_ms=5,Bearer second,,4`,
    `${QUERY},,Bearer,,2`,
    "/v1/databases/team/query,,Bearer,,2",
    "/v1/databases/team/query,a=1,Bearer,,2",
  ]);
  deepStrictEqual([...s.requests[0]!.headers.keys()], ["host", "authorization", "content-type"]);
});

Deno.test("a query stands for a call with its statement's body, and a token starts a new group", async () => {
  await using s = open();
  await s.send(
    statement(0),
    statement(1, '{"sql":"b"}'),
    query(1),
    query(2, 1),
    [EntryKind.token, 0],
    query(3),
  );
  await s.send(statement(0, '{"sql":"c"}'), query(4), call(5));
  deepStrictEqual(s.requests.slice(0, 4).map(({ body }) => new TextDecoder().decode(body as Uint8Array)), [
    '{"sql":"SELECT ?","params":[1],"timeout_ms":50}',
    '{"sql":"b","params":[1],"timeout_ms":50}',
    '{"sql":"SELECT ?","params":[1],"timeout_ms":50}',
    '{"sql":"c","params":[1],"timeout_ms":50}',
  ]);
  const groups = s.requests.map(({ repeated }) => repeated?.group);
  deepStrictEqual(groups.map((group) => groups.indexOf(group)), [0, 0, 2, 3, 4]);
  deepStrictEqual(groups.map((group) => group?.isAlone), [false, false, false, true, undefined]);
});

Deno.test("a short message cannot name a long statement without limit", async () => {
  await using s = open();
  const long = `{${" ".repeat(10_000)}}`;
  await s.send(statement(0, long), query(1, 0, `${QUERY} 7 ["${"x".repeat(7_000)}"]`));
  deepStrictEqual(s.sent.entries, [[EntryKind.declined, 1, 0, ""]]);
  await s.send(...Array.from({ length: 200 }, (_, at) => query(2 + at)));
  equal(s.requests.length, 103);
  ok(s.metrics.memory.requests.bytes > 103 * long.length);
  await s.send(query(300));
  await until(() => s.requests.length === 104, "a query in a later turn");
});

Deno.test("deferred responses go out in batches, before the remaining queries have run", async () => {
  await using s = open(DEFERRED);
  await s.send(statement(0), ...Array.from({ length: 40 }, (_, at) => query(1 + at)));
  equal(s.sent.messageCount, 0);
  for (const request of s.requests) request.repeated!.group.respond(request, responseOf("{}"));
  equal(s.sent.entries.length, 32);
  await setImmediate();
  equal(s.sent.entries.length, 40);
});

Deno.test("responses go out as they become ready, and one turn's responses share a message", async () => {
  await using s = open();
  await s.send(...calls(1, 3));
  s.clock.advance(10);
  void s.respond(2, { ...responseOf("{", new Uint8Array([0x31]), "}"), committedMs: s.clock.nowMs() - 4 });
  await s.respond(1, { ...responseOf("{}"), status: 403 });
  deepStrictEqual(s.sent.entries, [[EntryKind.response, 3, 200, "{1}"], [EntryKind.response, 2, 403, "{}"]]);
  deepStrictEqual([s.sent.messageCount, s.metrics.writeResponseMs], [1, 4]);
});

Deno.test("long responses take turns in parts, and a short one overtakes them", async () => {
  await using s = open();
  await s.send(...calls(1, 4));
  const resume = s.stall();
  const long = responseOf("[", new Uint8Array(200_000).fill(0x31), "]");
  for (const at of [0, 1, 2]) await s.respond(at, long);
  ok(s.metrics.responses.bytes > 500_000);
  await s.respond(3);
  await s.send([EntryKind.cancel, 3]);
  resume();
  await until(() => s.metrics.responses.bytes === 0, "the responses");
  deepStrictEqual(s.sent.entries.map(([, id]) => id), [1, 4, 1, 2, 1, 2, 1, 2, 2]);
  const parts = s.sent.entries.filter(([, id]) => id === 2);
  deepStrictEqual(parts.map(([kind]) => kind === EntryKind.part), [true, true, true, false]);
  ok(parts.map((part) => part[3]).join("") === `[${"1".repeat(200_000)}]`);
});

Deno.test("the node stops reading while the client does not read, and then continues", async () => {
  await using s = open(responseOf(new Uint8Array(16_000)));
  const resume = s.stall();
  for (let id = 1; id < 200; id += 20) await s.send(...calls(id, 20));
  equal(s.requests.length, 80);
  resume();
  await until(() => s.sent.entries.length === 200, "all responses");
});

Deno.test("a socket that is always ready lets other work run", async () => {
  await using s = open(responseOf("{}"));
  const body = "x".repeat(10_000);
  for (let id = 1; id <= 50; id++) void s.send(call(id, QUERY, body));
  for (let turn = 0; turn < 1_000; turn++) await undefined;
  equal(s.requests.length, 7);
  await using writer = open(responseOf(new Uint8Array(1_000_000)));
  void writer.send(call(1));
  for (let turn = 0; turn < 1_000; turn++) await undefined;
  equal(writer.sent.messageCount, 4);
});

Deno.test("calls beyond the socket's limit or the node's memory are declined", async () => {
  await using s = open();
  const { callsMax } = CALL_LIMITS;
  for (let id = 1; id <= callsMax; id += 1_024) await s.send(...calls(id, 1_024));
  await s.send(call(callsMax + 1));
  await s.respond(0);
  await s.send(...calls(20_000, 2));
  const declined = () => s.sent.entries.filter(([kind]) => kind === EntryKind.declined).map(([, id]) => id);
  deepStrictEqual([declined(), s.requests.length], [[callsMax + 1, 20_001], callsMax + 1]);
  await s.respond(1);
  const { requests: budget } = s.metrics.memory;
  ok(budget.bytes > 2_000_000);
  budget.bytes += budget.bytesMax / 2;
  await s.send(call(30_000));
  budget.bytes -= budget.bytesMax / 2;
  equal(declined().at(-1), 30_000);
});

Deno.test("an incomplete message counts toward the node's memory, and closes the socket if that is full", async () => {
  await using s = open();
  const { requests: budget } = s.metrics.memory;
  const frame = frameOf(Opcode.binary, new Uint8Array(100_000), 1);
  budget.bytes += budget.bytesMax;
  await s.push(frame.slice(0, 10_000));
  budget.bytes -= budget.bytesMax;
  await s.push(frame.slice(10_000, 20_000));
  deepStrictEqual([budget.bytes, s.sent.entries], [20_000, []]);
  budget.bytes += budget.bytesMax;
  await s.push(frame.slice(20_000, 30_000));
  budget.bytes -= budget.bytesMax;
  deepStrictEqual(s.sent.entries, [[EntryKind.closing, 0, 0, ""]]);
});

Deno.test("a cancellation aborts only its call, and a disconnect aborts all", async () => {
  await using s = open();
  await s.send(...calls(1, 2), [EntryKind.cancel, 1], [EntryKind.cancel, 9]);
  deepStrictEqual(s.requests.map(({ signal }) => signal.aborted), [true, false]);
  await s.respond(0);
  await s.push(frameOf(Opcode.ping, [7], 1));
  await s.push(
    new Uint8Array([...closeFrame("normal", 1), ...frameOf(Opcode.binary, messageOf(call(3)), 1)]),
  );
  deepStrictEqual([s.sent.entries, s.sent.controls], [[], [[Opcode.pong, 7], NORMAL]]);
  deepStrictEqual([s.requests.length, s.requests[1]!.signal.aborted, s.connection.isClosed], [2, true, true]);
});

Deno.test("a failed write ends the socket", async () => {
  await using s = open();
  await s.send(...calls(1, 2));
  s.connection.onWrite = () => Promise.reject(new Error("broken pipe"));
  await s.respond(0, responseOf(new Uint8Array(200_000)));
  deepStrictEqual([s.requests[1]!.signal.aborted, s.connection.isClosed], [true, true]);
});

Deno.test("a draining socket names its last call, finishes it and starts no other", async () => {
  await using s = open();
  s.state.isShed = true;
  await s.send(call(4));
  await s.send(call(5));
  deepStrictEqual([s.sent.entries, s.sent.controls], [[[EntryKind.closing, 4, 0, ""]], []]);
  await s.respond(0);
  deepStrictEqual([s.sent.entries.length, s.requests.length, s.sent.controls], [2, 1, [NORMAL]]);
  s.socket.expire(s.clock.nowMs() + 3_999);
  equal(s.connection.isClosed, false);
  s.socket.expire(s.clock.nowMs() + 4_000);
  equal(s.connection.isClosed, true);
});

Deno.test("only a socket without calls expires", async () => {
  await using s = open();
  await s.send(call(1));
  const kindsAfter = async (ms: number) => {
    s.clock.advance(ms);
    s.socket.expire(s.clock.nowMs());
    await setImmediate();
    return s.sent.entries.map(([kind]) => kind);
  };
  deepStrictEqual(await kindsAfter(5_000), []);
  await s.respond(0);
  deepStrictEqual(await kindsAfter(999), [EntryKind.response]);
  deepStrictEqual(await kindsAfter(1), [EntryKind.response, EntryKind.closing]);
});

Deno.test("an invalid message closes the socket, and nothing after it runs", async () => {
  const invalid: Record<string, Uint8Array> = {
    "another route": messageOf(call(2, "/v1/tokens")),
    "a stream": messageOf(call(2, "/v1/databases/main/stream")),
    "a repeated ID": messageOf(call(1)),
    "a head beyond the payload": messageOf([EntryKind.call, 2, QUERY.length + 1, QUERY], [32, 0]),
    "a key with a line break": messageOf(call(2, `${QUERY} a\nb`)),
    "a token that is not ASCII": messageOf([EntryKind.token, 0, 0, "é"]),
    "a token with a byte order mark": messageOf([EntryKind.token, 0, 0, "\ufeffa"]),
    "a long token": messageOf([EntryKind.token, 0, 0, "a".repeat(40_000)]),
    "an unknown statement": messageOf(query(2)),
    "a statement that was replaced": messageOf(statement(0), statement(1), statement(0), query(2, 1)),
    "a statement out of order": messageOf(statement(1)),
    "a statement that is not an object": messageOf(statement(0, "{} ")),
    "an empty statement": messageOf(statement(0, "")),
    "too many statements": messageOf(
      ...Array.from({ length: CALL_LIMITS.statementsMax + 1 }, (_, at) => statement(at)),
    ),
    "a query with a repeated ID": messageOf(statement(0), query(1)),
    "a query for another route": messageOf(statement(0), query(2, 0, "/v1/databases/main/execute 50 []")),
    "a query with a query string": messageOf(statement(0), query(2, 0, `${QUERY}?a=1 50 []`)),
    "a query without parameters": messageOf(statement(0), query(2, 0, `${QUERY} 50`)),
    "a query without a timeout": messageOf(statement(0), query(2, 0, `${QUERY}  []`)),
    "a timeout that is not a number": messageOf(statement(0), query(2, 0, `${QUERY} 5e1 []`)),
    "a long timeout": messageOf(statement(0), query(2, 0, `${QUERY} 12345678901 []`)),
    "a node's entry": messageOf([EntryKind.response, 2]),
    "a cut head": messageOf(call(2)).subarray(0, 8),
    "a cut payload": messageOf(call(2)).subarray(0, -1),
    "a long message": messageOf(call(2, QUERY, "x".repeat(CALL_LIMITS.messageBytesMax))),
  };
  for (const [name, message] of Object.entries(invalid)) {
    await using s = open();
    await s.send(call(1));
    await s.push(frameOf(Opcode.binary, message, 1));
    await s.send(call(9));
    equal(s.requests.length, 1, name);
    match(closesOf(s.sent).join("\n"), /^100[29] .+$/, name);
  }
});

Deno.test("an oversized message and an invalid Close frame get the statuses of RFC 6455", async () => {
  const closes = (...payload: number[]) => frameOf(Opcode.close, payload, 1);
  const frames = [
    [1009, frameOf(Opcode.binary, new Uint8Array(CALL_LIMITS.messageBytesMax + 1), 1)],
    [1002, closes(3)],
    ...[999, 1004, 1006, 1015, 2999, 5000].map((code) => [1002, closes(code >> 8, code)] as const),
    ...[1000, 1003, 1007, 1014, 3000, 4999].map((code) => [1000, closes(code >> 8, code)] as const),
    [1007, closes(3, 0xe8, 0xff)],
    [1000, closes()],
  ] as const;
  for (const [status, frame] of frames) {
    const s = open();
    await s.push(frame);
    deepStrictEqual(closesOf(s.sent).map((each) => parseInt(each)), [status]);
  }
});

Deno.test("statements count toward the node's memory, up to their limit", async () => {
  await using s = open();
  const half = `{${" ".repeat(CALL_LIMITS.statementsBytesMax / 2 - 2)}}`;
  for (const number of [0, 1, 0, 1]) await s.send(statement(number, half));
  deepStrictEqual([s.metrics.memory.requests.bytes, s.sent.controls], [CALL_LIMITS.statementsBytesMax, []]);
  await s.send(statement(2));
  deepStrictEqual(closesOf(s.sent), ["1002 the socket has too many statements"]);
});

Deno.test("corrupt messages reach only carried routes, and leak no memory", async () => {
  const random = new SeededRandom(1);
  const valid = messageOf(
    call(1),
    [EntryKind.token, 0, 0, "t"],
    call(2, `${QUERY} k`),
    [
      EntryKind.cancel,
      1,
    ],
    statement(0),
    query(3),
  );
  for (let round = 0; round < sized(400, 50_000); round++) {
    await using s = open(round % 2 === 0 ? responseOf("{}") : undefined);
    const isFrame = random.chance(0.2);
    const frame = frameOf(Opcode.binary, isFrame ? valid : mutated(valid, random), 1);
    await s.push(isFrame ? mutated(frame, random) : frame);
    ok(s.requests.every(({ path }) => /^\/v1\/databases\/[\w.-]+\/query$/.test(path)));
  }
});
