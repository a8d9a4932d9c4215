import { RejectionPacer } from "../../../../core/base/async/rejection_pacer.ts";
import { NodeError, stackOf } from "../../../../core/base/errors.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock, EventSink } from "../../../../core/base/ports.ts";
import { Acceptor, type ServedConnection } from "../../../common/tcp/acceptor.ts";
import type { ByteStream } from "../../../common/tcp/byte_stream.ts";
import { listen, listenForSharing } from "../../../common/tcp/listen.ts";
import type { BorrowPlaces } from "../../../common/tcp/places.ts";
import { type ReachedLimit, tooManyConnections } from "../../../common/tcp/reached_limit.ts";
import type { PortTls } from "../../../common/tcp/tls_connection.ts";
import {
  type ConnectionLimits,
  HttpConnection,
  type HttpConnectionDeps,
  LINGER_MS,
  WAITING_BUFFER_BYTES,
} from "./connection.ts";
import { ConnectionIo } from "./connection_io.ts";
import { errorResponse } from "../error_response.ts";
import type { BodyReader, HttpHandler, HttpResponse } from "../http_message.ts";
import type { HttpMetrics } from "../metrics.ts";
import { writeResponse } from "./response_writer.ts";

export interface HttpServerLimits extends ConnectionLimits {
  readonly connectionCountMax: number;
  /** See `AcceptorOptions`. */
  readonly spareCount?: number;
  readonly waitingCountMax?: number;
}

export interface HttpServerOptions {
  readonly hostname: string;
  /** The port to listen on. 0 lets the system choose. */
  readonly port: number;
  readonly handler: HttpHandler;
  readonly clock: Clock;
  readonly metrics: HttpMetrics;
  readonly events?: EventSink;
  readonly limits?: Partial<HttpServerLimits>;
  /** If undefined, connections are unencrypted. */
  readonly tls?: PortTls | undefined;
  /** Set if the node's processes share the port. */
  readonly sharing?: {
    /** Whether another process of the node already listens on the port. */
    readonly joins: boolean;
    readonly borrowPlaces: BorrowPlaces;
  } | undefined;
}

const DEFAULT_LIMITS: HttpServerLimits = {
  headBytesMax: LIMITS.requestHeadBytesMax,
  headMsMax: LIMITS.requestHeadMsMax,
  bodyMsMax: LIMITS.requestBodyMsMax,
  idleMsMax: LIMITS.connectionIdleMsMax,
  writeMsMax: LIMITS.responseWriteMsMax,
  connectionCountMax: LIMITS.connectionCountMax,
};

/** The longest time that a request without a slot waits for its error. */
const REFUSAL_WAIT_MS_MAX = 1_000;
const UTF8 = new TextDecoder();

/** An HTTP/1.1 server that limits how much time and memory each client can consume. */
export class HttpServer implements HttpConnectionDeps {
  readonly handler: HttpHandler;
  readonly clock: Clock;
  readonly metrics: HttpMetrics;
  readonly limits: HttpServerLimits;
  readonly #events: EventSink | undefined;
  readonly #address: Deno.NetAddr;
  readonly #acceptor: Acceptor;
  readonly #refusals: RejectionPacer;
  readonly #listen: (hostname: string, port: number) => Deno.TcpListener;
  /** See `HttpConnectionDeps`. */
  shedsBeforeMs: Milliseconds = -Infinity;
  /** Called when connections run out. */
  onFull: (() => void) | undefined;
  #date = { second: NaN, text: "" };

