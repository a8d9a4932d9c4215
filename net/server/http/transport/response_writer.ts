import type { ConnectionIo } from "./connection_io.ts";
import type { HttpVersion } from "./head_parser.ts";
import { bodyLength, type HttpResponse, isStream, type StreamBody } from "../http_message.ts";
import { pooledBytes } from "../../../../core/base/collections/byte_pool.ts";

const STATUS_TEXT: Readonly<Record<number, string>> = {
  200: "OK",
  201: "Created",
  204: "No Content",
  302: "Found",
  304: "Not Modified",
  308: "Permanent Redirect",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  408: "Request Timeout",
  409: "Conflict",
  410: "Gone",
  413: "Content Too Large",
  415: "Unsupported Media Type",
  417: "Expectation Failed",
  422: "Unprocessable Content",
  431: "Request Header Fields Too Large",
  499: "Client Closed Request",
  500: "Internal Server Error",
  501: "Not Implemented",
  503: "Service Unavailable",
  504: "Gateway Timeout",
  505: "HTTP Version Not Supported",
  507: "Insufficient Storage",
};

/**
 * Responses with these statuses omit content-length. On a 304, that header would have to state the length of
 * the client's cached file.
 */
const HAS_NO_LENGTH: ReadonlySet<number> = new Set([204, 304]);

/** A response up to this size is copied into one buffer with its head and sent in a single write. */
const ONE_WRITE_BYTES = 64 * 1024;

const HEAD_ENCODER = new TextEncoder();

export interface ResponseFacts {
  /**
   * The request's HTTP version. HTTP/1.0 has no chunked encoding, so the server ends a stream of unknown
   * length by closing the connection.
   */
  readonly version: HttpVersion;
  readonly isHead: boolean;
  readonly closes: boolean;
  /** The value of the date header; see RFC 9110 section 6.6.1. */
  readonly date: string;
}

/** A streamed response failed partway. The connection must be closed so that the client detects the failure. */
class StreamFailed extends Error {}

/** Sends a response. Rejects if the client disconnects, or with StreamFailed if the body's source fails. */
export function writeResponse(
  io: ConnectionIo,
  response: HttpResponse,
  facts: ResponseFacts,
): Promise<void> {
  const { body } = response;
  return isStream(body) ? writeStream(io, response, body, facts) : writeParts(io, response, body, facts);
}

async function writeStream(
  io: ConnectionIo,
  response: HttpResponse,
  body: StreamBody,
  facts: ResponseFacts,
): Promise<void> {
  const head = HEAD_ENCODER.encode(formatHead(response, body.length, facts));
  try {
    await io.write(head);
    if (facts.isHead) return;
    if (body.length !== undefined) await writeExactly(io, body, body.length);
    else if (facts.version === "1.0") await writeToEnd(io, body);
    else await writeChunked(io, body);
  } finally {
    await body.chunks.return?.();
  }
}

/** Formats the status line and headers, including the final empty line. */
function formatHead(response: HttpResponse, length: number | undefined, facts: ResponseFacts): string {
  const reason = STATUS_TEXT[response.status] ?? "";
  let head = `HTTP/1.1 ${response.status} ${reason}\r\ndate: ${facts.date}\r\n`;
  for (const line of response.headers) head += line + "\r\n";
  if (facts.closes) head += "connection: close\r\n";
  else if (facts.version === "1.0") head += "connection: keep-alive\r\n";
  if (length === undefined) {
    return head + (facts.version === "1.0" ? "" : "transfer-encoding: chunked\r\n") + "\r\n";
  }
  return HAS_NO_LENGTH.has(response.status) ? head + "\r\n" : head + "content-length: " + length + "\r\n\r\n";
}

function writeParts(
  io: ConnectionIo,
  response: HttpResponse,
  parts: readonly (Uint8Array | string)[],
  facts: ResponseFacts,
): Promise<void> {
  const length = bodyLength(parts);
  const head = formatHead(response, length, facts);
  const sent = facts.isHead ? [] : parts;
  if (head.length + length <= ONE_WRITE_BYTES) return io.write(join(head, sent, length));
  return writeEach(io, head, sent);
}

async function writeEach(
  io: ConnectionIo,
  head: string,
  sent: readonly (Uint8Array | string)[],
  pauseMsMax?: StreamBody["pauseMsMax"],
): Promise<void> {
  await io.write(HEAD_ENCODER.encode(head), pauseMsMax);
  for (const part of sent) {
    await io.write(typeof part === "string" ? HEAD_ENCODER.encode(part) : part, pauseMsMax);
  }
}

/** Adjacent strings are encoded together, because most of the encoder's cost is per-call overhead. */
function join(head: string, parts: readonly (Uint8Array | string)[], length: number): Uint8Array {
  const bytes = pooledBytes(head.length + length);
  let text = head;
  let at = 0;
  const flush = (): void => {
    if (text === "") return;
    HEAD_ENCODER.encodeInto(text, at === 0 ? bytes : bytes.subarray(at));
    at += text.length;
    text = "";
  };
  for (const part of parts) {
    if (typeof part === "string") {
      text += part;
      continue;
    }
    flush();
    bytes.set(part, at);
    at += part.length;
  }
  flush();
  return parts.length === 0 ? bytes.subarray(0, at) : bytes;
}

/**
 * Fails if the stream's size differs from the declared length, which would corrupt the framing of later
 * responses.
 */
async function writeExactly(io: ConnectionIo, body: StreamBody, length: number): Promise<void> {
  let remaining = length;
  for (;;) {
    const chunk = await nextChunk(io, body);
    if (chunk === undefined) break;
    remaining -= chunk.length;
    if (remaining < 0) throw new StreamFailed(`The stream is longer than its declared ${length} bytes`);
    await io.write(chunk, body.pauseMsMax);
  }
  if (remaining > 0) {
    throw new StreamFailed(`The stream ended ${remaining} bytes before its declared length`);
  }
}

async function writeChunked(io: ConnectionIo, body: StreamBody): Promise<void> {
  for (;;) {
    const chunk = await nextChunk(io, body);
    if (chunk === undefined) break;
    // A chunk of length 0 would end the body.
    if (chunk.length === 0) continue;
    const [size, parts] = [chunk.length.toString(16) + "\r\n", [chunk, "\r\n"]];
    if (chunk.length <= ONE_WRITE_BYTES) {
      await io.write(join(size, parts, bodyLength(parts)), body.pauseMsMax);
    } else await writeEach(io, size, parts, body.pauseMsMax);
  }
  await io.write(HEAD_ENCODER.encode("0\r\n\r\n"), body.pauseMsMax);
}

async function writeToEnd(io: ConnectionIo, body: StreamBody): Promise<void> {
  for (let chunk = await nextChunk(io, body); chunk !== undefined; chunk = await nextChunk(io, body)) {
    await io.write(chunk, body.pauseMsMax);
  }
}

/**
 * Waits for the next chunk of the response body. The connection's deadline is suspended during the wait,
 * because the client is not causing the delay.
 */
async function nextChunk(io: ConnectionIo, body: StreamBody): Promise<Uint8Array | undefined> {
  io.enter("handling", Infinity);
  try {
    const result = await body.chunks.next();
    return result.done === true ? undefined : result.value;
  } catch (error) {
    throw new StreamFailed("The source of the stream failed", { cause: error });
  }
}
