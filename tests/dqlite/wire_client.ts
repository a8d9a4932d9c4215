/** A raw dqlite client that sends exactly the messages that a test specifies. */
import { fail } from "node:assert/strict";
import { FrameReader } from "../../net/protocols/dqlite/codec/frame_reader.ts";
import type { Frame } from "../../net/protocols/dqlite/codec/frame.ts";
import type { ProtocolVersion } from "../../net/protocols/dqlite/codec/handshake.ts";
import { decodeResponse, encodeHandshake, tupleOf, writeRequest } from "./client_codec.ts";
import type { Parameter } from "../../net/protocols/dqlite/codec/parameters.ts";
import type { Request } from "../../net/protocols/dqlite/codec/request.ts";
import type { Response, ResponseKind } from "../../net/protocols/dqlite/codec/response.ts";
import type { Tuple } from "../../net/protocols/dqlite/tuple/tuple.ts";
import { TupleWriter } from "../../net/protocols/dqlite/tuple/tuple_writer.ts";

type ResponseOf<K extends ResponseKind> = Extract<Response, { kind: K }>;

/** A complete result, assembled from its parts. */
export interface Rows {
  readonly columns: readonly string[];
  readonly rows: readonly Tuple[];
  readonly parts: number;
}

export class WireClient {
  readonly socket: Deno.Conn;
  readonly #reader = new FrameReader();
  readonly #chunk = new Uint8Array(64 * 1024);
  readonly #version: ProtocolVersion;

  constructor(socket: Deno.Conn, version: ProtocolVersion) {
    this.socket = socket;
    this.#version = version;
  }

  static async connect(port: number, version: ProtocolVersion = "one"): Promise<WireClient> {
    const socket = await Deno.connect({ hostname: "127.0.0.1", port });
    socket.setNoDelay(true);
    return await WireClient.over(socket, version);
  }

  static async over(socket: Deno.Conn, version: ProtocolVersion = "one"): Promise<WireClient> {
    const client = new WireClient(socket, version);
    await client.sendBytes(encodeHandshake(version));
    return client;
  }

  async sendBytes(bytes: Uint8Array): Promise<void> {
    for (let sent = 0; sent < bytes.length;) sent += await this.socket.write(bytes.subarray(sent));
  }

  async send(...requests: Request[]): Promise<void> {
    const writer = new TupleWriter();
    for (const request of requests) writeRequest(writer, request);
    await this.sendBytes(writer.take());
  }

  /** Returns the next frame, or undefined once the server has closed the connection. */
  async frame(): Promise<Frame | undefined> {
    for (;;) {
      const frame = this.#reader.next();
      if (frame !== undefined) return frame;
      const count = await this.socket.read(this.#chunk).catch(() => null);
      if (count === null) return undefined;
      this.#reader.push(this.#chunk, count);
    }
  }

  async receive(): Promise<Response> {
    const frame = await this.frame() ?? fail("The server has closed the connection");
    return decodeResponse(frame, { version: this.#version, clusterFormat: 1 });
  }

  async ask(request: Request): Promise<Response> {
    await this.send(request);
    return await this.receive();
  }

  /** Sends a request and asserts the kind of the response. */
  async expect<K extends ResponseKind>(kind: K, request: Request): Promise<ResponseOf<K>> {
    const response = await this.ask(request);
    if (response.kind !== kind) fail(`Expected ${kind}, got ${JSON.stringify(response)}`);
    return response as ResponseOf<K>;
  }

  exec(sql: string, ...parameters: Parameter[]): Promise<Response> {
    return this.ask({ kind: "exec_sql", schema: 0, databaseId: 0, sql, parameters: tupleOf(parameters) });
  }

  /** Runs `sql` and asserts that it succeeds. */
  async run(sql: string, ...parameters: Parameter[]): Promise<ResponseOf<"result">> {
    const response = await this.exec(sql, ...parameters);
    if (response.kind !== "result") fail(`${sql}: ${JSON.stringify(response)}`);
    return response;
  }

  /** Runs `sql`, asserts that it fails, and returns the code and message. */
  async failure(sql: string, ...parameters: Parameter[]): Promise<[number, string]> {
    const response = await this.exec(sql, ...parameters);
    if (response.kind !== "failure") fail(`${sql} did not fail: ${JSON.stringify(response)}`);
    return [response.code, response.message];
  }

  async query(sql: string, ...parameters: Parameter[]): Promise<Rows> {
    await this.send({ kind: "query_sql", schema: 0, databaseId: 0, sql, parameters: tupleOf(parameters) });
    return await this.rows();
  }

  /** Runs a query and returns its rows without the types. */
  async values(sql: string, ...parameters: Parameter[]): Promise<unknown[][]> {
    return (await this.query(sql, ...parameters)).rows.map(({ values }) => [...values]);
  }

  /** Reads all remaining parts of a result. */
  async rows(): Promise<Rows> {
    const rows: Tuple[] = [];
    for (let parts = 1;; parts++) {
      const response = await this.receive();
      if (response.kind !== "rows") fail(`Expected rows, got ${JSON.stringify(response)}`);
      rows.push(...response.rows);
      if (response.isLast) return { columns: response.columns, rows, parts };
    }
  }

  close(): void {
    try {
      this.socket.close();
    } catch {
      // The test already closed the socket.
    }
  }
}
