import { ClientMemory } from "../../server/sessions/client_memory.ts";
import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { setImmediate } from "node:timers";
import { LIMITS } from "../../../core/base/limits.ts";
import { SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import type { ByteStream } from "../../common/tcp/byte_stream.ts";
import { type CallHandler, GrpcConnection } from "./grpc_connection.ts";
import {
  encodeFrame,
  encodeHeaderBlock,
  encodeHeaders,
  encodeSettings,
  encodeWindow,
  Flag,
  FrameType,
  HEAD_BYTES,
  PAYLOAD_BYTES_MAX,
  Setting,
} from "./http2_frame.ts";

const PREFACE = new TextEncoder().encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

/** The client side of a connection, which sends and receives raw frames. */
class RawClient implements ByteStream {
  /** The type, stream ID and payload length of every received frame. */
  readonly frames: [type: number, streamId: number, length: number][] = [];
  readonly memory = Object.assign(new ClientMemory(), {
    requests: new SharedBudget({ bytesMax: 100_000 }),
    unauthenticated: new SharedBudget({ bytesMax: 100_000 }),
  });
  readonly connection: GrpcConnection;
  /** Whether the client reads from the socket. If false, the server's writes block. */
  isReading = true;
  isClosed = false;
  #sent = new Uint8Array(PREFACE);
  #wake = () => {};

  constructor(response: CallHandler) {
    this.connection = new GrpcConnection(this, "here", response, this.memory);
    void this.connection.run();
  }

  get unreadBytes(): number {
    return this.#sent.length;
  }

  /** Sends the frames and waits for the server to process them. */
  async send(...frames: Uint8Array[]): Promise<void> {
    this.#sent = new Uint8Array([...this.#sent, ...frames.flatMap((frame) => [...frame])]);
    this.#wake();
    for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
  }

  dataOf(streamId: number): number {
    return this.frames.reduce(
      (sum, [type, id, length]) => type === FrameType.data && id === streamId ? sum + length : sum,
      0,
    );
  }

  /** Streams that have ended with a status. */
  get ended(): Set<number> {
    const headers = this.frames.filter(([type]) => type === FrameType.headers).map(([, id]) => id);
    return new Set(headers.filter((id, i) => headers.indexOf(id) !== i));
  }

  async read(into: Uint8Array): Promise<number | null> {
    while (this.#sent.length === 0 && !this.isClosed) {
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    if (this.isClosed) return null;
    const taken = this.#sent.subarray(0, into.length);
    into.set(taken);
    this.#sent = this.#sent.subarray(taken.length);
    return taken.length;
  }

  write(bytes: Uint8Array): Promise<number> {
    if (!this.isReading) return new Promise(() => {});
    for (let at = 0; at < bytes.length;) {
      const head = new DataView(bytes.buffer, bytes.byteOffset + at, HEAD_BYTES);
      const length = head.getUint32(0) >>> 8;
      ok(length <= PAYLOAD_BYTES_MAX);
      this.frames.push([head.getUint8(3), head.getUint32(5), length]);
      at += HEAD_BYTES + length;
    }
    return Promise.resolve(bytes.length);
  }

  closeWrite(): Promise<void> {
    return Promise.resolve();
  }

  close(): void {
    this.isClosed = true;
    this.#wake();
  }
}

function begin(streamId: number, path = "/a"): Uint8Array {
  return encodeHeaders(
    streamId,
    encodeHeaderBlock([[":path", path], ["content-type", "application/grpc"]]),
    false,
  );
}

const body = (streamId: number): Uint8Array =>
  encodeFrame(FrameType.data, Flag.endStream, streamId, new Uint8Array(5));
const call = (streamId: number): Uint8Array => new Uint8Array([...begin(streamId), ...body(streamId)]);
const calls = (count: number): Uint8Array[] => Array.from({ length: count }, (_, i) => call(2 * i + 1));

Deno.test("GrpcConnection respects stream and connection flow-control windows", async () => {
  const client = new RawClient(() => Promise.resolve(new Uint8Array(95)));
  await client.send(encodeSettings([[Setting.windowBytes, 10]]), ...calls(3), encodeWindow(3, 20));
  const sent = () => [1, 3, 5].map((id) => client.dataOf(id));
  deepStrictEqual(sent(), [10, 30, 10]);
  // Shrink and then grow the windows of open streams.
  await client.send(encodeSettings([[Setting.windowBytes, 0]]), encodeWindow(1, 5), encodeWindow(3, 5));
  deepStrictEqual(sent(), [10, 30, 10]);
  await client.send(encodeSettings([[Setting.windowBytes, 50]]));
  deepStrictEqual(sent(), [55, 75, 50]);
  await client.send(encodeSettings([[Setting.windowBytes, 100]]));
  deepStrictEqual(sent(), [100, 100, 100]);
  deepStrictEqual(client.ended, new Set([1, 3, 5]));
  client.close();
});

Deno.test("GrpcConnection limits pending responses and times out a client that does not accept them", async () => {
  const client = new RawClient(() => Promise.resolve(new Uint8Array(1_000)));
  await client.send(encodeSettings([[Setting.windowBytes, 0]]), ...calls(100));
  equal(client.frames.filter(([type]) => type === FrameType.reset).length, 100 - 32);
  client.connection.expire(0);
  client.connection.expire(LIMITS.responseWriteMsMax - 1);
  equal(client.isClosed, false);
  client.connection.expire(LIMITS.responseWriteMsMax);
  equal(client.isClosed, true);
  equal(client.memory.unauthenticated.bytes, 0);
});

Deno.test("GrpcConnection stops accepting calls from a client that does not read", async () => {
  let count = 0;
  const client = new RawClient(() => Promise.resolve(new Uint8Array(count++)));
  await client.send();
  client.isReading = false;
  await client.send(...calls(2_000));
  ok(count <= 32);
  ok(client.unreadBytes > 10_000);
  client.close();
});

Deno.test("GrpcConnection releases memory when calls continuously overlap", async () => {
  const client = new RawClient((_path, _message, caller) => {
    caller.isAdmitted = true;
    return Promise.resolve(new Uint8Array(1));
  });
  equal(client.connection.isEvictable, true);
  await client.send(begin(1));
  for (let id = 1; id < 1_000; id += 2) await client.send(begin(id + 2), body(id));
  equal(client.connection.isEvictable, false);
  equal(client.memory.unauthenticated.bytes, 0);
  ok(client.memory.requests.bytes < 100, `${client.memory.requests.bytes}`);
  client.close();
});

Deno.test("a draining GrpcConnection finishes started calls and ignores new ones", async () => {
  const paths: string[] = [];
  const client = new RawClient((path) => Promise.resolve(new Uint8Array(paths.push(path))));
  await client.send(begin(1, "/begun"));
  client.connection.drain();
  await client.send(begin(3, "/late"), body(3));
  equal(client.isClosed, false);
  await client.send(body(1));
  deepStrictEqual(paths, ["/begun"]);
  equal(client.isClosed, true);
});

Deno.test("GrpcConnection fits any error message into one frame", async () => {
  const client = new RawClient((path) => Promise.reject(new Error(`There is no ${path}\ud800`)));
  await client.send(begin(1, "é".repeat(8_000)), body(1));
  match(String(client.frames.at(-1)), new RegExp(`^${FrameType.headers},1,`));
  client.close();
});

Deno.test("a header block starts with a table size update, which clients require after shrinking the table", () => {
  const [first] = encodeHeaderBlock([[":status", "200"]]);
  equal(first, 0x20, "table size 0 (RFC 7541, 6.3)");
});
