/** Server-sent events, as defined in section 9.2 of the HTML standard. */
import { Buffer } from "node:buffer";
import { NodeError, stackOf } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import { toErrorBody } from "../../common/error_body.ts";
import type { PendingResponses } from "../sessions/pending_responses.ts";
import { bearerToken } from "./auth.ts";
import type { Exchange } from "./exchange.ts";
import type { HttpResponse } from "./http_message.ts";
import { chargedDatabase } from "./charged_database.ts";

export interface ServerEvent {
  /** The event type. Clients treat an event without a type as `message`. */
  readonly type?: string | undefined;
  /** The position that a client sends back in `Last-Event-ID`. */
  readonly id?: number | string | undefined;
  /** The database that is charged for the event until the client has read it. Defaults to the request's. */
  readonly database?: string | undefined;
  /** The parts of one JSON text. Line breaks in bytes become spaces, and strings must not contain any. */
  readonly data: readonly (Uint8Array | string)[];
}

/** Supplies the events of one stream. */
export interface EventProducer {
  /** See `PendingResponses.changesRejection`. */
  readonly isChangeFeed?: boolean;
  /**
   * Resolves with the next events, or with undefined to end the stream. It is called only after the previous
   * events were written to the socket, so a slow client slows down its producer. A rejection ends the stream
   * with an `error` event.
   */
  next(): Promise<readonly ServerEvent[] | undefined>;
  /** Called once, when the stream ends for any reason. The result of a pending `next` is then ignored. */
  close(): void;
}

/** `x-accel-buffering` disables nginx's response buffer, and `no-transform` disables compression by proxies. */
const HEADERS = [
  "content-type: text/event-stream",
  "cache-control: no-store, no-transform",
  "x-accel-buffering: no",
];
/** The interval between checks of each stream's token and of the node's readiness. */
const TICK_MS = 1_000;
/** The streams that one turn of the event loop checks. Each may write a keepalive to its socket. */
const TICKS_PER_TURN_MAX = 128;
const UTF8 = new TextEncoder();
const [LF, CR, SPACE] = [0x0a, 0x0d, 0x20];
const KEEPALIVE = ":\n\n";
const DONE = { done: true, value: undefined } as const;

/**
 * The open event streams of a node. The node ends a stream with an `error` event if its token is no longer
 * valid, if the node loses contact with the cluster, or if the node stops.
 */
export class EventStreams {
  readonly #clock: Clock;
  readonly #events: EventSink | undefined;
  readonly #streams = new Set<EventStream>();
  #stopTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(clock: Clock, events?: EventSink) {
    this.#clock = clock;
    this.#events = events;
  }

  /** Returns a response that streams the producer's events. */
  respond(exchange: Exchange, producer: EventProducer): HttpResponse {
    const stream = new EventStream(exchange, producer, this.#events, () => this.#remove(stream));
    this.#streams.add(stream);
    this.#schedule();
    if (this.#isStopped) stream.fail(stopping());
    if (exchange.request.signal.aborted) stream.close();
    const [, ...headers] = exchange.headers();
    return { status: 200, headers: [...HEADERS, ...headers], body: { length: undefined, chunks: stream } };
  }

  /** Ends all streams so that they do not delay shutdown. */
  stop(): void {
    this.#isStopped = true;
    for (const stream of this.#streams) stream.fail(stopping());
  }

  #schedule(): void {
    if (this.#streams.size === 0) return;
    this.#stopTimer ??= this.#clock.after(TICK_MS, () => {
      this.#stopTimer = undefined;
      this.#tick([...this.#streams]);
      this.#schedule();
    });
  }

  #tick(due: EventStream[]): void {
    for (const stream of due.splice(-TICKS_PER_TURN_MAX)) if (this.#streams.has(stream)) stream.tick();
    if (due.length > 0) this.#clock.after(0, () => this.#tick(due));
  }

  #remove(stream: EventStream): void {
    this.#streams.delete(stream);
    if (this.#streams.size > 0) return;
    this.#stopTimer?.();
    this.#stopTimer = undefined;
  }
}

class EventStream implements AsyncIterator<Uint8Array> {
  readonly #exchange: Exchange;
  readonly #producer: EventProducer;
  readonly #events: EventSink | undefined;
  readonly #onEnd: () => void;
  readonly #responses: PendingResponses;
  /** The next chunk, which is charged to the response budget. */
  #chunk: Uint8Array | undefined;
  #chunkDatabase: string | undefined;
  /** The size of the chunk that the connection is writing, which is also charged to the budget. */
  #writingBytes = 0;
  #writingDatabase: string | undefined;
  /** The time since the last chunk. The first chunk is a comment, which makes proxies pass on the head. */
  #quietMs: number = LIMITS.streamKeepaliveMs;
  #unreadyMs = 0;
  #isProducing = false;
  #isChecking = false;
  #isEnded = false;
  #wake: (() => void) | undefined;

