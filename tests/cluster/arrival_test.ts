/** Sends overlapping inserts in random pieces to every port of a real node. Native SQLite reads what was stored. */
import { equal, match, ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { encode } from "@msgpack/msgpack";
import { CALLS_PATH, CALLS_PROTOCOLS, EntryKind } from "../../net/common/call_messages.ts";
import { tupleOf, writeRequest } from "../dqlite/client_codec.ts";
import { TupleWriter } from "../../net/protocols/dqlite/tuple/tuple_writer.ts";
import { writeAll } from "../../net/common/tcp/byte_stream.ts";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { packet, PacketClient } from "../mysql/packet_client.ts";
import { freePorts } from "../support/free_ports.ts";
import { messageOf } from "../support/memory_sockets.ts";
import { checkArrival, type Conversation, randomCuts } from "../support/random_arrival.ts";
import { rotatingSeeds } from "../support/rotation.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { untilServing } from "./serving_node.ts";

const INSERT = "INSERT INTO t VALUES (?, ?)";
const EXECUTE = "/v1/databases/main/execute";

type Start = (socket: Deno.TcpConn, random: SeededRandom) => Promise<Conversation> | Conversation;

/** Reads the node's side of a connection. */
class Input {
  readonly #socket: Deno.TcpConn;
  #bytes = Buffer.alloc(0);

  constructor(socket: Deno.TcpConn) {
    this.#socket = socket;
  }

  async take(count: number): Promise<Buffer> {
    while (this.#bytes.length < count) {
      const chunk = new Uint8Array(4_096);
      const length = await this.#socket.read(chunk);
      ok(length !== null, `the node closed the connection after ${this.#bytes}`);
      this.#bytes = Buffer.concat([this.#bytes, chunk.subarray(0, length)]);
    }
    const taken = this.#bytes.subarray(0, count);
    this.#bytes = this.#bytes.subarray(count);
    return taken;
  }

  /** Returns a response of HTTP or the line protocol. */
  async response(): Promise<string> {
    let head = "";
    while (!/\r?\n\r?\n$/.test(head)) head += await this.take(1);
    return head + await this.take(Number(/content-length: (\d+)/i.exec(head)?.[1] ?? 0));
  }

  /** Returns the payload of a WebSocket frame. */
  async frame(): Promise<Buffer> {
    const length = (await this.take(2))[1]!;
    return await this.take(length === 126 ? (await this.take(2)).readUInt16BE() : length);
  }
}

function pieces(random: SeededRandom, bytes: Uint8Array): Uint8Array[] {
  const cuts = randomCuts(random, bytes.length);
  return cuts.map((cut, at) => bytes.subarray(cuts[at - 1] ?? 0, cut));
}

const joined = (...parts: (string | Uint8Array)[]): Buffer =>
  Buffer.concat(parts.map((part) => Buffer.from(part)));

const http = (framings: readonly ("length" | "chunked")[]): Start => (socket, random) => {
  const input = new Input(socket);
  return {
    socket,
    request(id, text) {
      const value = { sql: INSERT, params: [id, text] };
      const [type, body] = random.chance(0.5)
        ? ["json", joined(JSON.stringify(value))]
        : ["msgpack", encode(value)];
      // Some clients send an empty line after a body.
      const head = (random.chance(0.3) ? "\r\n" : "") +
        `POST ${EXECUTE} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/${type}\r\n`;
      if (random.pick(framings) === "length") {
        return joined(head, `content-length: ${body.length}\r\n\r\n`, body);
      }
      const chunks = pieces(random, body).map((part) =>
        joined(`${part.length.toString(16)}\r\n`, part, "\r\n")
      );
      return joined(head, "transfer-encoding: chunked\r\n\r\n", ...chunks, "0\r\n\r\n");
    },
    async responses() {
      match(await input.response(), /^HTTP\/1.1 200 /);
      return 1;
    },
  };
};

/** Encodes a client's WebSocket message as masked fragments (RFC 6455, 5.2). */
function fragments(random: SeededRandom, opcode: number, message: Uint8Array): Buffer {
  const parts = random.chance(0.5) ? [message] : pieces(random, message);
  return joined(...parts.map((part, at) => {
    const head = Buffer.alloc(part.length < 126 ? 2 : part.length < 0x1_0000 ? 4 : 10);
    head[0] = (at === parts.length - 1 ? 0x80 : 0) | (at === 0 ? opcode : 0);
    head[1] = 0x80 | (head.length === 2 ? part.length : head.length === 4 ? 126 : 127);
    if (head.length > 2) head.writeUIntBE(part.length, head.length === 4 ? 2 : 6, head.length === 4 ? 2 : 4);
    const mask = random.bytes(4);
    return joined(head, mask, part.map((byte, i) => byte ^ mask[i % 4]!));
  }));
}

async function upgrade(socket: Deno.TcpConn, path: string, protocol: string): Promise<Input> {
  const input = new Input(socket);
  const lines = [
    `GET ${path} HTTP/1.1`,
    "host: 127.0.0.1",
    "connection: Upgrade",
    "upgrade: websocket",
    "sec-websocket-version: 13",
    "sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==",
    `sec-websocket-protocol: ${protocol}`,
  ];
  await writeAll(socket, joined(lines.join("\r\n"), "\r\n\r\n"));
  match(await input.response(), /^HTTP\/1.1 101 /);
  return input;
}

const webSocket: Start = async (socket, random) => {
  const input = await upgrade(socket, "/v1/databases/main/", "hrana3");
  const message = (value: object): Buffer => fragments(random, 1, joined(JSON.stringify(value)));
  const request = (id: number, fields: object): Buffer =>
    message({ type: "request", request_id: id, request: { stream_id: 1, ...fields } });
  const responses = async (): Promise<number> => {
    match(`${await input.frame()}`, /^\{"type":"(hello|response)_ok"/);
    return 1;
  };
  await writeAll(socket, joined(message({ type: "hello" }), request(-1, { type: "open_stream" })));
  await responses();
  await responses();
  return {
    socket,
    request(id, text) {
      const args = [{ type: "integer", value: `${id}` }, { type: "text", value: text }];
      return request(id, { type: "execute", stmt: { sql: INSERT, args } });
    },
    responses,
  };
};

const callSocket: Start = async (socket, random) => {
  const input = await upgrade(socket, CALLS_PATH, CALLS_PROTOCOLS[2]);
  return {
    socket,
    textLengthMax: 15_000,
    request(id, text) {
      const payload = EXECUTE + JSON.stringify({ sql: INSERT, params: [id, text] });
      return fragments(random, 2, messageOf([EntryKind.call, id + 1, EXECUTE.length, payload]));
    },
    async responses() {
      let count = 0;
      for (let rest = await input.frame(); rest.length > 0; rest = rest.subarray(11 + rest.readUInt32BE(7))) {
        equal(`${rest[0]} ${rest.readUInt16BE(5)}`, `${EntryKind.response} 200`, `${rest}`);
        count++;
      }
      return count;
    },
  };
};

const mysql: Start = async (socket) => {
  const client = new PacketClient(socket);
  equal(await client.logIn("root"), 0);
  await client.run("USE main");
  return {
    socket,
    request: (id, text) =>
      packet(joined(Buffer.of(Command.query), `INSERT INTO t VALUES (${id}, '${text}')`), 0),
    async responses() {
      const { payload } = (await client.next())!;
      equal(payload[0], 0, `${joined(payload)}`);
      return 1;
    },
  };
};

const dqlite: Start = async (socket) => {
  const client = await WireClient.over(socket);
  await client.expect("database", { kind: "open", name: "main", flags: 0, vfs: "" });
  return {
    socket,
    request(id, text) {
      const writer = new TupleWriter();
      const parameters = tupleOf([BigInt(id), text]);
      writeRequest(writer, { kind: "exec_sql", schema: 0, databaseId: 0, sql: INSERT, parameters });
      return writer.take();
    },
    async responses() {
      equal((await client.receive()).kind, "result");
      return 1;
    },
  };
};

const line: Start = (socket, random) => {
  const input = new Input(socket);
  return {
    socket,
    request(id, text) {
      if (text.length < 1_000 && random.chance(0.5)) {
        return joined(`Query: ${INSERT}\nParams: ${JSON.stringify([id, text])}\n\n`);
      }
      const body = joined(`INSERT INTO t VALUES (${id}, '${text}')`);
      return joined(`Query\r\nContent-Length: ${body.length}\r\n\r\n`, body);
    },
    async responses() {
      match(await input.response(), /^200 /);
      return 1;
    },
  };
};

const ON_HTTP_PORT: Readonly<Record<string, Start>> = {
  "HTTP with lengths": http(["length"]),
  "HTTP with chunks": http(["chunked"]),
  "HTTP with both framings": http(["length", "chunked"]),
  "libSQL's WebSocket": webSocket,
  "the call socket": callSocket,
};
const ON_OWN_PORT: Readonly<Record<string, Start>> = { mysql, dqlite, line };

async function storedTexts(node: NodeProcess): Promise<string[]> {
  const path = `${node.dataDirectory}.db`;
  await Deno.writeFile(path, await node.backup());
  using database = new DatabaseSync(path, { readOnly: true });
  return database.prepare("SELECT v FROM t ORDER BY id").all().map(({ v }) => v as string);
}

async function check(node: NodeProcess, name: string, port: number, start: Start): Promise<void> {
  for (const seed of rotatingSeeds(`arrival ${name}`, [1, 2, 3, 4], 3)) {
    await node.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER, v TEXT)");
    await node.execute("DELETE FROM t");
    using socket = await Deno.connect({ hostname: "127.0.0.1", port });
    const random = new SeededRandom(seed);
    await checkArrival(random, await start(socket, random), () => storedTexts(node));
  }
}

Deno.test("a request's bytes do not depend on how they arrive", async (test) => {
  const first = freePorts(3);
  const listeners = Object.keys(ON_OWN_PORT).map((name, at) => `--listen=${name}=127.0.0.1:${first + at}`);
  await using cluster = await ProcessCluster.start(1, [
    "--exit-with-parent",
    "--processes",
    "0",
    ...listeners,
  ]);
  const node = cluster.nodes[0]!;
  for (const [name, start] of Object.entries(ON_HTTP_PORT)) {
    await test.step(name, () => check(node, name, node.httpPort, start));
  }
  for (const [at, [name, start]] of Object.entries(ON_OWN_PORT).entries()) {
    await test.step(name, () => check(node, name, first + at, start));
  }
});

Deno.test("a request's bytes do not depend on how they arrive at a serving process", async (test) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--processes", "1"]);
  const node = cluster.nodes[0]!;
  await untilServing(node, 1);
  for (const [name, start] of Object.entries(ON_HTTP_PORT)) {
    await test.step(name, () => check(node, `${name} at a serving process`, node.httpPort, start));
  }
});
