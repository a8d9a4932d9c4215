/** Sends one attempt on a call socket, under the same rules as `sendAttempt`. */
import { CARRIED_TARGET, type ResultFacts } from "../../../common/call_messages.ts";
import { amended, isWalraftError } from "../../walraft_error.ts";
import {
  type Attempt,
  type Call,
  invalidResponse,
  type Json,
  outlastsPauses,
  type QueryParts,
  sendAttempt,
  toFailure,
  toResponse,
  watchAttempt,
} from "../attempt.ts";
import { joinedBytes, joinedText, responseTooLarge } from "../bounded_body.ts";
import type { HttpReason } from "../call_trace.ts";
import type { Runtime } from "../runtime.ts";
import { onAbort } from "../signals.ts";
import { PLAIN_VALUE } from "../transport/node_pool.ts";
import type { CheckedRead, WitnessCheck } from "../witness/witness_check.ts";
import { type CallSocket, TICK_MS, type Waiter } from "./call_socket.ts";
import { CALL_LENGTH_MAX, fitsShortForm, STATEMENT_LENGTH_MAX } from "./call_writer.ts";
import type { SentStatement } from "./sent_statements.ts";

/** Whether a socket could carry the call. A call that must outlast a network pause needs its own connection. */
export function isCarried(call: Call): boolean {
  const { method, path, idempotencyKey: key, waits, openSink, accept } = call;
  if (method !== "POST" || waits || openSink !== undefined || accept !== undefined) return false;
  const isPlainKey = key === undefined || (typeof key === "string" && PLAIN_VALUE.test(key));
  return isPlainKey && isCarriedPath(path) && !outlastsPauses(call);
}

/** Consecutive calls usually have the same path. */
let carriedPath: string | undefined;

function isCarriedPath(path: string): boolean {
  if (path !== carriedPath && !CARRIED_TARGET.test(path)) return false;
  carriedPath = path;
  return true;
}

/** Means that the node did not start the call. The caller sends it over HTTP, in its own asynchronous context. */
export const UNSERVED: Json = {};
/** Means that a query's result exceeded a limit as MessagePack. The caller sends it over HTTP, because JSON can be shorter. */
export const OVERSIZED: Json = {};
/** Means that a query's witness did not confirm it. The caller sends it again. */
export const UNCONFIRMED: Json = {};

/**
 * Resolves with the parsed response, `UNSERVED`, `OVERSIZED` or `UNCONFIRMED`. A call that the socket cannot take is sent over HTTP.
 * @param check lets a linearizable query do without a read round
 * @throws WalraftError for every failure
 */
export function sendOnSocket(
  runtime: Runtime,
  socket: CallSocket,
  attempt: Attempt,
  check?: WitnessCheck,
): Promise<Json> {
  return new Promise((resolve, reject) =>
    new SocketAttempt(runtime, socket, attempt, resolve, reject).start(check)
  );
}

class SocketAttempt implements Waiter, CheckedRead {
  id = 0;
  isSent = false;
  statement: SentStatement | undefined;
  readonly head: string;
  body = "";
  query: QueryParts | undefined;
  claim: string | undefined;
  readonly token: string | undefined;
  readonly #runtime: Runtime;
  readonly #socket: CallSocket;
  readonly #attempt: Attempt;
  readonly #resolve: (response: Json | Promise<Json>) => void;
  readonly #reject: (error: unknown) => void;
  readonly #chunks: Uint8Array[] = [];
  #receivedBytes = 0;
  #stopListening: (() => void) | undefined;
  #stopWatching: (() => void) | undefined;
  #hasEnded = false;
  /** Set while the node's response is valid only with a witness. */
  #check: WitnessCheck | undefined;
  /** Delivers the response that waits for the witness. */
  #held: (() => void) | undefined;

  constructor(
    runtime: Runtime,
    socket: CallSocket,
    attempt: Attempt,
    resolve: (response: Json | Promise<Json>) => void,
    reject: (error: unknown) => void,
  ) {
    const { path, idempotencyKey: key, query } = attempt.call;
    // A timeout of NaN must fail only its own call, but would make the whole message invalid.
    const fits = query !== undefined && query.sql.length <= STATEMENT_LENGTH_MAX && attempt.remainingMs > 0;
    this.query = fits ? query : undefined;
    this.head = key === undefined ? path : `${path} ${key}`;
    this.token = attempt.token;
    this.#runtime = runtime;
    this.#socket = socket;
    this.#attempt = attempt;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  start(check: WitnessCheck | undefined): void {
    const { call, signal, remainingMs, timeoutMs, token = "" } = this.#attempt;
    const { query } = this;
    try {
      if (query !== undefined) {
        this.body = ` ${query.toNodeMs(remainingMs)} ${JSON.stringify(query.params ?? [])}`;
        if (!fitsShortForm(query, this.body)) this.query = undefined;
      }
      if (this.query === undefined) this.body = call.body?.(remainingMs) as string;
      if (signal.aborted) throw signal.reason;
    } catch (error) {
      return this.#fail(undefined, error);
    }
    const length = this.head.length + this.body.length + token.length + (this.query?.sql.length ?? 0);
    if (length > CALL_LENGTH_MAX) return this.#useHttp("size");
    if (this.#socket.isFull) return this.#useHttp("busy");
    this.#stopListening = onAbort(signal, () => this.#abandon(signal.reason));
    this.#check = this.query === undefined ? undefined : check;
    this.claim = this.#check?.witness.claim;
    this.#socket.send(this);
    this.#check?.add(this);
    if (!(timeoutMs > 2 * TICK_MS)) this.onTick();
  }

  /** Whether the node encodes the result as MessagePack. */
  get #isPacked(): boolean {
    return this.query !== undefined && this.#socket.version !== 1;
  }

