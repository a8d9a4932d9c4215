import { Buffer } from "node:buffer";
import { createGunzip } from "node:zlib";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { requestRejection } from "../../../core/base/resources/buffer_limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import { decodeJsonBody } from "../api/json_body.ts";
import { decodeMsgpackBody } from "../api/msgpack_decode.ts";
import { type BodyFormat, isMsgpack, mediaType } from "./response_encoding.ts";
import type { BodyReader, HttpRequest } from "./http_message.ts";
import { chargedDatabase } from "./charged_database.ts";

/**
 * Tracks the memory used by request bodies in flight. A body that arrives together with the request head
 * stays in the connection's buffer and is not counted.
 */
export class BodySpace {
  readonly #budget: SharedBudget;
  readonly #held = new Map<HttpRequest, number>();

  constructor(budget: SharedBudget) {
    this.#budget = budget;
  }

  /** Throws NodeError queue_full or body_too_large. */
  take(request: HttpRequest, bytes: number): void {
    const database = chargedDatabase(request);
    const held = this.#held.get(request) ?? 0;
    if (!this.#budget.allows(database, bytes, held)) throw requestRejection(this.#budget, held + bytes);
    this.#budget.add(database, bytes);
    this.#held.set(request, held + bytes);
  }

  /**
   * Under `--memory`, rejects a body whose declared length does not fit now. Few bodies fit in a small
   * budget, and each partly read body would be left for the garbage collector.
   */
  expect(request: HttpRequest, bytes: number): void {
    const budget = this.#budget;
    if (budget.isLowered && !budget.allows(chargedDatabase(request), bytes)) {
      throw requestRejection(budget, bytes);
    }
  }

  /** Frees the request's share of the budget after the request has been served. */
  release(request: HttpRequest): void {
    if (this.#held.size === 0) return;
    this.#budget.add(chargedDatabase(request), -(this.#held.get(request) ?? 0));
    this.#held.delete(request);
  }
}

/** A decoder for each body format. */
export type BodyDecoders<T> = { readonly [format in BodyFormat]: (bytes: Uint8Array) => T };

export const VALUES: BodyDecoders<unknown> = { json: decodeJsonBody, msgpack: decodeMsgpackBody };

/**
 * Reads and parses a JSON or msgpack body.
 *
 * A body without a content type is treated as JSON. Browser requests, which have an origin header, must
 * declare the type. That rule forces a CORS preflight. Without it, any web page could POST to any address,
 * including loopback.
 * @throws NodeError unsupported_media_type, bad_request, request_timeout, queue_full or body_too_large. If
 * the request declares its length, the size is checked before the body is read.
 */
export function readValue<T>(
  request: HttpRequest,
  bytesMax: number,
  space: BodySpace,
  decoders: BodyDecoders<T>,
): T | Promise<T> {
  const typeDefault = request.headers.has("origin") ? undefined : "application/json";
  const type = mediaType(request.headers.get("content-type") ?? typeDefault);
  if (type !== "application/json" && !isMsgpack(type)) {
    throw new NodeError(
      "unsupported_media_type",
      `Cannot read a body of type ${type === "" ? "none" : type.slice(0, 100)}: ` +
        "send content-type: application/json or application/msgpack",
    );
  }
  return readBody(request, bytesMax, space, type === "application/json" ? decoders.json : decoders.msgpack);
}

/** Passes the whole decompressed body to `decode`. Throws the same errors as `readValue`. */
export function readBody<T>(
  request: HttpRequest,
  bytesMax: number,
  space: BodySpace,
  decode: (bytes: Uint8Array) => T,
): T | Promise<T> {
  const isZipped = isGzip(request);
  if (request.body instanceof Uint8Array) {
    if (request.body.length > bytesMax) throw tooLarge(bytesMax);
    // Copy the bytes, because the connection may reuse its buffer during decompression.
    return isZipped
      ? unzip(request, request.body.slice(), bytesMax, space).then(decode)
      : decode(request.body);
  }
  if (!isZipped) return readAll(request, request.body, bytesMax, space, decode);
  return readAll(
    request,
    request.body,
    bytesMax,
    space,
    async (bytes) => decode(await unzip(request, bytes, bytesMax, space)),
  );
}

/** Whether the body is gzip-encoded. Throws NodeError unsupported_media_type for other encodings. */
function isGzip({ headers }: HttpRequest): boolean {
  const encoding = (headers.get("content-encoding") ?? "identity").toLowerCase();
  if (encoding === "identity") return false;
  if (encoding === "gzip" || encoding === "x-gzip") return true;
  throw new NodeError(
    "unsupported_media_type",
    `Cannot read a body with content-encoding ${encoding.slice(0, 100)}: use gzip or no encoding`,
  );
}

/**
 * The number of bytes to decompress between yields to the event loop. Decompressing this much takes a few
 * milliseconds.
 */
const UNZIPPED_TURN_BYTES = 256 * 1024;

/** @throws NodeError body_too_large, bad_request, queue_full */
async function unzip(
  request: HttpRequest,
  bytes: Uint8Array,
  bytesMax: number,
  space: BodySpace,
): Promise<Uint8Array> {
  // Unlike `DecompressionStream`, this reads every member of the gzip data.
  const readable = createGunzip().end(bytes);
  const unzipped: Uint8Array[] = [];
  let [length, turnBytes] = [0, 0];
  try {
    for await (const chunk of readable) {
      length += chunk.length;
      if (length > bytesMax) throw tooLarge(bytesMax);
      space.take(request, chunk.length);
      unzipped.push(chunk);
      turnBytes += chunk.length;
      if (turnBytes > UNZIPPED_TURN_BYTES) await new Promise((resolve) => setTimeout(resolve, turnBytes = 0));
    }
  } catch (error) {
    if (error instanceof NodeError) throw error;
    throw new NodeError("bad_request", "Cannot read the body: the gzip data is invalid or truncated");
  }
  return Buffer.concat(unzipped);
}

/**
 * A body of this length is collected in a resizable buffer, whose memory returns to the operating system. With
 * ordinary buffers, the allocator keeps hundreds of MiB after a burst of large requests.
 */
const RESIZABLE_BYTES_MIN = 1024 * 1024;

/** Reads a body of at most `bytesMax` bytes into memory and passes it to `use`. */
export async function readAll<T>(
  request: HttpRequest,
  body: BodyReader,
  bytesMax: number,
  space: BodySpace,
  use: (bytes: Uint8Array) => T | Promise<T>,
): Promise<T> {
  if (body.length !== undefined && body.length > bytesMax) throw tooLarge(bytesMax);
  space.expect(request, body.length ?? 0);
  // Grow the buffer as data arrives, so that a client cannot consume memory merely by declaring a large
  // length.
  const maxByteLength = body.length ?? bytesMax;
  let buffer = (body.length ?? 0) < RESIZABLE_BYTES_MIN
    ? new ArrayBuffer(0)
    : new ArrayBuffer(0, { maxByteLength });
  let length = 0;
  try {
    for (;;) {
      const chunk = await body.read();
      if (chunk === null) {
        return use(new Uint8Array(buffer.resizable ? buffer.slice(0, length) : buffer, 0, length));
      }
      if (length + chunk.length > bytesMax) throw tooLarge(bytesMax);
      if (length + chunk.length > buffer.byteLength) {
        const capacity = Math.min(Math.max(buffer.byteLength * 2, length + chunk.length), maxByteLength);
        space.take(request, capacity - buffer.byteLength);
        if (buffer.resizable) buffer.resize(capacity);
        else buffer = buffer.transfer(capacity);
      }
      new Uint8Array(buffer).set(chunk, length);
      length += chunk.length;
    }
  } finally {
    if (buffer.resizable) buffer.resize(0);
  }
}

/** Yields the chunks of an upload and enforces its size limit. */
export async function* readChunks(
  body: Uint8Array | BodyReader,
  bytesMax: number,
  pauseMsMax?: Milliseconds,
): AsyncGenerator<Uint8Array> {
  if (body instanceof Uint8Array) {
    // Copy the bytes out of the connection's buffer, because the node may pass them to an executor.
    if (body.length > 0) yield body.slice();
    return;
  }
  if (body.length !== undefined && body.length > bytesMax) throw tooLarge(bytesMax);
  let length = 0;
  for (;;) {
    const chunk = await body.read(pauseMsMax);
    if (chunk === null) return;
    length += chunk.length;
    if (length > bytesMax) throw tooLarge(bytesMax);
    yield chunk;
  }
}

function tooLarge(bytesMax: number): NodeError {
  return new NodeError("body_too_large", `Cannot accept the body: it is larger than ${bytesMax} bytes`, {
    limit: { name: "request_body_bytes", value: bytesMax },
  });
}
