import type { ErrorCode } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { MessageError, type MessageReader } from "../../common/tcp/message_stream.ts";

/** A framed request that has not been validated. `request.ts` interprets it. */
export interface RequestText {
  /** Keyed by lowercase header name. */
  readonly headers: ReadonlyMap<string, string>;
  /** Describes the first invalid header line, if any. The remaining lines are still parsed. */
  readonly problem: string | undefined;
  readonly body: Uint8Array;
  /** The size of the request on the wire, in bytes. */
  readonly size: number;
}

/** Thrown when the next request boundary cannot be found or the client is using a different protocol. */
export class RequestRejected extends MessageError {
  override name = "RequestRefused";

  constructor(readonly code: ErrorCode, reason: string, action = "read") {
    super(`Cannot ${action} the request: ${reason}`);
  }
}

const LF = 0x0a;
const CR = 0x0d;
const NOTHING = new Uint8Array(0);
/** The largest buffer that is kept for reuse by the next request. */
const KEPT_BYTES_MAX = 64 * 1024;
/** Every request starts with one of these words. Other input is rejected at the first mismatching byte. */
const WORDS = ["query", "call"];
const FIRST_LINE = /^(query|call)[ \t]*(?::|$)/i;
const HEADER = /^([A-Za-z][\w-]*)[ \t]*:[ \t]*/;
const UTF8 = new TextDecoder("utf-8", { fatal: true });

/**
 * Splits a byte stream into requests, regardless of chunk boundaries. It cannot be used after throwing
 * RequestRejected.
 */
export class RequestReader implements MessageReader<RequestText> {
  readonly #bytesMax: number;
  #bytes: Uint8Array = NOTHING;
  /** The offset of the current request. */
  #start = 0;
  #end = 0;
  /** How far the search for the end of the headers has progressed. */
  #scanned = 0;
  /** Bytes of blank lines skipped before the request. */
  #skipped = 0;
  #head: { readonly end: number; readonly bodyLength: number; readonly lines: HeadLines } | undefined;

  /** @param bytesMax the size limit, applied separately to the headers and the body */
  constructor(bytesMax: number = LIMITS.lineBytesMax) {
    this.#bytesMax = bytesMax;
  }

  get isMidMessage(): boolean {
    return this.#start < this.#end;
  }

  /**
   * Rejects a request that is still incomplete when the input ends. Such a request could be a DELETE that was
   * cut off before its WHERE clause.
   */
  end(): void {
    if (!this.isMidMessage) return;
    throw new RequestRejected("bad_request", "it has no end; an empty line must follow it", "serve");
  }

