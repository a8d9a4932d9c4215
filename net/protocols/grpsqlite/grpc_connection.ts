import { Buffer } from "node:buffer";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { NO_DATABASE } from "../../../core/base/resources/shared_budget.ts";
import type { ClientMemory } from "../../server/sessions/client_memory.ts";
import type { ServedConnection } from "../../common/tcp/acceptor.ts";
import type { ByteStream } from "../../common/tcp/byte_stream.ts";
import { Deadline } from "../../common/tcp/deadline.ts";
import { MessageStream, STREAM_LIMITS } from "../../common/tcp/message_stream.ts";
import { GrpcError, GrpcStatus, toGrpcError } from "./grpc_status.ts";
import {
  encodeFrame,
  encodeGoAway,
  encodeHeaderBlock,
  encodeHeaders,
  encodeSettings,
  encodeWindow,
  Flag,
  FrameType,
  PAYLOAD_BYTES_MAX,
  Setting,
  WINDOW_BYTES_DEFAULT,
  WINDOW_BYTES_MAX,
} from "./http2_frame.ts";
import { type Http2Event, Http2Reader, PREFIX_BYTES } from "./http2_reader.ts";

/** The remote end of a connection. */
export interface Caller {
  readonly address: string;
  /** True if the client presented a valid token, or if the node does not require a token. */
  isAdmitted: boolean;
}

/** Handles one call. `toGrpcError` converts any thrown error to a status for the client. */
export type CallHandler = (path: string, message: Uint8Array, caller: Caller) => Promise<Uint8Array>;

/** A response that is being sent, subject to HTTP/2 flow control. */
interface Response {
  /** The frames that precede the data. The field is emptied once the frames have been sent. */
  head: Uint8Array;
  readonly data: Uint8Array;
  sent: number;
  readonly end: Uint8Array;
  /** The deadline for the client to accept more data. */
  readonly taking: Deadline;
  /** Resolves when the response is fully sent or the client cancels it. */
  readonly over: PromiseWithResolvers<void>;
}

/** Maximum concurrent calls per connection. Clients normally send one call at a time, plus heartbeats. */
const CALLS_MAX = 32;
/**
 * The length at which error messages are truncated. A message may quote the request, but must fit in one
 * frame after percent-encoding.
 */
const ERROR_LENGTH_MAX = 1_000;
const ENHANCE_YOUR_CALM = 11;
const EVENTS_PER_TURN = 32;
const NOTHING = new Uint8Array(0);
const HEADERS = [[":status", "200"], ["content-type", "application/grpc"]] as const;
const HEAD = encodeHeaderBlock(HEADERS);
const END = encodeHeaderBlock([["grpc-status", String(GrpcStatus.ok)]]);

/**
 * The initial SETTINGS and WINDOW_UPDATE frames. The flow-control windows are large enough for a whole
 * message. Total memory use across clients is limited separately, by the server's memory budget.
 */
const OPENING = Buffer.concat([
  encodeSettings([[Setting.streamsMax, CALLS_MAX], [Setting.windowBytes, LIMITS.requestBodyBytesMax * 2]]),
  encodeWindow(0, WINDOW_BYTES_MAX - WINDOW_BYTES_DEFAULT),
]);

/** Serves unary gRPC calls on one socket (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md). */
export class GrpcConnection implements ServedConnection {
  readonly #reader = new Http2Reader();
  readonly #stream: MessageStream<Http2Event>;
  readonly #respond: CallHandler;
  readonly #caller: Caller;
  readonly #memory: ClientMemory;
  /** IDs of the streams that are awaiting a response. */
  readonly #calls = new Set<number>();
  /**
   * Number of calls in progress. A call still counts if the client has reset it or is not reading its
   * response.
   */
  #servedCount = 0;
  /** Total request size of the calls in progress. */
  #servedBytes = 0;
  readonly #responses = new Map<number, Response>();
  /**
   * The flow-control state, in bytes. These three fields hold the connection's window, the initial window of
   * a stream, and the window increments of each open stream.
   */
  #window = WINDOW_BYTES_DEFAULT;
  #streamWindow = WINDOW_BYTES_DEFAULT;
  readonly #streamWindows = new Map<number, number>();
  #writing: Promise<void> = Promise.resolve();
  /** The last stream that will be served. `drain` sets it and sends it to the client in GOAWAY. */
  #lastStreamId = Infinity;