  /**
   * Starts listening immediately.
   *
   * @throws NodeError bad_request if the address cannot be bound
   */
  constructor(options: HttpServerOptions) {
    this.handler = options.handler;
    this.clock = options.clock;
    this.metrics = options.metrics;
    this.limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.#events = options.events;
    this.#refusals = new RejectionPacer(options.clock);
    const { hostname, port, sharing } = options;
    this.#listen = sharing?.joins === false
      ? (hostname, port) => listenForSharing(hostname, port, "--http")
      : (hostname, port) => listen(hostname, port, "--http", sharing?.joins);
    const listener = this.#listen(hostname, port);
    this.#address = listener.addr;
    if (options.tls !== undefined) this.metrics.certificates.push(options.tls.server);
    this.#acceptor = new Acceptor({
      listener,
      clock: this.clock,
      connectionCountMax: this.limits.connectionCountMax,
      borrowPlaces: sharing?.borrowPlaces,
      tls: options.tls,
      intake: this.metrics.memory.intake,
      open: (stream, _from, slot) =>
        new HttpConnection(this.#io(stream, slot.isHeld ? undefined : WAITING_BUFFER_BYTES), this, slot),
      refuse: (stream, limit) => this.#rejected(stream, this.#oneTooMany(limit)),
      rejectUnencrypted: (stream) => this.#rejected(stream, needsTls()),
      spareCount: this.limits.spareCount,
      waitingCountMax: this.limits.waitingCountMax,
      onFull: () => this.onFull?.(),
      onAcceptFailed: (error) => this.#events?.event("http_accept_failed", { error: String(error) }),
    });
  }

  /** The value of the date header, which is formatted at most once per second. */
  get date(): string {
    const second = Math.floor(this.clock.wallMs() / 1_000);
    if (second !== this.#date.second) this.#date = { second, text: new Date(second * 1_000).toUTCString() };
    return this.#date.text;
  }

  get hostname(): string {
    return this.#address.hostname;
  }

  get port(): number {
    return this.#address.port;
  }

  /** Closes every connection after its next response, including connections that open later. */
  shedAll(): void {
    this.shedsBeforeMs = Infinity;
  }

  /** Leaves a shared port to the node's other processes. Resolves when all new connections go to them. */
  leavePort(): Promise<void> {
    this.shedAll();
    return this.#acceptor.closeListener();
  }

  /** Resolves when the listener and all connections are closed. */
  untilEmpty(): Promise<void> {
    return this.#acceptor.untilEmpty();
  }

  /**
   * Undoes `leavePort`. The main process may call it only while no other process listens.
   * @throws NodeError bad_request if another program has taken the port
   */
  retakePort(): void {
    this.shedsBeforeMs = -Infinity;
    if (!this.#acceptor.isListening) this.#acceptor.listenOn(this.#listen(this.hostname, this.port));
  }

  disconnectAll(): void {
    this.#acceptor.disconnectAll();
  }

  /** See Acceptor.stop(). */
  async stop(drainMs: Milliseconds): Promise<void> {
    await this.#acceptor.stop(drainMs);
  }

  onFailure(error: unknown): void {
    this.#events?.event("http_request_failed", { error: stackOf(error) });
  }

  async refusal(limit: ReachedLimit, body?: Uint8Array | BodyReader): Promise<HttpResponse> {
    await this.#refusals.wait(refusalWaitMs(body));
    await this.metrics.memory.intake?.beforeRefusal();
    return errorResponse(this.#oneTooMany(limit), "json");
  }

  #io(stream: ByteStream, bufferBytes?: number): ConnectionIo {
    return new ConnectionIo(stream, this.limits.headBytesMax, this.limits.writeMsMax, bufferBytes);
  }

  #oneTooMany(limit: ReachedLimit): NodeError {
    this.metrics.connectionsRejected++;
    return tooManyConnections(limit, this.limits.connectionCountMax, this.metrics.memory.requests.isLowered);
  }

  /** Returns a connection that only sends `error`. */
  #rejected(stream: ByteStream, error: NodeError): ServedConnection {
    const io = this.#io(stream);
    const close = (): void => io.close();
    const expire = (nowMs: Milliseconds): void => io.expire(nowMs);
    return { run: () => this.#reject(io, error), drain: close, close, expire, isEvictable: true };
  }

  async #reject(io: ConnectionIo, error: NodeError): Promise<void> {
    try {
      await writeResponse(io, errorResponse(error, "json"), {
        version: "1.1",
        isHead: false,
        closes: true,
        date: this.date,
      });
      await io.linger(LINGER_MS, this.limits.headBytesMax);
    } catch {
      io.close();
    }
  }
}

/** Such a request is not parsed. A wrong match only makes its error arrive sooner. */
export function refusalWaitMs(body: Uint8Array | BodyReader | undefined): Milliseconds {
  const timeoutMs = body instanceof Uint8Array
    ? /"timeout_ms": ?(\d+)/.exec(UTF8.decode(body))?.[1]
    : undefined;
  return Math.min(REFUSAL_WAIT_MS_MAX, Number(timeoutMs ?? Infinity));
}

function needsTls(): NodeError {
  return new NodeError(
    "bad_request",
    "Cannot serve the request: this port requires TLS; use https:// in the URL",
  );
}
