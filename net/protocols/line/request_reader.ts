import type { ErrorCode } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { MessageError, type MessageReader } from "../../common/tcp/message_stream.ts";

/** A request whose borders are certain. What it says is looked at by `request.ts`. */
export interface RequestText {
  /** By their names in lower case. */
  readonly headers: ReadonlyMap<string, string>;
  /** What is wrong with the first line that cannot be used; the others have been read. */
  readonly problem: string | undefined;
  readonly body: Uint8Array;
  /** Bytes it took on the way. */
  readonly size: number;
}

/** Where the next request begins is not known, or whoever sent this means another protocol. */
export class RequestRejected extends MessageError {
  override name = "RequestRefused";

  constructor(readonly code: ErrorCode, reason: string, action = "read") {
    super(`Cannot ${action} the request: ${reason}`);
  }
}

const LF = 0x0a;
const CR = 0x0d;
const NOTHING = new Uint8Array(0);
/** A larger buffer is not kept for the next request. */
const KEPT_BYTES_MAX = 64 * 1024;
/** Every request begins with one of these. Strangers are told at the first byte that differs. */
const WORDS = ["query", "call"];
const FIRST_LINE = /^(query|call)[ \t]*(?::|$)/i;
const HEADER = /^([A-Za-z][\w-]*)[ \t]*:[ \t]*/;
const UTF8 = new TextDecoder("utf-8", { fatal: true });

/** Finds the requests in a stream of bytes, however it is cut into chunks. After a RequestRefused it is of no use. */
export class RequestReader implements MessageReader<RequestText> {
  readonly #bytesMax: number;
  #bytes: Uint8Array = NOTHING;
  /** Where the request under way begins. */
  #start = 0;
  #end = 0;
  /** Up to here there is no end of the head. */
  #scanned = 0;
  /** Empty lines before the request. */
  #skipped = 0;
  #head: { readonly end: number; readonly bodyLength: number; readonly lines: HeadLines } | undefined;

  /** @param bytesMax of a head, and of a body */
  constructor(bytesMax: number = LIMITS.lineBytesMax) {
    this.#bytesMax = bytesMax;
  }

  get isMidMessage(): boolean {
    return this.#start < this.#end;
  }

  /** Refuses a request without its end: it may be the half of a DELETE. */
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

  /** @throws RequestRefused */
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
    this.#mustBeginWithWord();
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

  #mustBeginWithWord(): void {
    const isOurs = WORDS.some((word) => {
      const end = Math.min(this.#end, this.#start + word.length);
      return word.startsWith(String.fromCharCode(...this.#bytes.subarray(this.#start, end)).toLowerCase());
    });
    if (!isOurs) throw notOurs();
  }

  /** @returns its length with the empty line */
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
  if (word === undefined) throw notOurs();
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
      } is no header; to go on with the one before, begin with a space`;
    } else if (headers.has(name)) {
      problem ??= `the header ${name} comes twice`;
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

/** A page in a browser can send HTTP to any port. If a connection went on after it, the body would be a request. */
function notOurs(): RequestRejected {
  return new RequestRejected(
    "bad_request",
    'it does not begin with "Query:" or "Call:"; HTTP has a port of its own',
  );
}

function isLineEnd(byte: number | undefined): boolean {
  return byte === LF || byte === CR;
}
