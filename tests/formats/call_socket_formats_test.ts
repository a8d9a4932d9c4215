/** The golden file has the client's message on its first line, and the node's messages on the others, in hex. */
import { deepStrictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { replacing } from "../../core/base/replacing.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { CallWriter } from "../../net/client/calls/socket/call_writer.ts";
import { Client } from "../../net/client/client.ts";
import {
  CALL_LIMITS,
  CALLS_PATH,
  CALLS_PROTOCOLS,
  EntryKind,
  WITNESS_HEADER,
} from "../../net/common/call_messages.ts";
import { frameOf, FrameReader, Opcode } from "../../net/common/websocket_frames.ts";
import { createApp } from "../../net/server/http/app.ts";
import { ServedSocket } from "../../net/server/http/call_socket/served_socket.ts";
import { HttpMetrics } from "../../net/server/http/metrics.ts";
import { manualRuntime } from "../support/client_cluster.ts";
import { FakeNodeService } from "../support/fake_node_service.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { EntryLog, MemoryConnection, socketPair } from "../support/memory_sockets.ts";
import { openAccess } from "../support/open_access.ts";

const [CALLS, ...RESPONSES] = goldenLines("v13/call_socket.hex");

function goldenLines(path: string): [string, ...string[]] {
  return Deno.readTextFileSync(new URL(path, import.meta.url)).trim().split("\n") as [string, ...string[]];
}

function payloadsOf(frame: Uint8Array, isMasked: boolean): string[] {
  const payloads: string[] = [];
  const onMessage = (opcode: number, payload: Uint8Array) =>
    opcode === Opcode.binary && payloads.push(payload.toHex());
  new FrameReader({ isMasked, messageBytesMax: Infinity, onMessage }).push(frame);
  return payloads;
}

/** Returns the list that receives the messages of both ends, in order. */
function recordMessages(connection: MemoryConnection): string[] {
  const messages: string[] = [];
  const [toNode, toClient] = [connection.push.bind(connection), connection.onWrite];
  connection.push = (frame) => (messages.push(...payloadsOf(frame.slice(), true)), toNode(frame));
  connection.onWrite = (frame) => (messages.push(...payloadsOf(frame, false)), toClient(frame));
  return messages;
}

Deno.test("the call socket's names and limits match versions 1 and 2", () => {
  deepStrictEqual(
    [CALLS_PATH, CALLS_PROTOCOLS, CALL_LIMITS],
    [
      "/v1/calls",
      { 1: "walraft-calls1", 2: "walraft-calls2" },
      {
        messageBytesMax: 131_072,
        // Either end may have a lower limit, because a declined call uses HTTP.
        callsMax: 16_384,
        statementsMax: 256,
        statementsBytesMax: 131_072,
      },
    ],
  );
});

Deno.test("the client writes the golden calls", () => {
  const writer = new CallWriter("first");
  writer.addCall({ id: 1, head: "/v1/databases/a/query", body: '{"sql":"SELECT \'é\'"}', token: "first" });
  writer.addCall({ id: 258, head: "/v1/databases/a/call/m/p?timeout_ms=5 key", body: "7", token: "second" });
  writer.addCancel(258);
  const query = { sql: "SELECT ?", level: "stale", maxAgeMs: 9 };
  writer.addCall({ id: 259, head: "/v1/databases/a/query", body: " 50 [1]", query, token: "second" });
  deepStrictEqual(payloadsOf(writer.take(), true), [CALLS]);
});

Deno.test("the node reads the golden calls, and writes the golden responses", async () => {
  const connection = new MemoryConnection();
  const written: string[] = [];
  connection.onWrite = (frame) => void written.push(...payloadsOf(frame, false));
  const seen: unknown[] = [];
  const socket = new ServedSocket(
    connection,
    { headers: new Map([["authorization", "Bearer first"]]) },
    {
      handle({ path, query, headers, body, repeated }) {
        seen.push([path, query, headers.get("authorization"), headers.get("idempotency-key"), body.length]);
        const facts = { index: 7, ageMs: 0.5, timeMs: 2 };
        if (repeated !== undefined) return { status: 200, headers: [], body: ['"rows":[]'], facts };
        return query === "" ? { status: 200, headers: [], body: ['{"rows":[]}'] } : new Promise(() => {});
      },
      isShed: () => true,
      idleMsMax: Infinity,
      clock: new ManualClock(),
      metrics: new HttpMetrics(),
    },
  );
  connection.push(frameOf(Opcode.binary, Uint8Array.fromHex(CALLS), 1));
  await Promise.all([socket.run(), setImmediate().then(() => connection.close())]);
  deepStrictEqual(seen, [
    ["/v1/databases/a/query", "", "Bearer first", undefined, 21],
    ["/v1/databases/a/call/m/p", "timeout_ms=5", "Bearer second", "key", 1],
    ["/v1/databases/a/query", "", "Bearer second", undefined, 94],
  ]);
  deepStrictEqual(written, RESPONSES.slice(0, 1));
});

Deno.test("the golden responses have every kind of entry", () => {
  const log = new EntryLog(false);
  for (const hex of RESPONSES) log.push(frameOf(Opcode.binary, Uint8Array.fromHex(hex)));
  deepStrictEqual(log.entries, [
    [EntryKind.response, 1, 200, '{"rows":[]}'],
    [EntryKind.result, 259, 200, '@\x1c\0\0\0\0\0\0?\ufffd\0\0\0\0\0\0@\0\0\0\0\0\0\0"rows":[]'],
    [EntryKind.closing, 259, 0, ""],
    [EntryKind.part, 2, 200, "{"],
    [EntryKind.declined, 3, 0, ""],
  ]);
});

Deno.test("the entries of witness reads match version 1", async () => {
  const [calls, ...responses] = goldenLines("v18/call_socket_witness.hex");
  deepStrictEqual(WITNESS_HEADER, { name: "walraft-witness", value: "1" });
  const writer = new CallWriter(undefined);
  const query = { sql: "SELECT 1", level: undefined, maxAgeMs: undefined };
  const call = { head: "/v1/databases/a/query", body: " 50 []", query, token: undefined };
  writer.addCall({ id: 1, head: "", body: "", question: "term", token: undefined });
  writer.addCall({ id: 2, head: "", body: "", question: "witnesses", token: undefined });
  writer.addCall({ id: 3, ...call, claim: "2 70" });
  writer.addCall({ id: 4, ...call, claim: "9 70" });
  deepStrictEqual(payloadsOf(writer.take(), true), [calls]);

  const node = replacing<NodeService>(new FakeNodeService(), {
    testify: () => ({ nodeId: 1, term: 70 }),
    confirmReads: () => Promise.resolve({ startMs: 0, index: 12 }),
    listWitnesses: () => [{ nodeId: 2, term: 70 }, { nodeId: 3, term: 70 }],
    confirmByWitness: ({ nodeId, term }) =>
      nodeId === 2 && term === 70 ? { startMs: 0, index: 12 } : undefined,
  });
  const clock = new ManualClock();
  const handle = createApp({ clock, version: "test", access: openAccess(node, clock) });
  const runtime = manualRuntime(clock, fetch);
  const { connection, ended } = socketPair(runtime, { handle }, undefined, false, 1);
  const [written, golden] = [new EntryLog(false), new EntryLog(false)];
  for (const hex of responses) golden.push(frameOf(Opcode.binary, Uint8Array.fromHex(hex)));
  connection.onWrite = (frame) => written.push(frame);
  connection.push(frameOf(Opcode.binary, Uint8Array.fromHex(calls), 1));
  await Promise.all([ended, setImmediate().then(() => connection.close())]);
  deepStrictEqual(written.entries.toSorted(([, one], [, other]) => one - other), golden.entries);
});

Deno.test("a result matches version 2", async () => {
  const node = new FakeNodeService();
  const fields = { columns: ["a", "b", "c"], types: ["TEXT", null, null], rows: [["é", -300, 0.5]] };
  node.queryFields = JSON.stringify(fields).slice(1, -1);
  const clock = new ManualClock();
  const runtime = manualRuntime(clock, fetch);
  const handle = createApp({ clock, version: "test", access: openAccess(node, clock) });
  const { connection, client: socket } = socketPair(runtime, { handle });
  const messages = recordMessages(connection);
  const callSockets = { socketFor: () => socket, close: () => socket.retire() };
  const client = new Client(
    "http://127.0.0.1",
    { socket: true, discover: false },
    { ...runtime, callSockets },
  );
  const { columns, types, rows } = await client.database("a").query("SELECT 1", [], { rows: "arrays" });
  client.close();
  deepStrictEqual({ columns, types, rows }, fields);
  deepStrictEqual(messages, goldenLines("v19/call_socket_result.hex"));
});