  onTick(): void {
    if (this.#stopWatching !== undefined || this.#hasEnded) return;
    const waitedMs = this.#runtime.nowMs() - this.#attempt.startMs;
    this.#stopWatching = watchAttempt(this.#runtime, this.#attempt, waitedMs, (reason) => {
      this.#abandon(reason);
      this.#socket.retireIfSilent();
    });
  }

  onPart(status: number, bytes: Uint8Array): void {
    const { url, probes, answerBytesMax } = this.#attempt;
    probes.onResponse(url);
    this.#chunks.push(bytes);
    this.#receivedBytes += bytes.length;
    if (this.#receivedBytes > answerBytesMax) {
      this.#socket.cancel(this);
      if (this.#isPacked) return this.#giveBack(OVERSIZED);
      this.#whenConfirmed(() => this.#fail(undefined, responseTooLarge(answerBytesMax, status)));
    }
  }

  onResponse(status: number, bytes: Uint8Array): void {
    this.#onLastPart(status, bytes, () => toResponse(this.#attempt, status, joinedText(this.#chunks)));
  }

  onResult(statement: SentStatement, facts: ResultFacts, fields: Uint8Array): void {
    this.#onLastPart(200, fields, () => {
      if (!this.#isPacked) {
        return statement.withFacts(toResponse(this.#attempt, 200, `{${joinedText(this.#chunks)}}`), facts);
      }
      try {
        return statement.toResponse(joinedBytes(this.#chunks), facts, this.query!.options);
      } catch (cause) {
        throw invalidResponse(this.#attempt, 200, "is not a result", cause);
      }
    });
  }

  #onLastPart(status: number, bytes: Uint8Array, decode: () => Json): void {
    this.onPart(status, bytes);
    if (!this.#hasEnded && this.#held === undefined) this.#whenConfirmed(() => this.#deliver(decode));
  }

  /** An error waits too, because a deposed leader can lack a table, for example. */
  #whenConfirmed(deliver: () => void): void {
    const check = this.#check;
    if (check === undefined || check.isConfirmed) return deliver();
    this.#held = deliver;
    check.hurry();
  }

  onConfirmed(): void {
    this.#check?.deps.onUseless();
    this.#check = undefined;
  }

  onVerdict(isConfirmed: boolean): void {
    if (this.#hasEnded || this.#check === undefined) return;
    if (isConfirmed) return this.#held?.();
    if (this.#held === undefined) this.#socket.cancel(this);
    this.#giveBack(UNCONFIRMED);
  }

  #deliver(decode: () => Json): void {
    this.#end();
    try {
      this.#resolve(decode());
    } catch (error) {
      if (this.#isPacked && exceedsBytes(error)) this.#resolve(OVERSIZED);
      else this.#reject(error);
    }
  }

  onUnserved(): void {
    this.#giveBack(UNSERVED);
  }

  #giveBack(reason: Json): void {
    this.#end();
    this.#resolve(reason);
  }

  onLost(error: Error): void {
    this.#fail(undefined, error);
  }

  #useHttp(reason: HttpReason): void {
    this.#end();
    const { call, trace } = this.#attempt;
    trace.httpReason = reason;
    const sent = this.query === undefined ? { ...call, body: () => this.body } : call;
    this.#resolve(sendAttempt(this.#runtime, { ...this.#attempt, call: sent }) as Promise<Json>);
  }

  #abandon(reason: unknown): void {
    this.#socket.cancel(this);
    this.#fail(reason, reason);
  }

  #fail(reason: unknown, error: unknown): void {
    this.#end();
    const failure = toFailure(this.#attempt, reason, error, {});
    this.#reject(this.isSent ? failure : amended(failure, { retry: "safe", mayHaveCommitted: false }));
  }

  #end(): void {
    this.#hasEnded = true;
    this.#stopListening?.();
    this.#stopWatching?.();
  }
}

function exceedsBytes(error: unknown): boolean {
  return isWalraftError(error, "result_too_large") && error.details.limit?.name !== "result_rows";
}
