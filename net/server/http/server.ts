import { NodeError, stackOf } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import { Acceptor, type ServedConnection } from "../../common/tcp/acceptor.ts";
import type { ByteStream } from "../../common/tcp/byte_stream.ts";
import { listen } from "../../common/tcp/listen.ts";
import type { PortTls } from "../../common/tcp/tls_connection.ts";
import { type ConnectionLimits, HttpConnection, type HttpConnectionDeps, LINGER_MS } from "./connection.ts";
import { ConnectionIo } from "./connection_io.ts";
import { errorResponse } from "./error_response.ts";
import type { HttpHandler } from "./http_message.ts";
import type { HttpMetrics } from "./metrics.ts";
import { writeResponse } from "./response_writer.ts";

/** Clients over the connection limit that are being told so; beyond this they are closed without a word. */
const CONCURRENT_REJECTIONS_MAX = 64;

export interface HttpServerLimits extends ConnectionLimits {
  readonly connectionCountMax: number;
}

export interface HttpServerOptions {
  readonly hostname: string;
  /** 0 lets the system choose. */
  readonly port: number;
  readonly handler: HttpHandler;
  readonly clock: Clock;
  readonly metrics: HttpMetrics;
  readonly events?: EventSink;
  readonly limits?: Partial<HttpServerLimits>;
  /** Undefined: clients speak in clear. */
  readonly tls?: PortTls | undefined;
}

const DEFAULT_LIMITS: HttpServerLimits = {
  headBytesMax: LIMITS.requestHeadBytesMax,
  headMsMax: LIMITS.requestHeadMsMax,
  bodyMsMax: LIMITS.requestBodyMsMax,
  idleMsMax: LIMITS.connectionIdleMsMax,
  writeMsMax: LIMITS.responseWriteMsMax,
  connectionCountMax: LIMITS.connectionCountMax,
};

/** An HTTP/1.1 server with a bound on everything a client can make it wait for or hold. */
export class HttpServer implements HttpConnectionDeps {
  readonly handler: HttpHandler;
  readonly clock: Clock;
  readonly metrics: HttpMetrics;
  readonly limits: HttpServerLimits;
  readonly #events: EventSink | undefined;
  readonly #address: Deno.NetAddr;
  readonly #acceptor: Acceptor;
  #rejecting = 0;
  date = "";

  /** Listens at once. @throws NodeError bad_request when the address cannot be had */
  constructor(options: HttpServerOptions) {
    this.handler = options.handler;
    this.clock = options.clock;
    this.metrics = options.metrics;
    this.limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.#events = options.events;
    const listener = listen(options.hostname, options.port, "--http");
    this.#address = listener.addr;
    if (options.tls !== undefined) this.metrics.certificates.push(options.tls.server);
    this.#acceptor = new Acceptor({
      listener,
      clock: this.clock,
      connectionCountMax: this.limits.connectionCountMax,
      tls: options.tls,
      open: (stream) => new HttpConnection(this.#io(stream), this),
      refuse: (stream) => this.#rejectOneTooMany(stream),
      rejectUnencrypted: (stream) => this.#rejected(stream, needsTls()),
      onAcceptFailed: (error) => this.#events?.event("http_accept_failed", { error: String(error) }),
      onTick: () => {
        this.date = new Date(this.clock.wallMs()).toUTCString();
      },
    });
  }

  get hostname(): string {
    return this.#address.hostname;
  }

  get port(): number {
    return this.#address.port;
  }

  /** See Acceptor.stop(). */
  async stop(drainMs: Milliseconds): Promise<void> {
    await this.#acceptor.stop(drainMs);
  }

  onFailure(error: unknown): void {
    this.#events?.event("http_request_failed", { error: stackOf(error) });
  }

  #io(stream: ByteStream): ConnectionIo {
    return new ConnectionIo(stream, this.limits.headBytesMax, this.limits.writeMsMax);
  }

  #rejectOneTooMany(stream: ByteStream): ServedConnection | undefined {
    this.metrics.connectionsRejected++;
    const limit = { name: "connections", value: this.limits.connectionCountMax };
    const message = "Cannot serve the connection: the node has too many";
    return this.#rejected(stream, new NodeError("too_many_connections", message, { limit }));
  }

  /** A client that cannot be served is told why, as long as not too many are. */
  #rejected(stream: ByteStream, error: NodeError): ServedConnection | undefined {
    if (this.#rejecting >= CONCURRENT_REJECTIONS_MAX) return undefined;
    const io = this.#io(stream);
    const close = (): void => io.close();
    const expire = (nowMs: Milliseconds): void => io.expire(nowMs);
    return { run: () => this.#reject(io, error), drain: close, close, expire, givesWay: true };
  }

  async #reject(io: ConnectionIo, error: NodeError): Promise<void> {
    this.#rejecting++;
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
    this.#rejecting--;
  }
}

function needsTls(): NodeError {
  return new NodeError(
    "bad_request",
    "Cannot serve the request: this port speaks TLS; use https:// in the URL",
  );
}
