import { Buffer } from "node:buffer";
import { NodeError } from "../../../core/base/errors.ts";
import { decodeJsonBody } from "../api/json_body.ts";
import { decodeMsgpackBody } from "../api/msgpack_decode.ts";
import type { ByteBudget } from "../../common/tcp/message_stream.ts";
import { type BodyFormat, isMsgpack, mediaType } from "./response_encoding.ts";
import type { BodyReader, HttpRequest } from "./http_message.ts";

/** Room for the bodies of requests under way. Those that arrive together with their head need none: the connection has it. */
export class BodySpace {
  readonly #budget: ByteBudget;
  readonly #held = new Map<HttpRequest, number>();

  constructor(budget: ByteBudget) {
    this.#budget = budget;
  }

  /** Throws NodeError queue_full. */
  take(request: HttpRequest, bytes: number): void {
    if (this.#budget.bytes + bytes > this.#budget.bytesMax) {
      throw new NodeError("queue_full", "Cannot take the body: too many large requests are under way", {
        limit: { name: "request_bodies_bytes", value: this.#budget.bytesMax },
      });
    }
    this.#budget.bytes += bytes;
    this.#held.set(request, (this.#held.get(request) ?? 0) + bytes);
  }

  /** The request is answered. */
  release(request: HttpRequest): void {
    if (this.#held.size === 0) return;
    this.#budget.bytes -= this.#held.get(request) ?? 0;
    this.#held.delete(request);
  }
}

/** Make something of a body in each format. */
export type BodyDecoders<T> = { readonly [format in BodyFormat]: (bytes: Uint8Array) => T };

export const VALUES: BodyDecoders<unknown> = { json: decodeJsonBody, msgpack: decodeMsgpackBody };

/**
 * Reads and parses a JSON or msgpack body. Throws NodeError: unsupported_media_type, body_too_large before reading
 * where the length is announced, bad_request, request_timeout, queue_full.
 *
 * A body without a content type is taken for JSON, but not from a page in a browser, which always names its origin: pages can
 * send such a POST to any address, loopback included, and may not name these types without asking first.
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

/** Gives `decode` the whole body, unzipped. Throws NodeError as `readValue`. */
export function readBody<T>(
  request: HttpRequest,
  bytesMax: number,
  space: BodySpace,
  decode: (bytes: Uint8Array) => T,
): T | Promise<T> {
  const isZipped = isGzip(request);
  if (request.body instanceof Uint8Array) {
    if (request.body.length > bytesMax) throw tooLarge(bytesMax);
    // Other bytes take the place of these while it is unzipped.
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

/** What `gzip` is also called. Throws NodeError unsupported_media_type for other encodings. */
function isGzip({ headers }: HttpRequest): boolean {
  const encoding = (headers.get("content-encoding") ?? "identity").toLowerCase();
  if (encoding === "identity") return false;
  if (encoding === "gzip" || encoding === "x-gzip") return true;
  throw new NodeError(
    "unsupported_media_type",
    `Cannot read a body in ${encoding.slice(0, 100)}: send it in gzip, or without content-encoding`,
  );
}

/** Each can become a thousand times as long. */
const ZIPPED_CHUNK_BYTES = 4 * 1024;
/** Unzipped in one turn of this thread, which has other things to do: some milliseconds. */
const UNZIPPED_TURN_BYTES = 256 * 1024;

/** @throws NodeError body_too_large, bad_request, queue_full */
async function unzip(
  request: HttpRequest,
  bytes: Uint8Array,
  bytesMax: number,
  space: BodySpace,
): Promise<Uint8Array> {
  const { writable, readable } = new DecompressionStream("gzip");
  const chunks = function* (): Generator<Uint8Array<ArrayBuffer>> {
    for (let at = 0; at < bytes.length; at += ZIPPED_CHUNK_BYTES) {
      yield bytes.slice(at, at + ZIPPED_CHUNK_BYTES);
    }
  };
  // The other side hears of it.
  ReadableStream.from(chunks()).pipeTo(writable).catch(() => {});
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
    throw new NodeError("bad_request", "Cannot read the body: it is not in gzip, or ends too early");
  }
  return Buffer.concat(unzipped);
}

/** Gathers a body of at most `bytesMax` bytes and hands it to `use`. */
export async function readAll<T>(
  request: HttpRequest,
  body: BodyReader,
  bytesMax: number,
  space: BodySpace,
  use: (bytes: Uint8Array) => T | Promise<T>,
): Promise<T> {
  if (body.length !== undefined && body.length > bytesMax) throw tooLarge(bytesMax);
  // Grows with what has arrived: an announced length alone must not cost memory.
  let bytes = new Uint8Array(0);
  let length = 0;
  for (;;) {
    const chunk = await body.read();
    if (chunk === null) return use(bytes.subarray(0, length));
    if (length + chunk.length > bytesMax) throw tooLarge(bytesMax);
    if (length + chunk.length > bytes.length) {
      const capacity = Math.min(Math.max(bytes.length * 2, length + chunk.length), body.length ?? bytesMax);
      space.take(request, capacity - bytes.length);
      const grown = new Uint8Array(capacity);
      grown.set(bytes.subarray(0, length));
      bytes = grown;
    }
    bytes.set(chunk, length);
    length += chunk.length;
  }
}

/** The pieces of an upload, as the node takes them. */
export async function* readChunks(
  body: Uint8Array | BodyReader,
  bytesMax: number,
): AsyncGenerator<Uint8Array> {
  if (body instanceof Uint8Array) {
    // A copy: the node may hand pieces to an executor, and this is a view into the buffer of the connection.
    if (body.length > 0) yield body.slice();
    return;
  }
  if (body.length !== undefined && body.length > bytesMax) throw tooLarge(bytesMax);
  let length = 0;
  for (;;) {
    const chunk = await body.read();
    if (chunk === null) return;
    length += chunk.length;
    if (length > bytesMax) throw tooLarge(bytesMax);
    yield chunk;
  }
}

function tooLarge(bytesMax: number): NodeError {
  return new NodeError("body_too_large", `Cannot take the body: it is larger than ${bytesMax} bytes`, {
    limit: { name: "request_body_bytes", value: bytesMax },
  });
}
