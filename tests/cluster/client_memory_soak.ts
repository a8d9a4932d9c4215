import { Buffer } from "node:buffer";
import { match, ok } from "node:assert/strict";
import { LIMITS } from "../../core/base/limits.ts";
import { PERMISSIONS } from "../../net/cli/self_command.ts";
import { tupleOf } from "../dqlite/client_codec.ts";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { GrpcClient } from "../grpsqlite/grpc_client.ts";
import { packet, PacketClient } from "../mysql/packet_client.ts";
import { freePorts } from "../support/free_ports.ts";
import { rotating } from "../support/rotation.ts";
import { eventually, type NodeProcess, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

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

// Peak memory varies too much between runs to show whether the node collects, so this test reads V8's own log.
Deno.test("a node collects garbage while large requests are in flight", async () => {
  const [port, data] = [freePorts(2), await Deno.makeTempDir()];
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(data, { recursive: true }) };
  const addresses = [`--http=127.0.0.1:${port}`, `--raft=127.0.0.1:${port + 1}`];
  await using node = new Deno.Command(Deno.execPath(), {
    args: [
      "run",
      ...PERMISSIONS,
      "--v8-flags=--trace-gc",
      PRESENT_PROGRAM,
      "serve",
      `--data=${data}`,
      ...addresses,
    ],
    stdout: "piped",
    stderr: "null",
  }).spawn();
  const log = new Response(node.stdout).text();
  const isReady = () =>
    fetch(`http://127.0.0.1:${port}/readyz`).then(
      (response) => response.text().then(() => response.ok),
      () => false,
    );
  await eventually("the node is ready", isReady);
  // These queries wait for an index, so their values stay in memory whenever V8 collects on its own.
  const body = JSON.stringify({
    sql: "SELECT ?",
    params: [LARGE],
    level: "index",
    index: 1e9,
    timeout_ms: 600_000,
  });
  const headers = `host: localhost\r\ncontent-type: application/json\r\ncontent-length: ${body.length}`;
  const request = new TextEncoder().encode(
    `POST /v1/databases/main/query HTTP/1.1\r\n${headers}\r\n\r\n${body}`,
  );
  using sockets = new DisposableStack();
  for (let count = 0; count < 12; count++) {
    await sendAll(sockets.use(await Deno.connect({ hostname: "127.0.0.1", port })), request);
  }
  ok(await isReady());
  sockets.dispose();
  node.kill();
  // V8 gives this reason for a collection that the program requested.
  match(await log, /low memory notification/);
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
