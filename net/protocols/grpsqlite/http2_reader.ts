import { Buffer } from "node:buffer";
import { LIMITS } from "../../../core/base/limits.ts";
import { MessageError, type MessageReader } from "../../common/tcp/message_stream.ts";
import { HeaderDecoder } from "./header_decoder.ts";
import { Flag, FrameType, HEAD_BYTES, PAYLOAD_BYTES_MAX, Setting } from "./http2_frame.ts";

/** An event decoded from the client's frames. */
export type Http2Event =
  | {
    readonly kind: "call";
    readonly streamId: number;
    readonly path: string;
    /** Undefined if the body exceeds the size limit. */
    readonly body: Uint8Array | undefined;
  }
  /** Settings and pings must be acknowledged. */
  | { readonly kind: "settings"; readonly windowBytes: number | undefined }
  | { readonly kind: "ping"; readonly content: Uint8Array }
  /** The client accepts `bytes` more bytes on the stream, or on the whole connection if `streamId` is 0. */
  | { readonly kind: "window"; readonly streamId: number; readonly bytes: number }
  | { readonly kind: "reset"; readonly streamId: number }
  /** A frame that needs no action: late data, PRIORITY, GOAWAY or an unknown type. */
  | { readonly kind: "other" };

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  readonly payload: Uint8Array;
}

interface OpenCall {
  readonly path: string;
  /**
   * A growable buffer that receives a copy of each frame's data. Storing the frames separately would add
   * about 100 bytes of overhead to each frame, however small.
   */
  body: Uint8Array;
  length: number;
}

const PREFACE = new TextEncoder().encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
/** Size of the gRPC message prefix: a compression flag and the message length. */
export const PREFIX_BYTES = 5;
const BODY_BYTES_MAX = LIMITS.requestBodyBytesMax + PREFIX_BYTES;
/**
 * Maximum number of partially received calls. The server advertises a lower limit, but a client may send
 * calls before it receives that setting.
 */
const CALLS_MAX = 256;
/** Guards against CONTINUATION floods. The largest allowed header block fits in three full frames. */
const CONTINUATIONS_MAX = 8;
const NOTHING = new Uint8Array(0);
const OTHER = { kind: "other" } as const;

/** Parses the bytes from an HTTP/2 client into calls and control events, regardless of chunk boundaries. */
export class Http2Reader implements MessageReader<Http2Event> {
  #chunk: Uint8Array = NOTHING;
  /** The buffer being filled: first the preface, then each frame's header and payload in turn. */
  #part = new Uint8Array(PREFACE.length);
  #filled = 0;
  #head: Omit<Frame, "payload"> | undefined;
  #hasBegun = false;
  readonly #decoder = new HeaderDecoder();
  /** An incomplete header block that continues in the next frame. */
  #block: Frame | undefined;
  #continuationCount = 0;
  readonly #calls = new Map<number, OpenCall>();
  lastStreamId = 0;
  /** Body bytes received, which count against the connection's flow-control window. */
  bodyBytes = 0;

  get isMidMessage(): boolean {
    return !this.#hasBegun || this.#filled > 0 || this.#head !== undefined || this.#calls.size > 0;
  }

  isReceiving(streamId: number): boolean {
    return this.#calls.has(streamId);
  }

  get isReceivingCalls(): boolean {
    return this.#calls.size > 0;
  }

  /** The number of bytes buffered for incomplete calls. */
  get heldBytes(): number {
    let bytes = this.#block?.payload.length ?? 0;
    for (const { path, length } of this.#calls.values()) bytes += path.length + length;
    return bytes;
  }

  push(chunk: Uint8Array, end: number): void {
    this.#chunk = chunk.subarray(0, end);
  }

  /** @throws MessageError */
  next(): Http2Event | undefined {
    for (;;) {
      const part = this.#nextPart();
      if (part === undefined) return undefined;
      const event = this.#takePart(part);
      if (event !== undefined) return event;
    }
  }

  /** Returns the expected preface, header or payload once it has fully arrived. */
  #nextPart(): Uint8Array | undefined {
    const taken = this.#chunk.subarray(0, this.#part.length - this.#filled);
    this.#part.set(taken, this.#filled);
    this.#filled += taken.length;
    this.#chunk = this.#chunk.subarray(taken.length);
    return this.#filled < this.#part.length ? undefined : this.#part;
  }

