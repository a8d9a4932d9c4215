import { Buffer } from "node:buffer";
import { ok } from "node:assert/strict";
import { peakResidentBytes } from "../../bench/support/process_memory.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { tupleOf } from "../../net/common/dqlite/parameters.ts";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { GrpcClient } from "../grpsqlite/grpc_client.ts";
import { packet, PacketClient } from "../mysql/packet_client.ts";
import { freePorts } from "../support/free_ports.ts";
import { rotating } from "../support/rotation.ts";
import { type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const MIB = 1024 * 1024;
const CLIENTS = 40;
/** Produces a 50 MiB response that the client never reads. The responses for all clients add up to 2 GB. */
const LONG_RESPONSE = `SELECT hex(zeroblob(${25 * MIB}))`;
/** A value just below the request body limit. The values from all clients add up to 640 MB. */
const LARGE = "x".repeat(LIMITS.requestBodyBytesMax - 1_000);
/**
 * The node's memory limit. It allows for the `ClientMemory` budgets, plus two or three short-lived copies of
 * some buffered data.
 */
const MEMORY_MIB_MAX = 1_500;
/** Memory use is considered stable once it has not grown for this long. */
const REST_MS = 5_000;

interface Visitor {
  close(): void;
}

type Visit = (node: NodeProcess) => Visitor | Promise<Visitor>;

Deno.test("bursts of slow queries with a 9 MB parameter keep the main process below 1,000 MiB", async () => {
  await using cluster = await ProcessCluster.start(1);
  const node = cluster.nodes[0]!;
  await node.execute("CREATE TABLE t (a)");
  const sql =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*), length(?) FROM n";
  const query = { sql, params: ["x".repeat(9e6)], timeout_ms: 1_000 };
  for (let burst = 0; burst < 3; burst++) {
    // Some clients are rejected while they are still sending.
    await Promise.allSettled(
      Array.from({ length: CLIENTS }, () => node.request("POST", "/v1/databases/main/query", query)),
    );
  }
  const peak = peakResidentBytes(node.processId) / MIB;
  ok(peak < 1_000, `${peak} MiB`);
  await node.execute("INSERT INTO t VALUES (1)");
});

Deno.test("large requests and unread responses stay within the memory budgets on every protocol", async (test) => {
  const http = freePorts(4);
  const ports = { mysql: http, line: http + 1, dqlite: http + 2, pages: http + 3 };
  const listen = Object.entries(ports).map(([protocol, port]) => `${protocol}=127.0.0.1:${port}`);
  const encoder = new TextEncoder();

  const check = (name: string, visit: Visit) =>
    test.step(name, async () => {
      await using cluster = await ProcessCluster.start(1, ["--listen", ...listen]);
      const node = cluster.nodes[0]!;
      await node.execute("CREATE TABLE t (a)");
      // Some clients are rejected while they are still sending.
      const visits = Array.from({ length: CLIENTS }, async () => await visit(node));
      const visitors = await Promise.allSettled(visits);
      const peak = await finalMemory(node);
      for (const visitor of visitors) if (visitor.status === "fulfilled") visitor.value.close();
      ok(peak < MEMORY_MIB_MAX, `${name}: ${peak} MiB`);
      await node.execute("INSERT INTO t VALUES (1)");
    });

  const cases = new Map<string, Visit>();
  const post = (path: string, body: object) => async (node: NodeProcess): Promise<Visitor> => {
    const bytes = encoder.encode(JSON.stringify(body));
    const socket = await Deno.connect({ hostname: "127.0.0.1", port: node.httpPort });
    const headers = `host: localhost\r\ncontent-type: application/json\r\ncontent-length: ${bytes.length}`;
    await sendAll(socket, encoder.encode(`POST /v1/databases/main/${path} HTTP/1.1\r\n${headers}\r\n\r\n`));
    await sendAll(socket, bytes);
    return socket;
  };
  const stmt = { sql: "SELECT length(?)", args: [{ type: "text", value: LARGE }] };
  const pipeline = (stmt: object) => ({ requests: [{ type: "execute", stmt }] });
  cases.set("http: responses", post("query", { sql: LONG_RESPONSE }));
  cases.set("http: requests", post("query", { sql: stmt.sql, params: [LARGE] }));
  cases.set("libsql: responses", post("v3/pipeline", pipeline({ sql: LONG_RESPONSE })));
  cases.set("libsql: requests", post("v3/pipeline", pipeline(stmt)));
  cases.set("libsql: requests over a WebSocket", async (node) => {
    const socket = new WebSocket(`${node.url.replace("http", "ws")}/v1/databases/main/`, "hrana3");
    await new Promise((done) => (socket.onopen = done));
    socket.send('{"type":"hello"}');
    const ask = (id: number, request: object): void =>
      socket.send(JSON.stringify({ type: "request", request_id: id, request }));
    ask(0, { type: "open_stream", stream_id: 1 });
    for (let id = 1; id < 4; id++) ask(id, { type: "execute", stream_id: 1, stmt });
    return socket;
  });
  cases.set("line: responses", async () => {
    const socket = await Deno.connect({ hostname: "127.0.0.1", port: ports.line });
    await sendAll(socket, encoder.encode(`Query: ${LONG_RESPONSE};\r\n\r\n`));
    return socket;
  });
  cases.set("dqlite: responses", async () => {
    const client = await WireClient.connect(ports.dqlite);
    await client.ask({ kind: "open", name: "main", flags: 0, vfs: "" });
    const query = { kind: "query_sql", schema: 0, databaseId: 0, sql: LONG_RESPONSE } as const;
    await client.send({ ...query, parameters: tupleOf([]) });
    return client;
  });
  cases.set("mysql: responses", async () => {
    const client = await PacketClient.connect(ports.mysql);
    await client.logIn("anyone");
    await client.send(commandOf(Command.query, encoder.encode(LONG_RESPONSE)));
    return client;
  });
  cases.set("mysql: values sent ahead of their statement", async () => {
    const client = await PacketClient.connect(ports.mysql);
    await client.logIn("anyone");
    await client.prepare("SELECT length(?)");
    // The chunk's header selects the first parameter of statement 1.
    const chunk = new Uint8Array(10 * MIB);
    chunk[0] = 1;
    for (let count = 0; count < 5; count++) await client.send(commandOf(Command.sendLongData, chunk));
    return client;
  });
  cases.set("pages: requests", () => {
    const client = new GrpcClient(ports.pages);
    client.call("/grpsqlite.v2.Grpsqlite/Open", new Uint8Array(LIMITS.requestBodyBytesMax)).catch(() => {});
    return client;
  });

  for (const [name, visit] of rotating("client memory", [...cases], Math.ceil(cases.size / 8))) {
    await check(name, visit);
  }
});

/** Waits until the peak memory of the node's main process stops growing, and returns it in MiB. */
async function finalMemory({ processId }: NodeProcess): Promise<number> {
  for (let last = 0;;) {
    await new Promise((resolve) => setTimeout(resolve, REST_MS));
    const peak = Number(/VmHWM:\s+(\d+)/.exec(Deno.readTextFileSync(`/proc/${processId}/status`))![1]) / 1024;
    if (peak - last < 1) return peak;
    last = peak;
  }
}

function commandOf(command: number, body: Uint8Array): Uint8Array {
  return packet(Buffer.concat([Uint8Array.of(command), body]), 0);
}

async function sendAll(socket: Deno.Conn, bytes: Uint8Array): Promise<void> {
  for (let sent = 0; sent < bytes.length;) sent += await socket.write(bytes.subarray(sent));
}
