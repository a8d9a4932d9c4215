/** The golden file has the client's message on its first line, and the node's messages on the others, in hex. */
import { deepStrictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { CallWriter } from "../../net/client/calls/socket/call_writer.ts";
import { CALL_LIMITS, CALLS_PATH, CALLS_PROTOCOL, EntryKind } from "../../net/common/call_messages.ts";
import { frameOf, FrameReader, Opcode } from "../../net/common/websocket_frames.ts";
import { ServedSocket } from "../../net/server/http/call_socket/served_socket.ts";
import { HttpMetrics } from "../../net/server/http/metrics.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { EntryLog, MemoryConnection } from "../support/memory_sockets.ts";

const [CALLS, ...RESPONSES] = Deno.readTextFileSync(new URL("v13/call_socket.hex", import.meta.url))
  .trim().split("\n") as [string, ...string[]];

function payloadsOf(frame: Uint8Array, isMasked: boolean): string[] {
  const payloads: string[] = [];
  const onMessage = (opcode: number, payload: Uint8Array) =>
    opcode === Opcode.binary && payloads.push(payload.toHex());
  new FrameReader({ isMasked, messageBytesMax: Infinity, onMessage }).push(frame);
  return payloads;
}

Deno.test("the call socket's name and limits match version 1", () => {
  deepStrictEqual(
    [CALLS_PATH, CALLS_PROTOCOL, CALL_LIMITS],
    ["/v1/calls", "walraft-calls1", {
      messageBytesMax: 131_072,
      // Either end may have a lower limit, because a declined call uses HTTP.
      callsMax: 16_384,
      statementsMax: 256,
      statementsBytesMax: 131_072,
    }],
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
  const socket = new ServedSocket(connection, { headers: new Map([["authorization", "Bearer first"]]) }, {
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
  });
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
