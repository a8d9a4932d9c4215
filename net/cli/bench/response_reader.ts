import { ChunkedDecoder } from "../../server/http/transport/chunked_decoder.ts";

/** The limit for a response's headers, and for the part of an error's body that is kept. Both are normally tiny. */
const KEPT_BYTES_MAX = 64 * 1024;

/** Finds the end of one HTTP/1.1 response. It discards the body unless the response is an error. */
export class ResponseReader {
  status = 0;
  /** Whether the response ends the connection, as when a node moves its clients to a serving process. */
  closes = false;
  /** The incomplete headers, and later the body of an error. */
  #kept: Uint8Array = NOTHING;
  /** The number of body bytes still expected, or their decoder. Undefined until the headers are complete. */
  #body: number | ChunkedDecoder | undefined;

  get isSuccess(): boolean {
    return this.status >= 200 && this.status < 300;
  }

  get errorBody(): string {
    return decoder.decode(this.#kept);
  }

  /** Returns whether the response is complete. Throws if it is malformed. */
  read(bytes: Uint8Array): boolean {
    if (this.#body === undefined) return this.#readHead(bytes);
    if (typeof this.#body === "number") {
      this.#keep(bytes);
      this.#body -= bytes.length;
      if (this.#body < 0) throw new Error("the server sent more than one response");
      return this.#body === 0;
    }
    for (let at = 0; at < bytes.length && !this.#body.isDone;) {
      const { next, dataStart, dataEnd } = this.#body.decode(bytes, at, bytes.length);
      this.#keep(bytes.subarray(dataStart, dataEnd));
      at = next;
    }
    return this.#body.isDone;
  }

  #readHead(bytes: Uint8Array): boolean {
    const head = this.#kept.length === 0 ? bytes : joined(this.#kept, bytes);
    const bodyStart = headEnd(head, head.length);
    if (bodyStart < 0) {
      if (head.length > KEPT_BYTES_MAX) throw new Error(`the headers exceed ${KEPT_BYTES_MAX} bytes`);
      this.#kept = new Uint8Array(head);
      return false;
    }
    this.status = (digit(head, 9) * 10 + digit(head, 10)) * 10 + digit(head, 11);
    this.closes = offsetAfter(CLOSE, head, bodyStart) >= 0;
    this.#body = contentLength(head, bodyStart) ?? new ChunkedDecoder();
    this.#kept = NOTHING;
    return this.read(head.subarray(bodyStart));
  }

  #keep(bytes: Uint8Array): void {
    if (!this.isSuccess && this.#kept.length < KEPT_BYTES_MAX) this.#kept = joined(this.#kept, bytes);
  }
}

const NOTHING = new Uint8Array(0);

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const whole = new Uint8Array(first.length + second.length);
  whole.set(first);
  whole.set(second, first.length);
  return whole;
}

const decoder = new TextDecoder();
const LENGTH = new TextEncoder().encode("content-length:");
const CLOSE = new TextEncoder().encode("connection: close");

function digit(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0x30) - 0x30;
}

/** Returns the offset after the blank line that ends the headers, or -1. */
function headEnd(bytes: Uint8Array, length: number): number {
  for (let lf = bytes.indexOf(0x0a); lf >= 0 && lf < length; lf = bytes.indexOf(0x0a, lf + 1)) {
    if (bytes[lf + 1] === 0x0d && bytes[lf + 2] === 0x0a && lf + 2 < length) return lf + 3;
  }
  return -1;
}

/** Finds the header line that starts with `start`, ignoring case. Returns the offset after that text, or -1. */
function offsetAfter(start: Uint8Array, bytes: Uint8Array, headLength: number): number {
  for (
    let line = bytes.indexOf(0x0a) + 1;
    line > 0 && line < headLength;
    line = bytes.indexOf(0x0a, line) + 1
  ) {
    let at = 0;
    while (at < start.length && ((bytes[line + at] ?? 0) | 0x20) === ((start[at] ?? 0) | 0x20)) at++;
    if (at === start.length) return line + at;
  }
  return -1;
}

function contentLength(bytes: Uint8Array, headLength: number): number | undefined {
  const start = offsetAfter(LENGTH, bytes, headLength);
  if (start < 0) return undefined;
  let value = 0;
  for (let i = start; bytes[i] !== 0x0d && i < headLength; i++) {
    if (bytes[i] !== 0x20) value = value * 10 + digit(bytes, i);
  }
  return value;
}