  constructor(socket: ByteStream, address: string, response: CallHandler, memory: ClientMemory) {
    this.#stream = new MessageStream(socket, STREAM_LIMITS, memory.unauthenticated, this.#reader);
    this.#caller = { address, isAdmitted: false };
    this.#respond = response;
    this.#memory = memory;
  }

  get isEvictable(): boolean {
    return !this.#caller.isAdmitted && this.#servedCount === 0;
  }

  async run(): Promise<void> {
    try {
      await this.#write(OPENING);
      for (let event, count = 1; (event = await this.#stream.next()) !== undefined; count++) {
        await this.#take(event);
        this.#release();
        this.#closeIfDrained();
        if (count % EVENTS_PER_TURN === 0) await this.#stream.endTurn();
      }
      if (this.#stream.refusal !== undefined) {
        await this.#write(encodeGoAway(this.#reader.lastStreamId, ENHANCE_YOUR_CALM));
        await this.#stream.linger();
      }
    } catch {
      // The client disconnected or stopped reading.
    }
    this.#stream.close();
  }

  drain(): void {
    this.#lastStreamId = this.#reader.lastStreamId;
    this.#write(encodeGoAway(this.#lastStreamId, 0)).catch(() => {});
    this.#closeIfDrained();
  }

  #closeIfDrained(): void {
    if (this.#lastStreamId === Infinity || this.#calls.size > 0 || this.#reader.isReceivingCalls) return;
    const close = (): void => this.#stream.close();
    this.#writing.then(close, close);
  }

  close(): void {
    this.#stream.close();
  }

  expire(nowMs: Milliseconds): void {
    this.#stream.expire(nowMs);
    for (const { taking } of this.#responses.values()) {
      if (taking.hasPassed(nowMs)) return this.#stream.close();
    }
  }

  async #take(event: Http2Event): Promise<void> {
    const { bodyBytes } = this.#reader;
    if (bodyBytes > WINDOW_BYTES_MAX / 2) {
      this.#reader.bodyBytes = 0;
      await this.#write(encodeWindow(0, bodyBytes));
    }
    switch (event.kind) {
      case "call": {
        if (event.streamId > this.#lastStreamId) return;
        const served = this.#serve(event);
        // If the call exceeds the concurrency limit, it is rejected. Wait until the rejection has been sent.
        // Otherwise, rejections would pile up for a client that has stopped reading.
        return this.#servedCount > CALLS_MAX ? await served : undefined;
      }
      case "ping":
        return await this.#write(encodeFrame(FrameType.ping, Flag.acknowledges, 0, event.content));
      case "settings":
        this.#streamWindow = event.windowBytes ?? this.#streamWindow;
        await this.#write(encodeFrame(FrameType.settings, Flag.acknowledges, 0, NOTHING));
        return await this.#sendResponses();
      case "window":
        this.#widen(event.streamId, event.bytes);
        return await this.#sendResponses();
      case "reset":
        return this.#forget(event.streamId);
      case "other":
        return;
    }
  }

  #widen(streamId: number, bytes: number): void {
    if (streamId === 0) this.#window += bytes;
    else if (this.#calls.has(streamId) || this.#reader.isReceiving(streamId)) {
      this.#streamWindows.set(streamId, (this.#streamWindows.get(streamId) ?? 0) + bytes);
    }
  }

