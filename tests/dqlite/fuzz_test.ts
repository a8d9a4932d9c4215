import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../core/base/limits.ts";
import { decodeResponse, tupleOf, writeRequest } from "./client_codec.ts";
import { type Request, RequestType } from "../../net/protocols/dqlite/codec/request.ts";
import { ResponseType } from "../../net/protocols/dqlite/codec/response.ts";
import { TupleWriter } from "../../net/protocols/dqlite/tuple/tuple_writer.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import type { WireClient } from "./wire_client.ts";
import { WireNode } from "./wire_node.ts";
import { until } from "../support/waits.ts";

const CONNECTIONS = 60;
const FRAMES_EACH = 12;

const TEMPLATES: readonly Request[] = [
  { kind: "leader" },
  { kind: "open", name: "test.db", flags: 0, vfs: "volatile" },
  { kind: "prepare", schema: 1, databaseId: 0, sql: "SELECT ?; SELECT 2" },
  { kind: "exec", schema: 0, databaseId: 0, statementId: 0, parameters: tupleOf([1, "x", null]) },
  { kind: "query", schema: 1, databaseId: 0, statementId: 0, parameters: tupleOf([1.5]) },
  { kind: "exec_sql", schema: 0, databaseId: 0, sql: "INSERT INTO t VALUES (?)", parameters: tupleOf(["x"]) },
  { kind: "query_sql", schema: 0, databaseId: 0, sql: "SELECT * FROM t; --", parameters: tupleOf([]) },
  {
    kind: "exec_sql",
    schema: 0,
    databaseId: 0,
    sql: "BEGIN; INSERT INTO t VALUES (0)",
    parameters: tupleOf([]),
  },
  { kind: "finalize", databaseId: 0, statementId: 0 },
  { kind: "interrupt", databaseId: 0 },
  { kind: "add", nodeId: 9, address: "a:1" },
  { kind: "assign", nodeId: 1, role: 2 },
  { kind: "remove", nodeId: 9 },
  { kind: "cluster", format: 1 },
  { kind: "dump", name: "test.db" },
  { kind: "describe" },
  { kind: "weight", weight: 3 },
];

/** Returns a valid request with a few corrupted bytes, or a frame header followed by random bytes. */
function corruptFrame(random: SeededRandom): Uint8Array {
  const pick = (count: number): number => Math.floor(random.next() * count);
  if (random.next() < 0.3) {
    const words = 1 + pick(6);
    const frame = new Uint8Array(8 + words * 8);
    for (let at = 0; at < frame.length; at++) frame[at] = random.next() < 0.5 ? 0 : pick(256);
    new DataView(frame.buffer).setUint32(0, words, true);
    const types = TEMPLATES.map(({ kind }) => RequestType[kind]);
    frame[4] = types[pick(types.length + 2)] ?? pick(256);
    frame[5] = pick(3);
    return frame;
  }
  const writer = new TupleWriter();
  writeRequest(writer, TEMPLATES[pick(TEMPLATES.length)] as Request);
  const frame = writer.take();
  // Keep the length intact, because a wrong length only makes the server wait for more bytes.
  for (let changes = pick(4); changes > 0; changes--) frame[4 + pick(frame.length - 4)] = pick(256);
  return frame;
}

async function sendInChunks(client: WireClient, bytes: Uint8Array, random: SeededRandom): Promise<void> {
  for (let sent = 0; sent < bytes.length;) {
    const end = Math.min(bytes.length, sent + 1 + Math.floor(random.next() * 64));
    await client.sendBytes(bytes.subarray(sent, end));
    sent = end;
  }
}

Deno.test("the server responds to a corrupt frame or closes the connection, and keeps serving other clients", async () => {
  const random = new SeededRandom(7);
  await using wire = await WireNode.start();
  const intact = await wire.open();
  await intact.run("CREATE TABLE t (a)");
  let responses = 0;
  const kinds = new Set<number>();
  for (let connection = 0; connection < CONNECTIONS; connection++) {
    const client = await wire.open();
    for (let frame = 0; frame < FRAMES_EACH; frame++) {
      try {
        await sendInChunks(client, corruptFrame(random), random);
        const response = await client.frame();
        if (response === undefined) break;
        kinds.add(response.type);
      } catch {
        break;
      }
      responses++;
    }
    client.close();
  }
  ok(responses > CONNECTIONS * 2, `only ${responses} answers`);
  const { failure, result, rows } = ResponseType;
  for (const type of [failure, result, rows]) ok(kinds.has(type), `no response of type ${type}`);
  deepStrictEqual(await intact.values("SELECT 1"), [[1]]);
  deepStrictEqual(wire.failures, []);
});

