import { Abort } from "../../../../core/base/async/abort.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { CancelSignal, Clock } from "../../../../core/base/ports.ts";
import type { ServedConnection } from "../../../common/tcp/acceptor.ts";
import type { Slot } from "../../../common/tcp/slots.ts";
import type { ReachedLimit } from "../../../common/tcp/reached_limit.ts";
import { ServedSocket } from "../call_socket/served_socket.ts";
import { type ConnectionIo, ReadExpired } from "./connection_io.ts";
import { UpgradedIo } from "./upgraded_io.ts";
import { errorResponse } from "../error_response.ts";
import {
  findHeadEnd,
  HeadRejected,
  type HttpVersion,
  parseHead,
  repeatsHead,
  type RequestHead,
} from "./head_parser.ts";
import {
  bodyLength,
  type BodyReader,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  isStream,
} from "../http_message.ts";
import type { HttpMetrics } from "../metrics.ts";
import { ChunkedBody, LengthBody } from "./request_body.ts";
import { type ResponseFacts, writeResponse } from "./response_writer.ts";
import { attempt, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import { chargedDatabase } from "../charged_database.ts";

/** The limits for one connection. The defaults are in core/base/limits/requests.ts. */
export interface ConnectionLimits {
  readonly headBytesMax: number;
  readonly headMsMax: Milliseconds;
  readonly bodyMsMax: Milliseconds;
  readonly idleMsMax: Milliseconds;
  readonly writeMsMax: Milliseconds;
}

/** Objects and limits that all connections of a server share. */
export interface HttpConnectionDeps {
  readonly handler: HttpHandler;
  readonly clock: Clock;
  readonly metrics: HttpMetrics;
  readonly limits: ConnectionLimits;
  /** The current value of the date header. */
  readonly date: string;
  /**
   * Connections opened before this time are closed after their next response. The client then reconnects, usually
   * to another of the node's processes.
   */
  readonly shedsBeforeMs?: Milliseconds;
  /** Resolves with the response to a request that found no slot, once it is its turn. */
  refusal(limit: ReachedLimit, body?: Uint8Array | BodyReader): Promise<HttpResponse>;
  /** Reports an internal error whose details cannot be sent to the client. */
  onFailure(error: unknown): void;
}

/**
 * After rejecting a request head, the server discards further input. It closes the socket when either of
 * these limits is reached.
 */
export const LINGER_MS = 2_000;
const LINGER_BYTES = 256 * 1024;
/**
 * The time and byte limits for discarding an unread request body. Many clients send the whole body before
 * they read the response. If the server closed early, those clients would lose the response. Most oversized
 * bodies are only slightly too large, so they fit within the byte limit.
 */
const UNWANTED_BODY_MS = 30_000;
const UNWANTED_BODY_BYTES = 16 * LIMITS.requestBodyBytesMax;

/** The read buffer of a connection that has no slot. It holds a typical request with its token. */
export const WAITING_BUFFER_BYTES = 2 * 1024;

/** An idle connection keeps its last head only up to this size. */
const KEPT_HEAD_BYTES_MAX = 2 * 1024;

const NO_BODY = new Uint8Array(0);
const CR = 0x0d;
const LF = 0x0a;

/** Serves the requests of one connection in order, one at a time. */
export class HttpConnection implements ServedConnection {
  readonly io: ConnectionIo;
  readonly #deps: HttpConnectionDeps;
  readonly #openedMs: Milliseconds;
  readonly #slot: Slot;
  #isDraining = false;
  #isUpgraded = false;
  #isAdmitted = false;
  /** See `HttpResponse.continues`. */
  #continues = false;
  #socket: ServedSocket | undefined;
  /** A client that repeats a request with other values often sends the same head, which is parsed only once. */
  #lastHead: RequestHead | undefined;
  readonly #admit = (): void => {
    this.#isAdmitted = true;
  };

  constructor(io: ConnectionIo, deps: HttpConnectionDeps, slot: Slot) {
    this.#slot = slot;
    this.io = io;
    this.#deps = deps;
    this.#openedMs = deps.clock.nowMs();
  }

  /** Resolves when the connection closes. It never rejects. */
  async run(): Promise<void> {
    const { metrics } = this.#deps;
    metrics.connections++;
    metrics.connectionsOpened++;
    metrics.memory.intake?.count();
    try {
      while (await this.#serveOne() && !this.#isDraining);
    } catch {
      // The client disconnected during a response or read it too slowly.
    }
    this.io.close();
    metrics.connections--;
  }

  get isEvictable(): boolean {
    return !this.#isAdmitted && (this.#isUpgraded || this.io.phase !== "handling");
  }

  close(): void {
    this.io.close();
  }

  expire(nowMs: Milliseconds): void {
    this.io.expire(nowMs);
    // By now the listener is closed, so a client that leaves its socket cannot be accepted and then reset.
    if (this.#isDraining) this.#socket?.drain();
    this.#socket?.expire(nowMs);
  }

  /** Closes immediately if no request is in progress, and otherwise after the response. For a call socket, see `expire`. */
  drain(): void {
    this.#isDraining = true;
    if (this.#socket !== undefined) return;
    if (this.io.phase === "idle" || this.io.phase === "lingering" || this.#isUpgraded) this.io.close();
  }

  /** Serves one request and returns whether to keep the connection open. */
  async #serveOne(): Promise<boolean> {
    const { io } = this;
    if (io.start === io.end) {
      io.enter("idle", this.#deps.limits.idleMsMax);
      await io.fill();
      if (io.start === io.end) return false;
    }
    let head: RequestHead | undefined;
    try {
      if (io.end - io.start === 1 && io.bytes[io.start] === CR) await this.#fillHead();
      head = this.#takeHead();
      // The rest of the head may need a larger buffer.
      const limit = head === undefined ? this.#slot.take() : undefined;
      if (limit !== undefined) return await this.#refuseUnread(limit);
      head ??= await this.#readHead();
    } catch (error) {
      return await this.#reject(error);
    }
    if (head === undefined) return false;
    const request = this.#openRequest(head);
    io.enter("handling", Infinity);
    // A health check needs no slot and does not wait, so that a flood cannot make the node look dead.
    const isProbe = request.isBodyRead && (head.path === "/readyz" || head.path === "/livez");
    const limit = isProbe ? undefined : this.#slot.take();
    const { intake } = this.#deps.metrics.memory;
    const turn = isProbe || limit !== undefined ? intake?.count() : intake?.enter(this.#continues);
    if (turn !== undefined) await turn;
    if (io.isClosed) return false;
    if (limit === undefined && !request.isBodyRead) io.enlarge();
    const result = limit === undefined ? this.#handle(request) : this.#deps.refusal(limit, request.body);
    // Start reading the next request now, in order to detect a client disconnect.
    if (request.isBodyRead && limit === undefined && (result instanceof Promise || isStream(result.body))) {
      io.readAhead();
    }
    // Even a finished response waits for the other requests that arrived in this turn. Alternating between
    // queries and socket writes would cost more CPU time than doing each together.
    const response = await result;
    if (response.upgrade !== undefined) {
      this.#isUpgraded = true;
      await response.upgrade(new UpgradedIo(io, intake));
      return false;
    }
    if (response.status === 101) return await this.#serveCalls(request, response);
    const endsStream = head.version === "1.0" && isStream(response.body) &&
      response.body.length === undefined;
    this.#continues = response.continues === true;
    const mayWait = io.bytes.length <= WAITING_BUFFER_BYTES && !isStream(response.body);
    const isShed = this.#isShed() || !(this.#continues || this.#slot.afterResponse(mayWait));
    const closes = head.wantsClose || endsStream || isShed || this.#isDraining || !request.isBodyRead;
    const facts = { version: head.version, isHead: head.method === "HEAD", closes, date: this.#deps.date };
    await this.#send(response, facts, chargedDatabase(request));
    this.io.onEnded = undefined;
    if (this.#slot.isHeld) io.enlarge();
    if (!closes) return true;
    if (!request.isBodyRead) await this.io.linger(UNWANTED_BODY_MS, UNWANTED_BODY_BYTES);
    return false;
  }

  async #refuseUnread(limit: ReachedLimit): Promise<false> {
    this.io.enter("handling", Infinity);
    await this.#sendRejection(await this.#deps.refusal(limit));
    return false;
  }

  #isShed(): boolean {
    return this.#openedMs < (this.#deps.shedsBeforeMs ?? -Infinity);
  }

  /** Serves a call socket in this process, whichever process accepted its handshake. */
  async #serveCalls(handshake: HttpRequest, { headers }: HttpResponse): Promise<false> {
    const { clock, metrics, limits: { idleMsMax } } = this.#deps;
    const connection = new UpgradedIo(this.io, metrics.memory.intake);
    const head = ["HTTP/1.1 101 Switching Protocols", ...headers, "", ""].join("\r\n");
    await connection.write(new TextEncoder().encode(head));
    const socket = this.#socket = new ServedSocket(connection, handshake, {
      handle: (request) => this.#handle(request),
      isShed: () => this.#isShed(),
      idleMsMax,
      clock,
      metrics,
    });
    await socket.run().catch((error) => this.#deps.onFailure(error));
    return false;
  }

  /** Waits for the second byte of a head, which decides whether an empty line precedes the request. */
  #fillHead(): Promise<void> {
    this.io.enter("head", this.#deps.limits.headMsMax);
    return this.io.fill();
  }

  /** Consumes the next head if all of it has arrived. */
  #takeHead(): RequestHead | undefined {
    const { io } = this;
    if (io.end - io.start >= 2 && io.bytes[io.start] === CR && io.bytes[io.start + 1] === LF) io.start += 2;
    const last = this.#lastHead;
    if (last === undefined || !repeatsHead(last, io.bytes, io.start, io.end)) {
      return this.#parseHead(findHeadEnd(io.bytes, io.start, io.end).end);
    }
    io.start += last.text.length;
    return last;
  }

  /** Waits for the rest of a head. Returns undefined if the client disconnects first. */
  async #readHead(): Promise<RequestHead | undefined> {
    const { io } = this;
    io.enter("head", this.#deps.limits.headMsMax);
    for (let scanned = 0;;) {
      const before = io.end - io.start;
      await io.fill();
      if (io.end - io.start === before) return undefined;
      const { end, resume } = findHeadEnd(io.bytes, io.start + scanned, io.end);
      scanned = resume - io.start;
      const head = this.#parseHead(end);
      if (head !== undefined) return head;
    }
  }

  /** @param end see `findHeadEnd` */
  #parseHead(end: number): RequestHead | undefined {
    const { io } = this;
    const { headBytesMax } = this.#deps.limits;
    if ((end < 0 ? io.end + 1 : end) - io.start > headBytesMax) throw headTooLarge(headBytesMax);
    if (end < 0) return undefined;
    const head = parseHead(io.bytes, io.start, end);
    io.start = end;
    this.#lastHead = head.text.length <= KEPT_HEAD_BYTES_MAX ? head : undefined;
    return head;
  }

  #openRequest(head: RequestHead): ConnectionRequest {
    const { io } = this;
    const request = new ConnectionRequest(
      head,
      this.#deps.clock.nowMs(),
      this.#admit,
    );
    io.onEnded = () => request.abort();
    if (head.framing !== "chunked" && head.framing <= io.end - io.start) {
      const end = io.start + head.framing;
      if (head.framing > 0) request.body = io.bytes.subarray(io.start, end);
      io.start = end;
      request.isBodyRead = true;
    } else {
      const onComplete = () => {
        request.isBodyRead = true;
        io.readAhead();
      };
      const { bodyMsMax } = this.#deps.limits;
      request.body = head.framing === "chunked"
        ? new ChunkedBody(io, bodyMsMax, head.expectsContinue, onComplete)
        : new LengthBody(io, head.framing, bodyMsMax, head.expectsContinue, onComplete);
    }
    return request;
  }

  #handle(request: HttpRequest): MaybePromise<HttpResponse> {
    const { metrics, handler } = this.#deps;
    const rejection = metrics.responses.refusal();
    if (rejection !== undefined) return errorResponse(rejection, "json");
    return attempt(() => handler(request), (response) => response, (error) => {
      this.#deps.onFailure(error);
      return errorResponse(
        new NodeError("internal", "Cannot serve the request: internal error; see the server log"),
        "json",
      );
    });
  }

  async #send(response: HttpResponse, facts: ResponseFacts, database?: string): Promise<void> {
    const { metrics, clock } = this.#deps;
    const bytes = isStream(response.body) ? 0 : bodyLength(response.body);
    metrics.responses.add(database, bytes);
    try {
      const written = writeResponse(this.io, response, facts);
      // Record the response time before awaiting the write. Any further delay depends on how fast the client
      // reads.
      if (response.committedMs !== undefined) metrics.writeResponseMs += clock.nowMs() - response.committedMs;
      await written;
    } finally {
      metrics.responses.add(database, -bytes);
    }
  }

  /** Responds to an invalid head and closes the connection, because the start of the next request is unknown. */
  async #reject(error: unknown): Promise<false> {
    if (error instanceof ReadExpired) {
      const { headMsMax } = this.#deps.limits;
      await this.#sendRejection(
        errorResponse(
          new NodeError("request_timeout", "Cannot read the request: its headers did not arrive in time", {
            limit: { name: "request_head_ms", value: headMsMax },
          }),
          "json",
        ),
      );
      return false;
    }
    if (!(error instanceof HeadRejected)) throw error;
    const rejected = new NodeError("bad_request", `Cannot read the request: ${error.message}`);
    await this.#sendRejection({ ...errorResponse(rejected, "json"), status: error.status });
    return false;
  }

  async #sendRejection(response: HttpResponse): Promise<void> {
    this.#deps.metrics.countRejection(response.status);
    await this.#send(response, { version: "1.1", isHead: false, closes: true, date: this.#deps.date });
    await this.io.linger(LINGER_MS, LINGER_BYTES);
  }
}

/** An HTTP request that also acts as its own abort signal. */
class ConnectionRequest extends Abort implements HttpRequest {
  readonly version: HttpVersion;
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly arrivedMs: Milliseconds;
  readonly admit: () => void;
  body: Uint8Array | BodyReader = NO_BODY;
  isBodyRead = false;

  constructor(head: RequestHead, arrivedMs: Milliseconds, admit: () => void) {
    super();
    this.arrivedMs = arrivedMs;
    this.version = head.version;
    this.admit = admit;
    this.method = head.method;
    this.path = head.path;
    this.query = head.query;
    this.headers = head.headers;
  }

  get signal(): CancelSignal {
    return this;
  }
}

function headTooLarge(headBytesMax: number): HeadRejected {
  return new HeadRejected(431, `The request line and headers are longer than ${headBytesMax} bytes`);
}
