/** Turns a socket's entries into the HTTP requests that they stand for. */
import { Buffer } from "node:buffer";
import { Abort } from "../../../../core/base/async/abort.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import {
  CALL_LIMITS,
  type CallsVersion,
  CARRIED_TARGET,
  type Entry,
  EntryKind,
  type QuestionKind,
  versionIn,
} from "../../../common/call_messages.ts";
import { InvalidMessage } from "../../../common/websocket_frames.ts";
import type { HttpRequest, OfferedWitness, QueryGroup, RepeatedQuery } from "../http_message.ts";

/** The handshake's headers that every call inherits. */
const INHERITED_HEADERS = ["authorization", "host", "origin", "walraft-cluster"];
const QUERY_TARGET = /^\/v1\/databases\/[^/]+\/query$/;
const PRINTABLE = /^[\x20-\x7e]*$/;
const SPACE = 0x20;
const ZERO = 0x30;
const OBJECT_END = 0x7d;
/** `params` must be an array or an object, and so start with one of these. */
const PARAMS_STARTS = [0x5b, 0x7b];
const DIGITS_MAX = 10;

const TEXT = new TextDecoder();

interface Target {
  readonly bytes: Uint8Array;
  readonly path: string;
  readonly query: string;
  readonly isQuery: boolean;
}

const NO_TARGET: Target = { bytes: new Uint8Array(0), path: "", query: "", isQuery: false };

/** One call. It is also its own abort signal. */
export class CarriedRequest extends Abort implements HttpRequest {
  readonly version = "1.1";
  readonly method = "POST";
  readonly id: number;
  readonly path: string;
  readonly query: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly repeated: RepeatedQuery | undefined;
  question: QuestionKind | undefined;
  readonly arrivedMs: Milliseconds;
  #body: Uint8Array | undefined;

  constructor(
    id: number,
    { path, query }: Target,
    headers: ReadonlyMap<string, string>,
    content: Uint8Array | RepeatedQuery,
    arrivedMs: Milliseconds,
  ) {
    super();
    this.id = id;
    this.path = path;
    this.query = query;
    this.headers = headers;
    if (content instanceof Uint8Array) this.#body = content;
    else this.repeated = content;
    this.arrivedMs = arrivedMs;
  }

  get body(): Uint8Array {
    return this.#body ??= bodyOf(this.repeated!);
  }

  get signal(): CancelSignal {
    return this;
  }
}

/** Its methods throw InvalidMessage. */
export class CallReader {
  readonly #version: CallsVersion;
  #headers: ReadonlyMap<string, string>;
  /** Consecutive calls usually have the same target, which is then parsed only once. */
  #target: Target | undefined;
  #lastId = 0;
  #statements: Uint8Array[] = [];
  #group: QueryGroup = { isAlone: true, respond: () => {} };
  /** The total size of the statements. */
  statementBytes = 0;

  constructor(handshake: Pick<HttpRequest, "headers">) {
    const inherited = [...handshake.headers].filter(([name]) => INHERITED_HEADERS.includes(name));
    this.#headers = new Map(inherited).set("content-type", "application/json");
    this.#version = versionIn(handshake.headers.get("sec-websocket-protocol")) ?? 1;
  }

  /** Call this before reading the entries of a message. */
  startMessage(entries: readonly Entry[], respond: QueryGroup["respond"]): void {
    this.#group = { isAlone: entries.findIndex(isQuery) === entries.findLastIndex(isQuery), respond };
  }

  /** Sets the token of the following calls. */
  readToken(message: Uint8Array, { start, end }: Entry): void {
    const authorization = `Bearer ${textOf(message, start, end)}`.trim();
    this.#headers = new Map(this.#headers).set("authorization", authorization);
    this.#group = { ...this.#group };
  }