  #forget(streamId: number): void {
    this.#calls.delete(streamId);
    this.#responses.get(streamId)?.over.resolve();
    this.#responses.delete(streamId);
    this.#streamWindows.delete(streamId);
  }

  /** The returned promise never rejects. */
  async #serve({ streamId, path, body }: Http2Event & { readonly kind: "call" }): Promise<void> {
    const isTooMany = this.#servedCount >= CALLS_MAX;
    const bytes = body?.length ?? 0;
    this.#servedCount++;
    this.#servedBytes += bytes;
    this.#calls.add(streamId);
    const response = await this.#responseTo(streamId, path, isTooMany ? undefined : body);
    if (this.#caller.isAdmitted) this.#stream.moveTo(this.#memory.requests, NO_DATABASE);
    const { responses } = this.#memory;
    responses.add(NO_DATABASE, response.data.length);
    // The client may have reset the stream in the meantime.
    if (this.#calls.has(streamId)) {
      this.#responses.set(streamId, response);
      await this.#sendResponses().catch(() => this.#stream.close());
      await response.over.promise;
    }
    responses.add(NO_DATABASE, -response.data.length);
    this.#servedCount--;
    this.#servedBytes -= bytes;
    this.#release();
    this.#closeIfDrained();
  }

  async #responseTo(streamId: number, path: string, body: Uint8Array | undefined): Promise<Response> {
    try {
      if (body === undefined) throw limitExceeded();
      const rejection = this.#memory.responses.refusal(NO_DATABASE);
      if (rejection !== undefined) throw rejection;
      const message = await this.#respond(path, messageOf(body), this.#caller);
      const data = withPrefix(message);
      return responseOf(encodeHeaders(streamId, HEAD, false), data, encodeHeaders(streamId, END, true));
    } catch (error) {
      const { status, message } = toGrpcError(error);
      // gRPC requires percent-encoding for "%" and for everything outside printable ASCII.
      const text = message.slice(0, ERROR_LENGTH_MAX).toWellFormed().replace(
        /[^\x20-\x24\x26-\x7e]+/g,
        encodeURIComponent,
      );
      const rejection = [...HEADERS, ["grpc-status", String(status)], ["grpc-message", text]] as const;
      const head = encodeHeaders(streamId, encodeHeaderBlock(rejection), true);
      // Reset the stream after a rejection, because the client may still be sending.
      const end = body === undefined ? encodeFrame(FrameType.reset, 0, streamId, new Uint8Array(4)) : NOTHING;
      return responseOf(head, NOTHING, end);
    }
  }

  /** Sends as much pending response data as the flow-control windows allow. */
  async #sendResponses(): Promise<void> {
    const frames: Uint8Array[] = [];
    for (const [streamId, response] of this.#responses) {
      frames.push(response.head);
      response.head = NOTHING;
      const { data, end } = response;
      while (response.sent < data.length) {
        const space = this.#streamWindow + (this.#streamWindows.get(streamId) ?? 0) - response.sent;
        const bytes = Math.min(PAYLOAD_BYTES_MAX, this.#window, space);
        if (bytes <= 0) break;
        const payload = data.subarray(response.sent, response.sent + bytes);
        frames.push(encodeFrame(FrameType.data, 0, streamId, payload));
        response.sent += payload.length;
        response.taking.set(LIMITS.responseWriteMsMax);
        this.#window -= payload.length;
      }
      if (response.sent < data.length) continue;
      frames.push(end);
      this.#forget(streamId);
    }
    if (frames.length > 0) await this.#write(Buffer.concat(frames));
  }

  /** Serializes writes to the socket. */
  #write(bytes: Uint8Array): Promise<void> {
    return this.#writing = this.#writing.then(() => this.#stream.write(bytes));
  }

  #release(): void {
    this.#stream.releaseAllBut(this.#reader.heldBytes + this.#servedBytes);
  }
}

function responseOf(head: Uint8Array, data: Uint8Array, end: Uint8Array): Response {
  const taking = new Deadline();
  taking.set(LIMITS.responseWriteMsMax);
  return { head, data, sent: 0, end, taking, over: Promise.withResolvers() };
}

/** Extracts the single message from a request body. */
function messageOf(body: Uint8Array): Uint8Array {
  const length = body.length < PREFIX_BYTES ? -1 : new DataView(body.buffer, body.byteOffset).getUint32(1);
  if (length !== body.length - PREFIX_BYTES) {
    throw new GrpcError(GrpcStatus.invalidArgument, "The request must contain exactly one message");
  }
  if (body[0] !== 0) throw new GrpcError(GrpcStatus.unimplemented, "Compressed messages are not supported");
  return body.subarray(PREFIX_BYTES);
}

function withPrefix(message: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(PREFIX_BYTES + message.length);
  new DataView(bytes.buffer).setUint32(1, message.length);
  bytes.set(message, PREFIX_BYTES);
  return bytes;
}

function limitExceeded(): GrpcError {
  return new GrpcError(
    GrpcStatus.resourceExhausted,
    `The request has more than ${LIMITS.requestBodyBytesMax} bytes, or ${CALLS_MAX} calls are already in progress; ` +
      "change fewer pages per transaction",
  );
}