Deno.test("random bytes close the connection", async () => {
  const random = new SeededRandom(8);
  await using wire = await WireNode.start();
  for (let connection = 0; connection < 20; connection++) {
    const client = await wire.connect();
    const junk = Uint8Array.from({ length: 64 }, () => Math.floor(random.next() * 256));
    // Make the frame length exceed the limit.
    junk[3] = 0xff;
    await client.sendBytes(junk).catch(() => {});
    const response = await client.frame();
    ok(response === undefined || response.type === 0);
    if (response !== undefined) strictEqual(await client.frame(), undefined);
  }
  deepStrictEqual(wire.failures, []);
});

Deno.test("an oversized, empty or unfinished frame affects only its own connection", async () => {
  const clock = new ManualClock();
  await using wire = await WireNode.start({ clock });
  const head = (words: number): Uint8Array => {
    const bytes = new Uint8Array(8);
    new DataView(bytes.buffer).setUint32(0, words, true);
    return bytes;
  };
  for (const words of [0, LIMITS.dqliteFrameBytesMax / 8 + 1, 0xffff_ffff]) {
    const client = await wire.connect();
    await client.sendBytes(head(words));
    strictEqual((await client.receive()).kind, "failure");
    strictEqual(await client.frame(), undefined);
    client.close();
  }
  const slow = await wire.connect();
  await slow.expect("metadata", { kind: "describe" });
  await slow.sendBytes(head(1_000));
  const unresponsive = await Deno.connect({ hostname: "127.0.0.1", port: wire.server.port });
  const idle = await wire.connect();
  await idle.expect("metadata", { kind: "describe" });
  await until(() => wire.server.connectionCount === 3 && receivedBytes(wire) === 8, "the partial frame");
  clock.advance(LIMITS.requestBodyMsMax + 500);
  strictEqual(await slow.frame(), undefined, "a partial frame times out");
  strictEqual(await unresponsive.read(new Uint8Array(1)), null, "a missing handshake times out");
  unresponsive.close();
  await until(() => receivedBytes(wire) === 0, "the buffer to be freed");
  clock.advance(24 * 3_600_000);
  await idle.expect("metadata", { kind: "describe" });
  const oneTooMany = new WireNode(wire.node, { clock, limits: { connectionCountMax: 0 } });
  const rejected = await oneTooMany.connect();
  await rejected.expect("failure", { kind: "describe" });
  strictEqual(await rejected.frame(), undefined);
  rejected.close();
  await oneTooMany.server.stop(0);
});

Deno.test("an invalid frame during a query stops the query and closes only that connection", async () => {
  await using wire = await WireNode.start();
  const client = await wire.open();
  const endless = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n";
  const parameters = tupleOf([]);
  await client.send({ kind: "query_sql", schema: 0, databaseId: 0, sql: endless, parameters });
  // A frame with an empty body is a framing error.
  await client.sendBytes(new Uint8Array(8));
  const kinds: string[] = [];
  for (let frame = await client.frame(); frame !== undefined; frame = await client.frame()) {
    kinds.push(decodeResponse(frame, { version: "one", clusterFormat: 1 }).kind);
  }
  deepStrictEqual(kinds, ["failure", "failure"]);
  const other = await wire.open();
  deepStrictEqual(await other.values("SELECT 1"), [[1]]);
  other.close();
});

Deno.test("the server survives arbitrary bytes after pipelined requests", async () => {
  const random = new SeededRandom(9);
  const pick = (count: number): number => Math.floor(random.next() * count);
  await using wire = await WireNode.start();
  const intact = await wire.open();
  await intact.run("CREATE TABLE t (a)");
  const ends: readonly (() => Uint8Array)[] = [
    () => new Uint8Array(0),
    // Headers for an empty body, an oversized body and a body that never arrives.
    () => new Uint8Array(8),
    () => new Uint8Array(8).fill(0xff),
    () => Uint8Array.of(9, 0, 0, 0, RequestType.query, 0, 0, 0),
    () => corruptFrame(random),
  ];
  for (let round = 0; round < 40; round++) {
    const client = await wire.open();
    const writer = new TupleWriter();
    const requests = 1 + pick(6);
    for (let request = 0; request < requests; request++) {
      writeRequest(writer, TEMPLATES[pick(TEMPLATES.length)] as Request);
    }
    writer.bytes((ends[pick(ends.length)] as typeof ends[0])());
    await client.sendBytes(writer.take()).catch(() => {});
    // Read a random number of responses before disconnecting.
    for (let responses = pick(requests + 1); responses > 0; responses--) {
      if (await client.frame() === undefined) break;
    }
    client.close();
  }
  await until(() => wire.server.connectionCount === 1, "the connection");
  deepStrictEqual(await intact.values("SELECT 1"), [[1]]);
  deepStrictEqual([wire.failures, wire.server.memory.responses.bytes, receivedBytes(wire)], [[], 0, 0]);
});

/** Returns the total size of the received frames that have not been served yet. */
function receivedBytes({ server: { memory } }: WireNode): number {
  return memory.unauthenticated.bytes + memory.requests.bytes;
}
