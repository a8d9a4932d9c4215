/** Turns a socket's entries into the HTTP requests that they stand for. */
import { Abort } from "../../../../core/base/async/abort.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import { CARRIED_TARGET, type Entry } from "../../../common/call_messages.ts";
import { InvalidMessage } from "../../../common/websocket_frames.ts";
import type { HttpRequest } from "../http_message.ts";

/** The handshake's headers that every call inherits. */
const INHERITED_HEADERS = ["authorization", "host", "origin", "walraft-cluster"];
const PRINTABLE = /^[\x20-\x7e]*$/;
const SPACE = 0x20;

const TEXT = new TextDecoder();

interface Target {
  readonly bytes: Uint8Array;
  readonly path: string;
  readonly query: string;
}

/** One call. It is also its own abort signal. */
export class CarriedRequest extends Abort implements HttpRequest {
  readonly version = "1.1";
  readonly method = "POST";
  readonly id: number;
  readonly path: string;
  readonly query: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
  readonly arrivedMs: Milliseconds;

  constructor(
    id: number,
    { path, query }: Target,
    headers: ReadonlyMap<string, string>,
    body: Uint8Array,
    arrivedMs: Milliseconds,
  ) {
    super();
    this.id = id;
    this.path = path;
    this.query = query;
    this.headers = headers;
    this.body = body;
    this.arrivedMs = arrivedMs;
  }

  get signal(): CancelSignal {
    return this;
  }
}

/** Its methods throw InvalidMessage. */
export class CallReader {
  #headers: ReadonlyMap<string, string>;
  /** Consecutive calls usually have the same target, which is then parsed only once. */
  #target: Target | undefined;
  #lastId = 0;

  constructor(handshake: Pick<HttpRequest, "headers">) {
    const inherited = [...handshake.headers].filter(([name]) => INHERITED_HEADERS.includes(name));
    this.#headers = new Map(inherited).set("content-type", "application/json");
  }

  /** Sets the token of the following calls. */
  readToken(message: Uint8Array, { start, end }: Entry): void {
    const authorization = `Bearer ${textOf(message, start, end)}`.trim();
    this.#headers = new Map(this.#headers).set("authorization", authorization);
  }

  readCall(message: Uint8Array, { id, detail, start, end }: Entry, nowMs: Milliseconds): CarriedRequest {
    const headEnd = start + detail;
    if (id <= this.#lastId) throw new InvalidMessage("the IDs of calls must increase");
    if (headEnd > end) throw new InvalidMessage("a call's head is longer than its payload");
    this.#lastId = id;
    let targetEnd = start;
    while (targetEnd < headEnd && message[targetEnd] !== SPACE) targetEnd++;
    const headers = targetEnd === headEnd
      ? this.#headers
      : new Map(this.#headers).set("idempotency-key", textOf(message, targetEnd + 1, headEnd).trim());
    const target = this.#targetOf(message, start, targetEnd);
    return new CarriedRequest(id, target, headers, message.subarray(headEnd, end), nowMs);
  }

  #targetOf(message: Uint8Array, start: number, end: number): Target {
    if (this.#target !== undefined && isSame(this.#target.bytes, message, start, end)) return this.#target;
    const text = textOf(message, start, end);
    if (!CARRIED_TARGET.test(text)) throw new InvalidMessage("the socket does not carry this route");
    const [path = "", query = ""] = text.split("?");
    return this.#target = { bytes: message.subarray(start, end), path, query };
  }
}

function isSame(known: Uint8Array, message: Uint8Array, start: number, end: number): boolean {
  if (known.length !== end - start) return false;
  for (let at = 0; at < known.length; at++) if (known[at] !== message[start + at]) return false;
  return true;
}

/** Returns a value that an HTTP request could have had in its head. */
function textOf(message: Uint8Array, start: number, end: number): string {
  const text = TEXT.decode(message.subarray(start, end));
  if (text.length === end - start && text.length <= LIMITS.requestHeadBytesMax && PRINTABLE.test(text)) {
    return text;
  }
  throw new InvalidMessage("a target, key or token is too long or is not printable ASCII");
}
