/** Call sockets without a network. Both ends are the real ones. */
import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers";
import { LIMITS } from "../../core/base/limits.ts";
import type { Runtime } from "../../net/client/calls/runtime.ts";
import { CallSocket, type Wire } from "../../net/client/calls/socket/call_socket.ts";
import type { CallSockets } from "../../net/client/calls/socket/node_sockets.ts";
import {
  CALL_LIMITS,
  CALLS_PROTOCOLS,
  type CallsVersion,
  ENTRY_HEAD_BYTES,
  readEntries,
  writeEntryHead,
} from "../../net/common/call_messages.ts";
import { FrameReader, Opcode } from "../../net/common/websocket_frames.ts";
import { ServedSocket, type ServedSocketDeps } from "../../net/server/http/call_socket/served_socket.ts";
import type { HttpRequest, HttpResponse } from "../../net/server/http/http_message.ts";
import { HttpMetrics } from "../../net/server/http/metrics.ts";
import type { SeededRandom } from "./seeded_random.ts";

/** An entry's kind, ID, detail and payload. */
export type PlainEntry = readonly [kind: number, id: number, detail?: number, payload?: string | Uint8Array];

export function messageOf(...entries: readonly PlainEntry[]): Uint8Array {
  return Buffer.concat(entries.map(([kind, id, detail = 0, payload = ""]) => {
    const bytes = Buffer.concat([new Uint8Array(ENTRY_HEAD_BYTES), Buffer.from(payload)]);
    writeEntryHead(bytes, { kind, id, detail, start: ENTRY_HEAD_BYTES, end: bytes.length });
    return bytes;
  }));
}

/** Collects the entries and control frames of a byte stream. */
export class EntryLog {
  readonly entries: [kind: number, id: number, detail: number, payload: string][] = [];
  readonly controls: [opcode: number, ...payload: number[]][] = [];
  messageCount = 0;
  readonly #frames: FrameReader;

  constructor(isMasked: boolean) {
    const onMessage = (opcode: number, message: Uint8Array): void => {
      if (opcode !== Opcode.binary) return void this.controls.push([opcode, ...message]);
      this.messageCount++;
      for (const { kind, id, detail, start, end } of readEntries(message)) {
        this.entries.push([kind, id, detail, new TextDecoder().decode(message.subarray(start, end))]);
      }
    };
    this.#frames = new FrameReader({ isMasked, messageBytesMax: CALL_LIMITS.messageBytesMax, onMessage });
  }

  push(bytes: Uint8Array): void {
    this.#frames.push(new Uint8Array(bytes));
  }
}

/** Returns a copy with a few bytes changed, and sometimes cut short. */
export function mutated(bytes: Uint8Array, random: SeededRandom): Uint8Array {
  const copy = new Uint8Array(bytes);
  for (let count = random.integer(1, 3); count > 0; count--) {
    copy[random.integer(0, copy.length - 1)] = random.pick([0, 1, 7, 32, 126, 127, 255, random.word()]);
  }
  return random.chance(0.2) ? copy.subarray(0, random.integer(0, copy.length)) : copy;
}

/** The node's end of a connection, whose input and output the test controls. */
export class MemoryConnection {
  onWrite: (bytes: Uint8Array) => void | Promise<void> = () => {};
  onClose: () => void = () => {};
  isClosed = false;
  /** The chunks that the node has not read yet. */
  readonly input: Uint8Array[] = [];
  #wake: () => void = () => {};

  push(bytes: Uint8Array): void {
    this.input.push(bytes);
    this.#wake();
  }

  async read(): Promise<Uint8Array | null> {
    while (this.input.length === 0 && !this.isClosed) await new Promise<void>((wake) => this.#wake = wake);
    return this.input.shift() ?? null;
  }

  async write(bytes: Uint8Array): Promise<void> {
    if (this.isClosed) throw new Error("The connection is closed");
    await this.onWrite(bytes);
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#wake();
    this.onClose();
  }
}

/** The client's end of a connection. */
export class MemoryWire implements Wire {
  isBusy = false;
  keepsProcessAlive = true;
  readonly #connection: MemoryConnection;

  constructor(connection: MemoryConnection) {
    this.#connection = connection;
  }

  write(bytes: Uint8Array, onWritten: () => void): void {
    this.#connection.push(bytes);
    queueMicrotask(onWritten);
  }

  atEndOfTurn(callback: () => void): void {
    setImmediate(callback);
  }

  keepProcessAlive(isNeeded: boolean): void {
    this.keepsProcessAlive = isNeeded;
  }

  end(): void {
    this.#connection.close();
  }

  destroy(): void {
    this.#connection.close();
  }
}

type Timers = Pick<Runtime, "nowMs" | "startTimer">;

/** Connects a client's socket to a node's. */
export function socketPair(
  runtime: Timers,
  deps: Pick<ServedSocketDeps, "handle"> & Partial<ServedSocketDeps>,
  token?: string,
  hasWitnesses = false,
  version: CallsVersion = 2,
) {
  const connection = new MemoryConnection();
  const wire = new MemoryWire(connection);
  const client = new CallSocket(wire, runtime, token, hasWitnesses, version);
  const headers = new Map([["host", "127.0.0.1"], ["sec-websocket-protocol", CALLS_PROTOCOLS[version]]]);
  if (token !== undefined) headers.set("authorization", `Bearer ${token}`);
  const defaults = { isShed: () => false, idleMsMax: LIMITS.connectionIdleMsMax, metrics: new HttpMetrics() };
  const served = new ServedSocket(connection, { headers }, { ...defaults, clock: runtime, ...deps });
  connection.onWrite = (bytes) => client.onData(bytes);
  connection.onClose = () => queueMicrotask(() => client.onClosed(new Error("other side closed")));
  return { connection, wire, client, served, ended: served.run() };
}

/** Sends every call that a socket can carry on one. The node's end passes it to `fetch`, whose failure cuts the socket. */
export class MemorySockets implements CallSockets {
  readonly #runtime: () => Timers & Pick<Runtime, "fetch">;
  readonly #sockets = new Map<string, CallSocket>();

  constructor(runtime: () => Timers & Pick<Runtime, "fetch">) {
    this.#runtime = runtime;
  }

  socketFor(url: string): CallSocket {
    const known = this.#sockets.get(url);
    if (known?.isUsable()) return known;
    const handle = (request: HttpRequest): Promise<HttpResponse> =>
      this.#fetch(url, request).catch((error) => {
        if (!request.signal.aborted) client.onClosed(error);
        return { status: 499, headers: [], body: [] };
      });
    const { client } = socketPair(this.#runtime(), { handle });
    this.#sockets.set(url, client);
    return client;
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.retire();
  }

  async #fetch(url: string, { path, query, headers, body, signal }: HttpRequest): Promise<HttpResponse> {
    const controller = new AbortController();
    signal.addEventListener("abort", () => controller.abort());
    const response = await this.#runtime().fetch(url + path + (query === "" ? "" : `?${query}`), {
      method: "POST",
      headers: Object.fromEntries([...headers].filter(([name]) => name !== "host")),
      body: new TextDecoder().decode(body as Uint8Array),
      signal: controller.signal,
    });
    return { status: response.status, headers: [], body: [await response.bytes()] };
  }
}
