/**
 * WebSocket framing (RFC 6455) for binary messages without extensions. Both ends of the call socket use it, because the
 * client can import no package, and a serving process lacks a permission that the `ws` package needs.
 */

export const Opcode = { continuation: 0, binary: 2, close: 8, ping: 9, pong: 10 } as const;

/** The space that `frameAround` needs before a payload. */
export const FRAME_HEAD_BYTES_MAX = 14;

/** A server proves that it read the handshake by hashing the client's key with this suffix. */
export const ACCEPT_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

const CLOSE_CODES = { normal: 1_000, invalid: 1_002, notUtf8: 1_007, tooLarge: 1_009 } as const;
const CONTROL_BYTES_MAX = 125;
const FINAL_BIT = 0x80;
const RESERVED_BITS = 0x70;
const MASKED_BIT = 0x80;
const MASK_BYTES = 4;
/** These values of the length field mean that the length follows in 2 or 8 bytes. */
const LENGTH_16 = 126;
const LENGTH_64 = 127;

type CloseReason = keyof typeof CLOSE_CODES;

/** The peer violated the protocol, so the connection must be closed. */
export class InvalidMessage extends Error {
  readonly reason: CloseReason;

  /** @param message becomes the text of the Close frame, so it must be short ASCII */
  constructor(message: string, reason: CloseReason = "invalid") {
    super(message);
    this.reason = reason;
  }
}

/**
 * Turns the bytes after the first `FRAME_HEAD_BYTES_MAX` into a frame in place.
 * @param mask a random 32-bit number in a client, and undefined in a server
 */
export function frameAround(bytes: Uint8Array, opcode: number, mask?: number): Uint8Array {
  let at = FRAME_HEAD_BYTES_MAX;
  const length = bytes.length - at;
  if (mask !== undefined) {
    for (let shift = 0; shift < 32; shift += 8) bytes[--at] = mask >>> shift;
    applyMask(bytes, FRAME_HEAD_BYTES_MAX, bytes.length);
  }
  const lengthField = length < LENGTH_16 ? length : length < 2 ** 16 ? LENGTH_16 : LENGTH_64;
  for (let count = 0; count < lengthBytesOf(lengthField); count++) {
    bytes[--at] = count < 4 ? length >>> (8 * count) : 0;
  }
  bytes[--at] = (mask === undefined ? 0 : MASKED_BIT) | lengthField;
  bytes[--at] = FINAL_BIT | opcode;
  return bytes.subarray(at);
}

export function frameOf(opcode: number, payload: ArrayLike<number>, mask?: number): Uint8Array {
  const bytes = new Uint8Array(FRAME_HEAD_BYTES_MAX + payload.length);
  bytes.set(payload, FRAME_HEAD_BYTES_MAX);
  return frameAround(bytes, opcode, mask);
}

export function closeFrame(cause: "normal" | InvalidMessage, mask?: number): Uint8Array {
  const [code, text] = cause === "normal"
    ? [CLOSE_CODES.normal, ""]
    : [CLOSE_CODES[cause.reason], cause.message];
  const payload = [code >> 8, code & 0xff, ...new TextEncoder().encode(text)];
  return frameOf(Opcode.close, payload.slice(0, CONTROL_BYTES_MAX), mask);
}

/** Returns the text of a Close frame. Throws InvalidMessage if its status or text is invalid. */
export function closeTextOf(payload: Uint8Array): string {
  if (payload.length === 0) return "";
  const code = payload.length < 2 ? 0 : payload[0]! << 8 | payload[1]!;
  // 1004 to 1006 are reserved, and must not be sent.
  const isDefined = code >= 1_000 && code <= 1_014 && (code < 1_004 || code > 1_006);
  if (!isDefined && (code < 3_000 || code >= 5_000)) {
    throw new InvalidMessage("a Close frame has no valid status");
  }
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(payload.subarray(2));
  } catch {
    throw new InvalidMessage("a Close frame's text is not UTF-8", "notUtf8");
  }
}

function lengthBytesOf(lengthField: number): number {
  return lengthField < LENGTH_16 ? 0 : lengthField === LENGTH_16 ? 2 : 8;
}

/** The mask is in the four bytes before `start`. */
function applyMask(bytes: Uint8Array, start: number, end: number): void {
  for (let at = start; at < end; at++) bytes[at]! ^= bytes[start - MASK_BYTES + ((at - start) & 3)]!;
}

/** Collects chunks in one buffer, so that many tiny chunks take no more memory than a large one. */
class JoinedChunks {
  #bytes = new Uint8Array(0);
  length = 0;