  push(chunk: Uint8Array, count: number = chunk.length): void {
    if (this.#end + count > this.#bytes.length) {
      const held = this.#bytes.subarray(this.#start, this.#end);
      const needed = held.length + count;
      if (needed > this.#bytes.length) this.#bytes = new Uint8Array(needed * 2);
      this.#bytes.set(held);
      this.#start = 0;
      this.#end = held.length;
    }
    this.#bytes.set(chunk.subarray(0, count), this.#end);
    this.#end += count;
  }

  /** @throws RequestRejected */
  next(): RequestText | undefined {
    const head = this.#head ??= this.#readHead();
    if (head === undefined) return undefined;
    const end = this.#start + head.end + head.bodyLength;
    if (end > this.#end) return undefined;
    const body = this.#bytes.slice(this.#start + head.end, end);
    const size = this.#skipped + end - this.#start;
    this.#start = end;
    this.#scanned = this.#skipped = 0;
    this.#head = undefined;
    if (this.#start === this.#end && this.#bytes.length > KEPT_BYTES_MAX) this.#forgetBuffer();
    return { ...head.lines, body, size };
  }

  #forgetBuffer(): void {
    this.#bytes = NOTHING;
    this.#start = this.#end = 0;
  }

  #readHead(): { end: number; bodyLength: number; lines: HeadLines } | undefined {
    this.#skipEmptyLines();
    this.#requireKeyword();
    const end = this.#findHeadEnd();
    if (this.#skipped + (end ?? this.#end - this.#start) > this.#bytesMax) {
      throw new RequestRejected("body_too_large", `its headers are longer than ${this.#bytesMax} bytes`);
    }
    if (end === undefined) return undefined;
    const lines = parseHead(this.#bytes.subarray(this.#start, this.#start + end));
    return { end, bodyLength: bodyLength(lines.headers.get("content-length"), this.#bytesMax), lines };
  }

  #skipEmptyLines(): void {
    const before = this.#start;
    while (this.#start < this.#end && isLineEnd(this.#bytes[this.#start])) this.#start += 1;
    this.#skipped += this.#start - before;
  }

  #requireKeyword(): void {
    const isOurs = WORDS.some((word) => {
      const end = Math.min(this.#end, this.#start + word.length);
      return word.startsWith(String.fromCharCode(...this.#bytes.subarray(this.#start, end)).toLowerCase());
    });
    if (!isOurs) throw wrongProtocol();
  }

  /** @returns the length of the headers including the blank line, or undefined if they are incomplete */
  #findHeadEnd(): number | undefined {
    const bytes = this.#bytes.subarray(this.#start, this.#end);
    for (;;) {
      const lineEnd = bytes.indexOf(LF, this.#scanned);
      this.#scanned = lineEnd < 0 ? bytes.length : lineEnd;
      const next = lineEnd + (bytes[lineEnd + 1] === CR ? 2 : 1);
      if (lineEnd < 0 || next >= bytes.length) return undefined;
      if (bytes[next] === LF) return next + 1;
      this.#scanned = next;
    }
  }
}

type HeadLines = Pick<RequestText, "headers" | "problem">;

function parseHead(bytes: Uint8Array): HeadLines {
  const [first = "", ...others] = decode(bytes).trimEnd().split(/\r?\n/);
  const word = FIRST_LINE.exec(first)?.[1]?.toLowerCase();
  if (word === undefined) throw wrongProtocol();
  const headers = new Map<string, string>();
  let problem: string | undefined;
  let last = word;
  const content = first.replace(FIRST_LINE, "").trim();
  if (content !== "") headers.set(last, content);
  for (const line of others) {
    const name = HEADER.exec(line)?.[1]?.toLowerCase();
    if (/^[ \t]/.test(line)) {
      headers.set(last, `${headers.get(last) ?? ""}\n${line}`);
    } else if (name === undefined) {
      problem ??= `the line ${
        JSON.stringify(line.slice(0, 100))
      } is not a header; to continue the previous line, begin with a space`;
    } else if (headers.has(name)) {
      problem ??= `the header ${name} appears twice`;
    } else {
      headers.set(last = name, line.replace(HEADER, "").trimEnd());
    }
  }
  return { headers, problem };
}

function decode(bytes: Uint8Array): string {
  try {
    return UTF8.decode(bytes);
  } catch {
    throw new RequestRejected("bad_request", "its headers are not UTF-8");
  }
}

function bodyLength(text: string | undefined, bytesMax: number): number {
  if (text === undefined) return 0;
  if (!/^[0-9]{1,15}$/.test(text)) {
    throw new RequestRejected("bad_request", `its Content-Length is ${JSON.stringify(text.slice(0, 100))}`);
  }
  if (Number(text) <= bytesMax) return Number(text);
  throw new RequestRejected("body_too_large", `its body has ${text} bytes, and ${bytesMax} is the limit`);
}

/**
 * Returns the error for a client that uses another protocol. This error must close the connection, because a
 * web page can send an HTTP request to any port. If the connection stayed open, the server would run the HTTP
 * body as a request.
 */
function wrongProtocol(): RequestRejected {
  return new RequestRejected(
    "bad_request",
    'it does not begin with "Query:" or "Call:"; HTTP uses a different port',
  );
}

function isLineEnd(byte: number | undefined): boolean {
  return byte === LF || byte === CR;
}