  #expect(bytes: number): void {
    this.#part = new Uint8Array(bytes);
    this.#filled = 0;
  }

  #takePart(part: Uint8Array): Http2Event | undefined {
    const head = this.#head;
    if (head !== undefined) {
      this.#head = undefined;
      this.#expect(HEAD_BYTES);
      return this.#takeFrame({ ...head, payload: part });
    }
    if (!this.#hasBegun) {
      if (part.some((byte, i) => byte !== PREFACE[i])) {
        throw rejected("it does not begin with the HTTP/2 connection preface");
      }
      this.#hasBegun = true;
      this.#expect(HEAD_BYTES);
      return undefined;
    }
    const view = new DataView(part.buffer);
    const length = view.getUint32(0) >>> 8;
    if (length > PAYLOAD_BYTES_MAX) throw rejected(`a frame has ${length} bytes`);
    this.#head = { type: part[3]!, flags: part[4]!, streamId: view.getUint32(5) % 2 ** 31 };
    this.#expect(length);
    return undefined;
  }

  #takeFrame(frame: Frame): Http2Event | undefined {
    const { type, flags, streamId, payload } = frame;
    if ((this.#block !== undefined) !== (type === FrameType.continuation)) {
      throw rejected("headers are interrupted");
    }
    switch (type) {
      case FrameType.headers:
        return this.#takeHeaders({ ...frame, payload: contentOf(frame) });
      case FrameType.continuation:
        return this.#takeHeaders(this.#joined(frame));
      case FrameType.data:
        return this.#takeData(frame);
      case FrameType.reset:
        this.#calls.delete(streamId);
        return { kind: "reset", streamId };
      case FrameType.settings:
        return (flags & Flag.acknowledges) === 0
          ? { kind: "settings", windowBytes: windowOf(payload) }
          : OTHER;
      case FrameType.ping:
        return (flags & Flag.acknowledges) === 0 ? { kind: "ping", content: payload } : OTHER;
      case FrameType.window:
        return { kind: "window", streamId, bytes: readUint32(payload, 0) % 2 ** 31 };
      default:
        return OTHER;
    }
  }

  #joined({ flags, streamId, payload }: Frame): Frame {
    const begun = this.#block!;
    const length = begun.payload.length + payload.length;
    if (streamId !== begun.streamId) throw rejected("headers are interrupted");
    if (++this.#continuationCount > CONTINUATIONS_MAX) {
      throw rejected("the headers of a call have too many frames");
    }
    if (length > LIMITS.requestHeadBytesMax) {
      throw rejected(`the headers of a call have more than ${length} bytes`);
    }
    return { ...begun, flags: begun.flags | flags, payload: Buffer.concat([begun.payload, payload]) };
  }

  #takeHeaders(frame: Frame): Http2Event | undefined {
    const { flags, streamId, payload } = frame;
    const isComplete = (flags & Flag.endHeaders) !== 0;
    this.#block = isComplete ? undefined : frame;
    if (!isComplete) return undefined;
    this.#continuationCount = 0;
    const headers = this.#decoder.decode(payload);
    if (streamId > this.lastStreamId) {
      if (streamId % 2 === 0 || this.#calls.size === CALLS_MAX) throw rejected("too many concurrent calls");
      this.lastStreamId = streamId;
      // Block cross-origin requests by requiring the gRPC content type. A browser lets any web page send a
      // cross-origin request, but only with certain other content types.
      const isGrpc = headers.get("content-type")?.startsWith("application/grpc") === true;
      const path = isGrpc ? headers.get(":path") ?? "" : "without content-type: application/grpc";
      this.#calls.set(streamId, { path, body: NOTHING, length: 0 });
    }
    return (flags & Flag.endStream) === 0 ? undefined : this.#end(streamId);
  }

  #takeData(frame: Frame): Http2Event | undefined {
    const { flags, streamId } = frame;
    this.bodyBytes += frame.payload.length;
    const call = this.#calls.get(streamId);
    // The stream was rejected or reset while this frame was in flight.
    if (call === undefined) return OTHER;
    const content = contentOf(frame);
    if (call.length + content.length > BODY_BYTES_MAX) {
      this.#calls.delete(streamId);
      return { kind: "call", streamId, path: call.path, body: undefined };
    }
    append(call, content);
    return (flags & Flag.endStream) === 0 ? undefined : this.#end(streamId);
  }

  #end(streamId: number): Http2Event | undefined {
    const call = this.#calls.get(streamId);
    if (call === undefined) return undefined;
    this.#calls.delete(streamId);
    return { kind: "call", streamId, path: call.path, body: call.body.subarray(0, call.length) };
  }
}

function append(call: OpenCall, content: Uint8Array): void {
  const length = call.length + content.length;
  if (length > call.body.length) {
    const grown = new Uint8Array(Math.max(length, Math.min(2 * call.body.length, BODY_BYTES_MAX)));
    grown.set(call.body);
    call.body = grown;
  }
  call.body.set(content, call.length);
  call.length = length;
}

/** Returns a frame's payload without the padding and priority fields. */
function contentOf({ type, flags, payload }: Frame): Uint8Array {
  const isPadded = (flags & Flag.padded) !== 0;
  const start = (isPadded ? 1 : 0) + (type === FrameType.headers && (flags & Flag.hasPriority) !== 0 ? 5 : 0);
  const end = payload.length - (isPadded ? payload[0] ?? 0 : 0);
  if (end < start) throw rejected("a frame is shorter than its padding");
  return payload.subarray(start, end);
}

function windowOf(settings: Uint8Array): number | undefined {
  let bytes: number | undefined;
  for (let at = 0; at + 6 <= settings.length; at += 6) {
    if (settings[at]! * 256 + settings[at + 1]! === Setting.windowBytes) bytes = readUint32(settings, at + 2);
  }
  return bytes;
}

function readUint32(bytes: Uint8Array, offset: number): number {
  if (bytes.length < offset + 4) throw rejected("a frame is too short");
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(offset);
}

function rejected(reason: string): MessageError {
  return new MessageError(`Cannot serve the connection: ${reason}`);
}