  constructor(exchange: Exchange, producer: EventProducer, events: EventSink | undefined, onEnd: () => void) {
    this.#exchange = exchange;
    this.#producer = producer;
    this.#events = events;
    this.#onEnd = onEnd;
    this.#responses = exchange.deps.metrics.responses;
    exchange.request.signal.addEventListener("abort", this.close);
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    this.#releaseWritten();
    while (this.#chunk === undefined) {
      if (this.#isEnded) return DONE;
      if (this.#quietMs >= LIMITS.streamKeepaliveMs) this.#setChunk(UTF8.encode(KEEPALIVE));
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
          if (!this.#isProducing) void this.#produce();
        });
      }
    }
    const value = this.#chunk;
    [this.#chunk, this.#writingBytes, this.#quietMs] = [undefined, value.length, 0];
    this.#writingDatabase = this.#chunkDatabase;
    return { done: false, value };
  }

  return(): Promise<IteratorResult<Uint8Array>> {
    this.close();
    return Promise.resolve(DONE);
  }

  /** Ends the stream without a final event, because the client is gone. */
  readonly close = (): void => {
    this.#exchange.request.signal.removeEventListener("abort", this.close);
    this.#releaseWritten();
    this.#setChunk(undefined);
    this.#end();
  };

  /** Ends the stream with an `error` event, which replaces any events that were not sent yet. */
  fail(thrown: unknown): void {
    if (this.#isEnded) return;
    const isExpected = thrown instanceof NodeError;
    if (!isExpected || thrown.code === "internal") {
      this.#events?.event("http_request_failed", { error: stackOf(thrown) });
    }
    const message = "Cannot continue the stream: internal error; see the server log";
    const body = toErrorBody(isExpected ? thrown : new NodeError("internal", message));
    this.#setChunk(encodeEvents([{ type: "error", data: [JSON.stringify(body)] }]));
    this.#end();
  }

  tick(): void {
    this.#quietMs += TICK_MS;
    if (this.#quietMs >= LIMITS.streamKeepaliveMs) this.#wake?.();
    this.#unreadyMs = this.#exchange.node.isReady() ? 0 : this.#unreadyMs + TICK_MS;
    if (this.#unreadyMs >= LIMITS.streamUnreadyMsMax) return this.fail(unready());
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#checkToken().catch((error) => this.fail(error)).finally(() => this.#isChecking = false);
  }

  async #produce(): Promise<void> {
    this.#isProducing = true;
    try {
      const events = await this.#producer.next();
      if (events === undefined) return this.#end();
      await this.#checkToken();
      if (this.#isEnded || events.length === 0) return;
      const chunk = encodeEvents(events);
      // Producers combine only short events.
      const database = events[0]!.database ?? chargedDatabase(this.#exchange.request);
      const rejection = this.#producer.isChangeFeed
        ? this.#responses.changesRejection(database, chunk.length)
        : this.#responses.queryRejection(database, chunk.length);
      if (rejection === undefined) this.#setChunk(chunk, database);
      else this.fail(rejection);
    } catch (error) {
      this.fail(error);
    } finally {
      this.#isProducing = false;
      this.#wake?.();
    }
  }

  /**
   * Authenticates the request again. Confirming the principal would not be enough, because it would miss a
   * removed admin token or signing key.
   */
  async #checkToken(): Promise<void> {
    await this.#exchange.deps.access.admit(bearerToken(this.#exchange.request));
  }

  #setChunk(chunk: Uint8Array | undefined, database?: string): void {
    this.#responses.add(this.#chunkDatabase, -(this.#chunk?.length ?? 0));
    this.#responses.add(database, chunk?.length ?? 0);
    this.#chunk = chunk;
    this.#chunkDatabase = database;
  }

  #releaseWritten(): void {
    this.#responses.add(this.#writingDatabase, -this.#writingBytes);
    this.#writingBytes = 0;
  }

  #end(): void {
    this.#wake?.();
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#onEnd();
    this.#producer.close();
  }
}

function encodeEvents(events: readonly ServerEvent[]): Uint8Array {
  const parts = events.flatMap(({ type, id, data }) => [
    `${type === undefined ? "" : `event: ${type}\n`}${id === undefined ? "" : `id: ${id}\n`}data: `,
    ...data.map(onOneLine),
    "\n\n",
  ]);
  return Buffer.concat(parts.map((part) => typeof part === "string" ? Buffer.from(part) : part));
}

/** A module can produce its own JSON. A line break in it would end the event and start a forged one. */
function onOneLine(part: Uint8Array | string): Uint8Array | string {
  if (typeof part === "string") return part;
  const bytes = Buffer.from(part.buffer, part.byteOffset, part.length);
  if (!bytes.includes(LF) && !bytes.includes(CR)) return part;
  return part.map((byte) => byte === LF || byte === CR ? SPACE : byte);
}

function stopping(): NodeError {
  return new NodeError("stopping", "Cannot continue the stream: the node is stopping; use another node");
}

function unready(): NodeError {
  const message = "Cannot continue the stream: the node has had no leader or has lagged behind it for " +
    `${LIMITS.streamUnreadyMsMax} ms; use another node`;
  return new NodeError("too_stale", message);
}
