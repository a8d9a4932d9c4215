import { invalidArgument, WalraftError } from "../walraft_error.ts";
import { FrameReader } from "../../common/dqlite/frame_reader.ts";
import { encodeHandshake } from "../../common/dqlite/handshake.ts";
import type { Request } from "../../common/dqlite/request.ts";
import { writeRequest } from "../../common/dqlite/request_codec.ts";
import type { Response as Result } from "../../common/dqlite/response.ts";
import { decodeResponse } from "../../common/dqlite/response_codec.ts";
import { TupleWriter } from "../../common/dqlite/tuple/tuple_writer.ts";

/** The socket operations that a connection needs. `Deno.Conn` implements it. */
export interface WireSocket {
  read(into: Uint8Array): Promise<number | null>;
  write(bytes: Uint8Array): Promise<number>;
  close(): void;
}

/** Opens a socket. */
export type WireDial = (hostname: string, port: number) => Promise<WireSocket>;

interface Connection {
  readonly socket: WireSocket;
  readonly frames: FrameReader;
}

const CHUNK_BYTES = 64 * 1024;

/** A pool of connections to the nodes. Each connection serves one call at a time. */
export class WireSockets {
  readonly #dial: WireDial;
  readonly #countMax: number;
  readonly #idle = new Map<string, Connection[]>();
  readonly #open = new Set<Connection>();
  /** Calls waiting for a free slot. They cannot wait forever, because every running call has a timeout. */
  readonly #waiting: (() => void)[] = [];
  #busyCount = 0;
  #isClosed = false;

  /** @param countMax the maximum number of concurrent calls */
  constructor(dial: WireDial, countMax: number) {
    this.#dial = dial;
    this.#countMax = countMax;
  }

  /**
   * Sends a request and returns the response that `complete` assembles from its messages.
   *
   * @param complete returns undefined while more messages are expected
   * @param signal closes the connection when aborted, which cancels the request on the node
   * @param isProbe whether to exceed the limit, because a probe must not wait for the calls that it checks
   */
  async call<T>(
    address: string,
    request: Request,
    complete: (response: Result) => T | undefined,
    signal: AbortSignal,
    isProbe = false,
  ): Promise<T> {
    if (this.#isClosed) throw invalidArgument("Cannot call: the client is closed");
    while (!isProbe && this.#busyCount >= this.#countMax) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    this.#busyCount++;
    let connection: Connection | undefined;
    const close = () => connection !== undefined && this.#close(connection);
    signal.addEventListener("abort", close);
    try {
      signal.throwIfAborted();
      connection = this.#idle.get(address)?.pop() ?? await this.#connect(address);
      signal.throwIfAborted();
      await send(connection, request);
      for (;;) {
        const response = complete(await receive(connection));
        if (response === undefined) continue;
        if (this.#isClosed) close();
        else this.#idle.set(address, [...this.#idle.get(address) ?? [], connection]);
        return response;
      }
    } catch (error) {
      close();
      throw error;
    } finally {
      signal.removeEventListener("abort", close);
      this.#busyCount--;
      this.#waiting.shift()?.();
    }
  }

  /** Closes all connections. Calls in flight fail. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#open) this.#close(connection);
    this.#idle.clear();
  }

  async #connect(address: string): Promise<Connection> {
    const { hostname, port } = new URL(`http://${address}`);
    const socket = await this.#dial(hostname.replace(/^\[|\]$/g, ""), Number(port || 80));
    const connection = { socket, frames: new FrameReader() };
    this.#open.add(connection);
    await writeAll(socket, encodeHandshake("one"));
    await send(connection, { kind: "hello", version: 1 });
    const { kind } = await receive(connection);
    if (kind === "greeting") return connection;
    this.#close(connection);
    throw new WalraftError({
      code: "invalid_answer",
      message:
        `${address} does not support walraft's protocol extensions; it may be dqlite or an older walraft`,
      retry: "never",
      mayHaveCommitted: false,
    });
  }

  #close(connection: Connection): void {
    if (this.#open.delete(connection)) connection.socket.close();
  }
}

async function send({ socket }: Connection, request: Request): Promise<void> {
  const writer = new TupleWriter();
  writeRequest(writer, request);
  await writeAll(socket, writer.take());
}

async function writeAll(socket: WireSocket, bytes: Uint8Array): Promise<void> {
  for (let rest = bytes; rest.length > 0;) rest = rest.subarray(await socket.write(rest));
}

async function receive({ socket, frames }: Connection): Promise<Result> {
  for (;;) {
    const frame = frames.next();
    if (frame !== undefined) return decodeResponse(frame);
    const chunk = new Uint8Array(CHUNK_BYTES);
    const count = await socket.read(chunk);
    if (count === null) throw new Error("The node closed the connection");
    frames.push(chunk, count);
  }
}