  /** @param expectedLength the final length, if it is known */
  append(chunk: Uint8Array, expectedLength = 0): void {
    const length = this.length + chunk.length;
    if (length > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(length, expectedLength || 2 * this.#bytes.length));
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    this.#bytes.set(chunk, this.length);
    this.length = length;
  }

  take(): Uint8Array {
    const bytes = this.#bytes.subarray(0, this.length);
    this.#bytes = new Uint8Array(0);
    this.length = 0;
    return bytes;
  }
}

export interface FrameReaderOptions {
  /** Whether the frames come from a client. */
  readonly isMasked: boolean;
  readonly messageBytesMax: number;
  /** Receives each whole message and each control frame. It may keep the payload. */
  readonly onMessage: (opcode: number, payload: Uint8Array) => void;
}

/** Splits a byte stream into messages. It modifies and keeps the chunks. */
export class FrameReader {
  readonly #options: FrameReaderOptions;
  /** The start of an incomplete frame, and the length at which parsing can continue. */
  readonly #held = new JoinedChunks();
  #neededBytes = 0;
  /** The start of a message that has several frames. A proxy may split any message. */
  #fragments: JoinedChunks | undefined;

  constructor(options: FrameReaderOptions) {
    this.#options = options;
  }

  /** The size of the incomplete message. */
  get heldBytes(): number {
    return this.#held.length + (this.#fragments?.length ?? 0);
  }

  /** @throws InvalidMessage */
  push(chunk: Uint8Array): void {
    let at = 0;
    while (this.#held.length > 0 && at < chunk.length) {
      const missing = chunk.subarray(at, at + this.#neededBytes - this.#held.length);
      at += missing.length;
      this.#held.append(missing, this.#neededBytes);
      if (this.#held.length === this.#neededBytes) this.#readAll(this.#held.take(), 0);
    }
    this.#readAll(chunk, at);
  }

  #readAll(bytes: Uint8Array, from: number): void {
    for (let at = from; at < bytes.length;) {
      const end = this.#read(bytes, at);
      if (end > bytes.length) {
        this.#neededBytes = end - at;
        this.#held.append(bytes.subarray(at), this.#neededBytes);
      }
      at = end;
    }
  }

  /** Returns the end of the frame, or a position beyond the input if the frame is incomplete. */
  #read(bytes: Uint8Array, at: number): number {
    const { isMasked, messageBytesMax } = this.#options;
    if (at + 2 > bytes.length) return at + 2;
    const first = bytes[at]!;
    const second = bytes[at + 1]!;
    if ((first & RESERVED_BITS) !== 0) throw new InvalidMessage("a WebSocket frame uses an extension");
    if (((second & MASKED_BIT) !== 0) !== isMasked) {
      throw new InvalidMessage(`a WebSocket frame is ${isMasked ? "not " : ""}masked`);
    }
    const lengthBytes = lengthBytesOf(second & ~MASKED_BIT);
    const start = at + 2 + lengthBytes + (isMasked ? MASK_BYTES : 0);
    if (start > bytes.length) return start;
    let length = lengthBytes === 0 ? second & ~MASKED_BIT : 0;
    for (let count = 0; count < lengthBytes; count++) length = length * 256 + bytes[at + 2 + count]!;
    const opcode = first & 0x0f;
    const isControl = opcode >= Opcode.close;
    if (isControl && length > CONTROL_BYTES_MAX) {
      throw new InvalidMessage("a WebSocket control frame is too large");
    }
    if (!isControl && length + (this.#fragments?.length ?? 0) > messageBytesMax) {
      throw new InvalidMessage(
        `a WebSocket message is too large; the limit is ${messageBytesMax} bytes`,
        "tooLarge",
      );
    }
    const end = start + length;
    if (end > bytes.length) return end;
    if (isMasked) applyMask(bytes, start, end);
    const isFinal = (first & FINAL_BIT) !== 0;
    if (isControl) this.#onControl(opcode, isFinal, bytes.subarray(start, end));
    else this.#onData(opcode, isFinal, bytes.subarray(start, end));
    return end;
  }

  #onControl(opcode: number, isFinal: boolean, payload: Uint8Array): void {
    if (!isFinal || opcode > Opcode.pong) throw new InvalidMessage("a WebSocket control frame is invalid");
    this.#options.onMessage(opcode, payload);
  }

  #onData(opcode: number, isFinal: boolean, payload: Uint8Array): void {
    if (opcode !== (this.#fragments === undefined ? Opcode.binary : Opcode.continuation)) {
      throw new InvalidMessage(`a WebSocket frame has the unexpected opcode ${opcode}`);
    }
    if (isFinal && this.#fragments === undefined) return this.#options.onMessage(opcode, payload);
    const fragments = this.#fragments ??= new JoinedChunks();
    fragments.append(payload);
    if (!isFinal) return;
    this.#fragments = undefined;
    this.#options.onMessage(Opcode.binary, fragments.take());
  }
}
