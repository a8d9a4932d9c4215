import { Buffer } from "node:buffer";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { MESSAGE_BYTES_MAX } from "../../common/mount_messages.ts";
import { type ByteStream, writeAll } from "../../common/tcp/byte_stream.ts";
import { ChunkedDecoder } from "../../server/http/transport/chunked_decoder.ts";
import { dial } from "./dial.ts";

export interface LinkResponse {
  readonly status: number;
  /** The names are lowercase. */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
}

interface Head extends Omit<LinkResponse, "body"> {
  readonly text: string;
}

interface PendingRequest {
  readonly reject: (error: Error) => void;
  readonly timeoutMs: Milliseconds;
  readonly deadlineMs: Milliseconds;
}

/** It holds a response's head, or a whole request with a few pages. */
const BUFFER_BYTES = 64 * 1024;
const HEAD_END = "\r\n\r\n";
const CR = 0x0d;
const LF = 0x0a;
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

/** A persistent HTTP/1.1 connection for one request at a time. A call costs a fraction of the CPU time of `fetch`. */
export class HttpLink {
  /** When the last response arrived, by `performance.now()`. */
  usedMs: Milliseconds = 0;
  readonly #url: URL;
  readonly #authority: string | undefined;
  readonly #closed = new AbortController();
  readonly #buffer = new Uint8Array(BUFFER_BYTES);
  #socket: ByteStream | undefined;
  #request: PendingRequest | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerDueMs: Milliseconds = Infinity;
  /** Consecutive responses usually have the same head. */
  #lastHead: Head | undefined;

  constructor(url: URL, authority: string | undefined) {
    this.#url = url;
    this.#authority = authority;
  }

  get isOpen(): boolean {
    return !this.#closed.signal.aborted;
  }

  /** Fails the request in progress with `error`. */
  close(error: Error = new Error("the connection was closed")): void {
    clearTimeout(this.#timer);
    this.#request?.reject(error);
    this.#closed.abort();
  }

  /**
   * Any failure closes the connection.
   * @param headers complete lines, each with its line ending
   */
  post(
    path: string,
    headers: string,
    body: readonly Uint8Array[],
    timeoutMs: Milliseconds,
  ): Promise<LinkResponse> {
    const length = body.reduce((sum, part) => sum + part.length, 0);
    const head = `POST ${path} HTTP/1.1\r\n${headers}content-length: ${length}${HEAD_END}`;
    return new Promise<LinkResponse>((resolve, reject) => {
      this.#request = { reject, timeoutMs, deadlineMs: performance.now() + timeoutMs };
      if (this.#request.deadlineMs < this.#timerDueMs) this.#checkDeadline();
      this.#exchange(head, body).then((response) => {
        this.#request = undefined;
        this.usedMs = performance.now();
        resolve(response);
        if (response.headers.get("connection")?.toLowerCase() === "close") this.close();
      }, (error) => this.close(error));
    });
  }

  /** One timer serves many requests, because starting and clearing it is a large part of a small call's cost. */
  #checkDeadline(): void {
    clearTimeout(this.#timer);
    this.#timerDueMs = this.#request?.deadlineMs ?? Infinity;
    if (this.#request === undefined) return;
    const leftMs = this.#timerDueMs - performance.now();
    if (leftMs > 0) this.#timer = setTimeout(() => this.#checkDeadline(), leftMs);
    else this.close(new Error(`no response within ${Math.round(this.#request.timeoutMs)} ms`));
  }

  async #exchange(head: string, body: readonly Uint8Array[]): Promise<LinkResponse> {
    this.#socket ??= await dial(this.#url, this.#authority, this.#closed.signal);
    const buffer = this.#buffer;
    let length = ENCODER.encodeInto(head, buffer).written;
    for (const part of body) {
      if (length + part.length <= buffer.length) {
        buffer.set(part, length);
        length += part.length;
        continue;
      }
      await writeAll(this.#socket, buffer.subarray(0, length));
      await writeAll(this.#socket, part);
      length = 0;
    }
    await writeAll(this.#socket, buffer.subarray(0, length));
    return await this.#readResponse();
  }

  async #readResponse(): Promise<LinkResponse> {
    const buffer = this.#buffer;
    let end = 0;
    let headEnd = -1;
    while (headEnd < 0 && end < buffer.length) {
      end += await this.#read(buffer.subarray(end));
      headEnd = findHeadEnd(buffer.subarray(0, end));
    }
    const text = DECODER.decode(buffer.subarray(0, Math.max(0, headEnd)));
    if (this.#lastHead?.text !== text) this.#lastHead = parseHead(text);
    const { status, headers } = this.#lastHead;
    const start = headEnd + HEAD_END.length;
    if (headers.has("transfer-encoding")) {
      return { status, headers, body: await this.#readChunks(start, end) };
    }
    const length = Number(headers.get("content-length"));
    if (!(length >= end - start && length <= MESSAGE_BYTES_MAX)) {
      throw new Error(`the response has HTTP status ${status} and no valid length`);
    }
    const body = new Uint8Array(length);
    body.set(buffer.subarray(start, end));
    for (let at = end - start; at < length;) at += await this.#read(body.subarray(at));
    return { status, headers, body };
  }

  /** A node always sends a length, but a proxy may replace it. */
  async #readChunks(start: number, end: number): Promise<Uint8Array> {
    const decoder = new ChunkedDecoder();
    const chunks: Uint8Array[] = [];
    let length = 0;
    while (!decoder.isDone) {
      if (start === end) {
        start = 0;
        end = await this.#read(this.#buffer);
      }
      const { next, dataStart, dataEnd } = decoder.decode(this.#buffer, start, end);
      start = next;
      length += dataEnd - dataStart;
      if (length > MESSAGE_BYTES_MAX) throw new Error(`the response exceeds ${MESSAGE_BYTES_MAX} bytes`);
      chunks.push(this.#buffer.slice(dataStart, dataEnd));
    }
    return new Uint8Array(Buffer.concat(chunks));
  }

  async #read(into: Uint8Array): Promise<number> {
    const count = await this.#socket!.read(into);
    if (count === null) throw new Error("the connection was closed");
    return count;
  }
}

/** Returns the position of `HEAD_END`, or -1. */
function findHeadEnd(bytes: Uint8Array): number {
  let at = bytes.indexOf(CR);
  while (at >= 0 && (bytes[at + 2] !== CR || bytes[at + 3] !== LF)) at = bytes.indexOf(CR, at + 1);
  return at;
}

function parseHead(text: string): Head {
  const [statusLine = "", ...lines] = text.split("\r\n");
  const status = Number(/^HTTP\/1\.[01] (\d{3})/.exec(statusLine)?.[1]);
  if (Number.isNaN(status)) throw new Error("the response is not HTTP");
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(":");
    headers.set(line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim());
  }
  return { text, status, headers };
}