  readStatement(message: Uint8Array, { detail: number, start, end }: Entry): void {
    if (number === 0) [this.#statements, this.statementBytes] = [[], 0];
    if (number !== this.#statements.length) throw new InvalidMessage("statements must be numbered in order");
    if (end === start || message[end - 1] !== OBJECT_END) {
      throw new InvalidMessage("a statement is not an object");
    }
    if (
      number >= CALL_LIMITS.statementsMax ||
      this.statementBytes + end - start > CALL_LIMITS.statementsBytesMax
    ) {
      throw new InvalidMessage("the socket has too many statements");
    }
    // A view would keep the whole message in memory.
    this.#statements.push(new Uint8Array(message.subarray(start, end)));
    this.statementBytes += end - start;
  }

  readCall(message: Uint8Array, { id, detail, start, end }: Entry, nowMs: Milliseconds): CarriedRequest {
    const headEnd = start + detail;
    this.#takeId(id);
    if (headEnd > end) throw new InvalidMessage("a call's head is longer than its payload");
    const targetEnd = endOfWord(message, start, headEnd);
    const headers = targetEnd === headEnd
      ? this.#headers
      : new Map(this.#headers).set("idempotency-key", textOf(message, targetEnd + 1, headEnd).trim());
    const target = this.#targetOf(message, start, targetEnd);
    return new CarriedRequest(id, target, headers, message.subarray(headEnd, end), nowMs);
  }

  readQuestion({ id, kind }: Entry, nowMs: Milliseconds): CarriedRequest {
    this.#takeId(id);
    const request = new CarriedRequest(id, NO_TARGET, this.#headers, NO_TARGET.bytes, nowMs);
    request.question = kind === EntryKind.term ? "term" : "witnesses";
    return request;
  }

  readQuery(message: Uint8Array, entry: Entry, nowMs: Milliseconds): CarriedRequest {
    if (entry.kind === EntryKind.query) return this.#readQuery(message, entry, nowMs, undefined);
    const { kind, id, detail, start, end } = entry;
    const nodeEnd = endOfWord(message, start, end);
    const termEnd = endOfWord(message, nodeEnd + 1, end);
    const claim = {
      nodeId: numberOf(message, start, nodeEnd),
      term: numberOf(message, nodeEnd + 1, termEnd),
    };
    return this.#readQuery(message, { kind, id, detail, start: termEnd + 1, end }, nowMs, {
      claim,
      isNeeded: false,
    });
  }

  #readQuery(
    message: Uint8Array,
    { id, detail, start, end }: Entry,
    nowMs: Milliseconds,
    witness: OfferedWitness | undefined,
  ): CarriedRequest {
    this.#takeId(id);
    const statement = this.#statements[detail];
    if (statement === undefined) throw new InvalidMessage("a query names an unknown statement");
    const targetEnd = endOfWord(message, start, end);
    const target = this.#targetOf(message, start, targetEnd);
    const timeoutEnd = endOfWord(message, targetEnd + 1, end);
    const params = message.subarray(timeoutEnd + 1, end);
    if (!target.isQuery || !PARAMS_STARTS.includes(params[0]!)) {
      throw new InvalidMessage("a query is malformed");
    }
    const timeoutMs = numberOf(message, targetEnd + 1, timeoutEnd);
    const format = this.#version === 1 ? "json" : "msgpack";
    const repeated: RepeatedQuery = { statement, params, timeoutMs, format, group: this.#group, witness };
    return new CarriedRequest(id, target, this.#headers, repeated, nowMs);
  }

  #takeId(id: number): void {
    if (id <= this.#lastId) throw new InvalidMessage("the IDs of calls must increase");
    this.#lastId = id;
  }

  #targetOf(message: Uint8Array, start: number, end: number): Target {
    if (this.#target !== undefined && isSame(this.#target.bytes, message, start, end)) return this.#target;
    const text = textOf(message, start, end);
    if (!CARRIED_TARGET.test(text)) throw new InvalidMessage("the socket does not carry this route");
    const [path = "", query = ""] = text.split("?");
    return this.#target = {
      bytes: message.subarray(start, end),
      path,
      query,
      isQuery: QUERY_TARGET.test(text),
    };
  }
}

export function isQuery({ kind }: Entry): boolean {
  return kind === EntryKind.query || kind === EntryKind.witnessedQuery;
}

export function isQuestion({ kind }: Entry): boolean {
  return kind === EntryKind.term || kind === EntryKind.witnesses;
}

/** Returns the statement with `params` and `timeout_ms` added. */
function bodyOf({ statement, params, timeoutMs }: RepeatedQuery): Uint8Array {
  const [before, after] = [',"params":', `,"timeout_ms":${timeoutMs}}`];
  return Buffer.concat([statement.subarray(0, -1), Buffer.from(before), params, Buffer.from(after)]);
}

function endOfWord(message: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && message[at] !== SPACE) at++;
  return at;
}

function numberOf(message: Uint8Array, start: number, end: number): number {
  let value = end > start && end - start <= DIGITS_MAX ? 0 : NaN;
  for (let at = start; at < end; at++) {
    const digit = message[at]! - ZERO;
    value = digit >= 0 && digit <= 9 ? value * 10 + digit : NaN;
  }
  if (Number.isNaN(value)) throw new InvalidMessage("a query's timeout or claim is not a number");
  return value;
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
