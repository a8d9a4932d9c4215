/** Encodes a socket's entries into messages. */
import {
  CALL_LIMITS,
  ENTRY_HEAD_BYTES,
  EntryKind,
  type QuestionKind,
  writeEntryHead,
} from "../../../common/call_messages.ts";
import { FRAME_HEAD_BYTES_MAX, frameAround, Opcode } from "../../../common/websocket_frames.ts";
import { type SentStatement, SentStatements, type Statement } from "./sent_statements.ts";

export interface OutgoingCall {
  readonly id: number;
  /** The target, followed by a space and the idempotency key if there is one. It must be ASCII. */
  readonly head: string;
  /** For a query, this is its timeout and its parameters, each after a space. */
  readonly body: string;
  readonly query?: Statement | undefined;
  /** For a query, the answer that the client will require from its witness. */
  readonly claim?: string | undefined;
  /** Set if the call is a question, which has no head or body. */
  readonly question?: QuestionKind | undefined;
  readonly token: string | undefined;
}

/** A call whose head, body, SQL and token together are longer than this uses HTTP. */
export const CALL_LENGTH_MAX = 16 * 1024;
/** Longer SQL is sent with each call. */
export const STATEMENT_LENGTH_MAX = 4 * 1024;
/** Below this size, a message has space for any call as UTF-8, and for its statement with every character escaped. */
const FULL_BYTES = CALL_LIMITS.messageBytesMax - 4 * CALL_LENGTH_MAX - 7 * STATEMENT_LENGTH_MAX;

/** All sockets share these. They are created on first use, because a procedure can import this module. */
let scratch: Uint8Array | undefined;
let utf8: InstanceType<typeof TextEncoder> | undefined;
let masks: Uint32Array<ArrayBuffer> | undefined;
let masksLeft = 0;

export function nextMask(): number {
  masks ??= new Uint32Array(256);
  if (masksLeft === 0) masksLeft = crypto.getRandomValues(masks).length;
  return masks[--masksLeft]!;
}

/** Whether a node accepts a query with this body in the short form, whose limit counts bytes. */
export function fitsShortForm(query: Statement, body: string): boolean {
  // An escape takes six bytes, and a statement's other fields take fewer than 100.
  if (6 * (query.sql.length + body.length) + 100 <= CALL_LENGTH_MAX) return true;
  if (body.length > CALL_LENGTH_MAX) return false;
  return (utf8 ??= new TextEncoder()).encode(statementJson(query) + body).length <= CALL_LENGTH_MAX;
}

function statementJson({ sql, level, maxAgeMs }: Statement): string {
  return JSON.stringify({ sql, rows: "arrays", level, max_age_ms: maxAgeMs });
}

/** A message must be taken before any other code runs, because all writers share one buffer. */
export class CallWriter {
  readonly #bytes = scratch ??= new Uint8Array(FRAME_HEAD_BYTES_MAX + CALL_LIMITS.messageBytesMax);
  readonly #utf8 = utf8 ??= new TextEncoder();
  #end = FRAME_HEAD_BYTES_MAX;
  /** The token that the node uses for the next call. */
  #token: string | undefined;

  readonly #statements = new SentStatements();

  /** @param token the handshake's token */
  constructor(token: string | undefined) {
    this.#token = token;
  }

  get isEmpty(): boolean {
    return this.#end === FRAME_HEAD_BYTES_MAX;
  }

  get isFull(): boolean {
    return this.#end >= FULL_BYTES;
  }

  /** Returns the statement that a query uses. */
  addCall({ id, head, body, query, claim, question, token }: OutgoingCall): SentStatement | undefined {
    if (token !== this.#token) this.#add(EntryKind.token, 0, 0, token ?? "");
    this.#token = token;
    if (question !== undefined) return void this.#add(EntryKind[question], id, 0, "");
    if (query === undefined) return void this.#add(EntryKind.call, id, head.length, head + body);
    const statement = this.#statements.find(query) ?? this.#addStatement(query);
    if (claim === undefined) this.#add(EntryKind.query, id, statement.number, head + body);
    else this.#add(EntryKind.witnessedQuery, id, statement.number, `${claim} ${head}${body}`);
    return statement;
  }

  #addStatement(query: Statement): SentStatement {
    const json = statementJson(query);
    const statement = this.#statements.add(query, this.#utf8.encode(json).length);
    this.#add(EntryKind.statement, 0, statement.number, json);
    return statement;
  }

  addCancel(id: number): void {
    this.#add(EntryKind.cancel, id, 0, "");
  }

  /** Returns the message as a WebSocket frame. */
  take(): Uint8Array {
    const bytes = this.#bytes.slice(0, this.#end);
    this.#end = FRAME_HEAD_BYTES_MAX;
    return frameAround(bytes, Opcode.binary, nextMask());
  }

  #add(kind: number, id: number, detail: number, payload: string): void {
    const start = this.#end + ENTRY_HEAD_BYTES;
    const end = this.#end = start + this.#utf8.encodeInto(payload, this.#bytes.subarray(start)).written;
    writeEntryHead(this.#bytes, { kind, id, detail, start, end });
  }
}
