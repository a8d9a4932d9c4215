/** Packs a socket's responses into messages, so that a long response does not delay the others. */
import { pooledBytes } from "../../../../core/base/collections/byte_pool.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import {
  ENTRY_HEAD_BYTES,
  EntryKind,
  RESULT_FACTS_BYTES,
  type ResultFacts,
  viewOf,
  writeEntryHead,
  writeResultFacts,
} from "../../../common/call_messages.ts";
import { FRAME_HEAD_BYTES_MAX, frameAround, Opcode } from "../../../common/websocket_frames.ts";
import { bodyLength, type HttpRequest, type HttpResponse } from "../http_message.ts";
import type { HttpMetrics } from "../metrics.ts";
import { chargedDatabase } from "../charged_database.ts";

/** A body up to this size goes before longer ones. */
export const SHORT_BYTES_MAX = 16 * 1024;
/** A message takes no more short entries beyond this size, so that the client can start on them. */
const SHORT_TOTAL_BYTES = 32 * 1024;
/** Each message has at most one part of a long response. The three sizes together stay below `messageBytesMax`. */
const PART_BYTES_MAX = 64 * 1024;

const ASCII = new TextEncoder();

type Body = readonly (Uint8Array | string)[];

interface Outgoing {
  readonly kind: number;
  readonly id: number;
  readonly status: number;
  readonly body: Body;
  readonly length: number;
  readonly committedMs?: Milliseconds | undefined;
  readonly facts?: ResultFacts | undefined;
}

interface LongResponse extends Outgoing {
  /** The chunks that have not been sent, last first. */
  readonly body: Uint8Array[];
  readonly database: string;
  length: number;
}

/** The waiting bytes count toward the node's budget for responses. */
export class ResponseQueue {
  readonly #metrics: HttpMetrics;
  readonly #clock: Pick<Clock, "nowMs">;
  #short: Outgoing[] = [];
  #shortBytes = 0;
  /** These responses take turns, in the map's order. */
  readonly #long = new Map<number, LongResponse>();

  constructor(metrics: HttpMetrics, clock: Pick<Clock, "nowMs">) {
    this.#metrics = metrics;
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#short.length === 0 && this.#long.size === 0;
  }

  get shortBytes(): number {
    return this.#shortBytes;
  }

  get shortCount(): number {
    return this.#short.length;
  }

  get longCount(): number {
    return this.#long.size;
  }

  /** Adds an entry without a payload. */
  addNotice(kind: number, id: number): void {
    this.#addShort({ kind, id, status: 0, body: [], length: 0, committedMs: undefined, facts: undefined });
  }

  addResponse(
    request: Pick<HttpRequest, "path" | "headers"> & { readonly id: number },
    { status, body: given, committedMs, facts }: HttpResponse,
  ): void {
    const { id } = request;
    const body = given as Body;
    const kind = facts === undefined ? EntryKind.response : EntryKind.result;
    const length = bodyLength(body);
    const response = { kind, id, status, body, length, committedMs, facts };
    if (length <= SHORT_BYTES_MAX) return this.#addShort(response);
    const chunks = body.map((part) => typeof part === "string" ? ASCII.encode(part) : part);
    const database = chargedDatabase(request);
    this.#long.set(id, { ...response, body: chunks.reverse(), database });
    this.#metrics.responses.add(database, response.length);
  }

  /** Discards the rest of a long response. */
  drop(id: number): void {
    const response = this.#long.get(id);
    if (response !== undefined) this.#metrics.responses.add(response.database, -response.length);
    this.#long.delete(id);
  }

  clear(): void {
    for (const id of this.#long.keys()) this.drop(id);
    this.#countShort(-this.#shortBytes);
    this.#short = [];
  }

  /** Returns the next message as a WebSocket frame. The queue must not be empty. */
  take(): Uint8Array {
    const entries = this.#takeShort();
    const [long] = this.#long.values();
    if (long !== undefined) entries.push(this.#takePart(long));
    let end = FRAME_HEAD_BYTES_MAX;
    const bytes = pooledBytes(entries.reduce((sum, entry) => sum + sizeOf(entry), end));
    const view = viewOf(bytes);
    for (const { kind, id, status, body, committedMs, facts } of entries) {
      const start = end + ENTRY_HEAD_BYTES;
      if (facts !== undefined) writeResultFacts(view, start, facts);
      end = writeBody(bytes, facts === undefined ? start : start + RESULT_FACTS_BYTES, body);
      writeEntryHead(bytes, { kind, id, detail: status, start, end });
      if (committedMs !== undefined) this.#metrics.writeResponseMs += this.#clock.nowMs() - committedMs;
    }
    return frameAround(bytes, Opcode.binary);
  }

  #addShort(entry: Outgoing): void {
    this.#short.push(entry);
    this.#countShort(sizeOf(entry));
  }

  #countShort(bytes: number): void {
    this.#shortBytes += bytes;
    this.#metrics.responses.bytes += bytes;
  }

  #takeShort(): Outgoing[] {
    let [count, bytes] = [0, 0];
    while (count < this.#short.length && bytes < SHORT_TOTAL_BYTES) {
      bytes += sizeOf(this.#short[count++]!);
    }
    this.#countShort(-bytes);
    return this.#short.splice(0, count);
  }

  /** Returns the next part of a response, and moves the response to the end of the line. */
  #takePart(response: LongResponse): Outgoing {
    const { id, body: chunks } = response;
    const length = Math.min(response.length, PART_BYTES_MAX);
    const body: Uint8Array[] = [];
    for (let missing = length; missing > 0; missing -= body.at(-1)!.length) {
      const chunk = chunks.pop()!;
      body.push(chunk.subarray(0, missing));
      if (chunk.length > missing) chunks.push(chunk.subarray(missing));
    }
    response.length -= length;
    this.#metrics.responses.add(response.database, -length);
    this.#long.delete(id);
    if (response.length === 0) return { ...response, body, length };
    this.#long.set(id, response);
    return { kind: EntryKind.part, id, status: response.status, body, length };
  }
}

function sizeOf({ length, facts }: Outgoing): number {
  return ENTRY_HEAD_BYTES + (facts === undefined ? 0 : RESULT_FACTS_BYTES) + length;
}

/** Returns the position after the body. */
function writeBody(bytes: Uint8Array, start: number, body: Body): number {
  let at = start;
  for (const part of body) {
    if (typeof part !== "string") bytes.set(part, at);
    else for (let index = 0; index < part.length; index++) bytes[at + index] = part.charCodeAt(index);
    at += part.length;
  }
  return at;
}
