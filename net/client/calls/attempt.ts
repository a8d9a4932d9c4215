/** Sends one HTTP request to one node, enforces its deadline and parses the response. */
import type { CallLimits } from "./call_limits.ts";
import { boundedSink, joinedText } from "./bounded_body.ts";
import { markReals } from "../values/json_values.ts";
import type { CallTrace } from "./call_trace.ts";
import type { ClusterLink } from "./cluster_link.ts";
import { type KnownCluster, wrongCluster } from "./known_cluster.ts";
import { isRedirect, PermanentFailure, redirectFailure, rejectionFailure } from "./permanent_failures.ts";
import { type ProbeOptions, type Probes, respondsWithoutCors } from "./probe.ts";
import { readAheadIfSlow } from "./read_ahead.ts";
import type { Runtime } from "./runtime.ts";
import {
  type ChunkSink,
  type Exchange,
  fetchTransport,
  type NodeRequest,
  type ResponseHead,
  type Transport,
} from "./transport/transport.ts";
import { amended, isWalraftError, toWalraftError, WalraftError } from "../walraft_error.ts";
import type { RowOptions } from "../values/results.ts";
import { onAbort } from "./signals.ts";

/** One logical request, which may take several attempts on different nodes. */
export interface Call extends CallLimits {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  readonly path: string;
  /**
   * Builds the body for one attempt. `remainingMs` is the call's remaining time, which some bodies include as
   * a timeout.
   */
  readonly body?: (remainingMs: number) => string | Uint8Array | Blob | ReadableStream<Uint8Array>;
  /** Set if the body is a query's. A call socket then sends the parts that stay the same only once. */
  readonly query?: QueryParts | undefined;
  /** Whether the call runs the application's SQL, which is then the likely cause of a timeout. */
  readonly runsSql?: boolean;
  /** Whether the body has `timeout_ms`, so that the node explains a timeout. A path with that parameter needs no flag. */
  readonly sendsTimeout?: boolean;
  readonly contentType?: string;
  /** The response type to request. Defaults to JSON. */
  readonly accept?: string;
  /** Whether to apply `markReals` to the response, to distinguish reals such as 3.0 from integers. */
  readonly marksReals?: boolean;
  /** Replaces `JSON.parse` for the response to a GET request. */
  readonly parser?: BodyParser | undefined;
  /**
   * If set, a successful response's body is not parsed. It goes to the sink that this function returns for
   * each attempt, and the call resolves to an empty object.
   */
  readonly openSink?: () => ChunkSink;
  /** Whether the call may have changed data even if no response arrives. */
  readonly isWrite: boolean;
  /** Whether the call or its transaction may wait for the write lock. The default is `isWrite`. */
  readonly takesLock?: boolean;
  readonly idempotencyKey?: string | undefined;
  /**
   * When the call may be retried.
   *
   * - `always`: it is a read, has an idempotency key or is naturally idempotent.
   * - `if_refused`: only if the node reports that the request had no effect.
   * - `if_unsent`: only on another node, and only if no connection was made.
   * - `never`: the body can be sent only once.
   */
  readonly repeat: "always" | "if_refused" | "if_unsent" | "never";
  /** Whether the call belongs to work that can start over on another node, such as a transaction. */
  readonly isRestartable?: boolean;
  /** `leader` tries the leader first. `any` spreads calls over all nodes. */
  readonly purpose: "leader" | "any";
  /** The node to try first, regardless of `purpose`. */
  readonly preferred?: string | undefined;
  /** Receives the node that responded successfully. */
  readonly onNode?: (url: string, cluster: ClusterLink) => void;
  /** The cluster that must receive the call. By default, a call follows its database. */
  readonly cluster?: ClusterLink | undefined;
  /** Whether a call that could cover a whole fleet is meant for one cluster. */
  readonly isScoped?: boolean;
  /** The database that decides the cluster, if the path names none. */
  readonly database?: string | undefined;
  /** Whether the call drops or replaces its database. It then goes only to the cluster that the user configured. */
  readonly destroys?: boolean;
  /**
   * Set for a read at the client's own index, which depends on the cluster. Returns the request for that index, or
   * for a linearizable read if the index is undefined.
   */
  readonly atIndex?: ((index: number | undefined) => Partial<Pick<Call, "path" | "body">>) | undefined;
  /** The delay before the client checks whether the node is still alive. See `ProbeOptions`. */
  readonly patienceMs?: number;
  /** Whether the call is an event stream or a long poll, which occupies its connection while nothing happens. */
  readonly waits?: boolean;
  /** Whether the call starts even while others wait in the client, because they may depend on it. */
  readonly skipsQueue?: boolean;
  /** Set if the request is part of a call that is already traced. */
  readonly trace?: CallTrace | undefined;
}

export interface QueryParts {
  readonly sql: string;
  readonly level: string | undefined;
  readonly maxAgeMs: number | undefined;
  /** The encoded parameters. */
  readonly params: object | undefined;
  readonly options: RowOptions;
  /** Converts the call's remaining time to `timeout_ms`. */
  readonly toNodeMs: (remainingMs: number) => number;
}

export type Json = { readonly [name: string]: unknown };

export interface BodyParser {
  parse(text: string): unknown;
}

export interface Attempt {
  readonly url: string;
  readonly call: Call;
  /**
   * If true, the call resolves as soon as the headers of a successful response arrive, and the caller reads
   * the body.
   */
  readonly wantsStream: boolean;
  readonly startMs: number;
  readonly timeoutMs: number;
  /** The time remaining for the whole call. */
  readonly remainingMs: number;
  readonly signal: AbortSignal;
  readonly token: string | undefined;
  readonly cluster: KnownCluster;
  /** Whether the request is meant for this one cluster of a fleet. */
  readonly isScoped: boolean;
  readonly answerBytesMax: number;
  readonly probes: Probes;
  readonly isReplaced: ProbeOptions["isReplaced"];
  readonly trace: Pick<CallTrace, "httpReason">;
  /** Set when the attempt has timed out, and only waits for the node's explanation. */
  isLate?: boolean;
}

/** This exceeds the default timeout, so a caller that sets a longer one prefers waiting to a quick failure. */
const LONG_CALL_MS = 60_000;
/** A node's timeout starts later than the client's, and its error needs time to arrive. */
const EXPLANATION_MS_MAX = 250;

class AttemptEnded extends Error {
  readonly code: "timeout" | "network_error";

  constructor(code: "timeout" | "network_error", message: string) {
    super(message);
    this.code = code;
  }
}

/**
 * Resolves with the parsed JSON body, or with the `Response` if `wantsStream` is set.
 *
 * @throws WalraftError for every failure
 */
export async function sendAttempt(runtime: Runtime, attempt: Attempt): Promise<Json | Response> {
  const { url, call, signal } = attempt;
  let exchange: Exchange | undefined;
  let reason: unknown;
  const end = (why: unknown): void => {
    reason ??= why;
    exchange?.abort(reason);
  };
  const stopListening = onAbort(signal, () => end(signal.reason));
  const stopWatching = watchAttempt(runtime, attempt, 0, end);
  // A long poll is slow by design.
  const stopReadAhead = call.waits && !attempt.wantsStream ? undefined : readAheadIfSlow(runtime);
  const chunks: Uint8Array[] = [];
  let response: ResponseHead;
  let request: NodeRequest | undefined;
  try {
    request = toRequest(runtime, attempt);
    if (signal.aborted) throw signal.reason;
    exchange = transportFor(runtime, attempt, request)(
      url,
      call.path,
      request,
      (head) => sinkFor(attempt, head, chunks),
    );
    // A custom `fetch` can run the application's code before it returns.
    if (reason !== undefined) exchange.abort(reason);
    response = await exchange.response;
  } catch (error) {
    const failure = toFailure(attempt, reason, error, request ?? {});
    if (failure.code !== "network_error" || runtime.pageOrigin === undefined) throw failure;
    throw await asBrowserFailure(runtime, runtime.pageOrigin, attempt, failure);
  } finally {
    stopWatching();
    stopReadAhead?.();
    stopListening();
  }
  if (response.ok && attempt.wantsStream) return response as Response;
  return toResponse(attempt, response.status, joinedText(chunks), attempt.call.parser);
}

/**
 * Calls `end` at the attempt's deadline, or if its node stops responding. Returns a function that stops watching.
 * @param waitedMs how long the attempt has already taken
 */
export function watchAttempt(
  runtime: Runtime,
  attempt: Attempt,
  waitedMs: number,
  end: (reason: Error) => void,
): () => void {
  const { url, call, timeoutMs, probes, isReplaced } = attempt;
  const giveUp = (): void =>
    end(new AttemptEnded("timeout", noResponse(attempt) + connectionLimitHint(runtime)));
  let stopDeadline = runtime.startTimer(Math.max(0, timeoutMs - waitedMs), () => {
    if (!nodeTimesOut(attempt)) return giveUp();
    attempt.isLate = true;
    const endMs = attempt.startMs + timeoutMs + Math.min(timeoutMs, EXPLANATION_MS_MAX);
    stopDeadline = runtime.startTimer(Math.max(0, endMs - runtime.nowMs()), giveUp);
  });
  const stopProbe = probes.watch({
    url,
    isReplaced,
    onDead: () =>
      end(new AttemptEnded("network_error", `${url} stopped responding${connectionLimitHint(runtime)}`)),
    patienceMs: call.patienceMs,
    outlastsPauses: outlastsPauses(call),
    waitedMs,
  });
  return () => {
    stopDeadline();
    stopProbe();
  };
}

/** Whether the node's timeout ends at about the same time as the attempt's. */
function nodeTimesOut({ call, timeoutMs, remainingMs }: Attempt): boolean {
  return timeoutMs === remainingMs && (call.sendsTimeout ?? call.path.includes("timeout_ms="));
}

function noResponse({ url, call, timeoutMs }: Attempt): string {
  const hint = call.runsSql
    ? "; the statement may be slow or blocked, so make it faster or raise the timeout"
    : "";
  return `No response from ${url} within ${Math.round(timeoutMs)} ms${hint}`;
}

/** Every failure after the attempt's timeout has the code `timeout`. The node's own error becomes the cause. */
function explainedTimeout({ call }: Attempt, cause: WalraftError): WalraftError {
  const { message, mayHaveCommitted } = cause;
  return amended(cause, {
    code: "timeout",
    message: `Timed out after ${Math.round(call.timeoutMs)} ms: ${message}`,
    retry: mayHaveCommitted ? "with_key" : "safe",
    cause,
  });
}

function transportFor(
  runtime: Runtime,
  { url, call, wantsStream, timeoutMs }: Attempt,
  request: NodeRequest,
): Transport {
  const isBuffered = !wantsStream && call.openSink === undefined;
  const pooled = isBuffered ? runtime.pool?.transportFor(url, call.path, request) : undefined;
  const sockets = call.waits ? runtime.sockets : undefined;
  return pooled ??
    fetchTransport((target, init) => sockets?.fetch(target, init, timeoutMs) ?? runtime.fetch(target, init));
}

/** Checks a response's head. The body goes to `chunks`, unless the call succeeded and has another use for it. */
function sinkFor(attempt: Attempt, head: ResponseHead, chunks: Uint8Array[]): ChunkSink | undefined {
  const { url, call } = attempt;
  attempt.probes.onResponse(url);
  if (isRedirect(head)) throw redirectFailure(url, head, call.isWrite);
  attempt.cluster.check(url, head);
  if (head.ok && attempt.wantsStream) return undefined;
  const own = head.ok ? call.openSink?.() : undefined;
  return boundedSink(own ?? ((chunk) => void chunks.push(chunk)), attempt.answerBytesMax, head.status);
}

/** Abandoning a long call that cannot be retried would lose its work, although the network may only have paused. */
export function outlastsPauses({ repeat, isRestartable, timeoutMs }: Call): boolean {
  return repeat !== "always" && !isRestartable && timeoutMs > LONG_CALL_MS;
}

/** A browser queues requests beyond its connection limit, which looks like an unresponsive node. */
export function connectionLimitHint({ pageOrigin }: Runtime): string {
  if (pageOrigin === undefined) return "";
  return "; if many tabs are open, live queries or long polls may occupy all six of the browser's connections to " +
    "this host (allow WebSockets, use an HTTP/2 proxy or close tabs)";
}

function toRequest(
  runtime: Runtime,
  { call, token, cluster, isScoped, remainingMs }: Attempt,
): NodeRequest {
  const headers: { [name: string]: string } = {
    accept: call.accept ?? "application/json",
    ...cluster.header,
  };
  if (isScoped) headers["walraft-scope"] = "cluster";
  if (token !== undefined) headers.authorization = `Bearer ${token}`;
  if (call.idempotencyKey !== undefined) headers["idempotency-key"] = call.idempotencyKey;
  // Nodes never redirect, and following a redirect could leak the token. workerd rejects the mode "error".
  const init: NodeRequest = { method: call.method, headers, redirect: "manual" };
  const body = call.body?.(remainingMs);
  if (body === undefined) return init;
  headers["content-type"] = call.contentType ?? "application/json";
  // A resent write would run twice if another process of the node accepted it. Until a node has responded, a
  // connection error is likely, and `isUnsent` needs a body that cannot have been resent.
  const isSentOnce = call.isWrite && (call.repeat !== "always" || !cluster.hasResponded);
  if (runtime.resendsStrings && isSentOnce && typeof body === "string") {
    return { ...init, body: new Blob([body]) };
  }
  // A streaming body requires `duplex`, which some platforms' type definitions lack.
  const duplex = body instanceof ReadableStream ? { duplex: "half" } : {};
  return Object.assign(init, { body: body as BodyInit }, duplex);
}

/** @throws WalraftError unless the response is a result */
export function toResponse(
  attempt: Attempt,
  status: number,
  text: string,
  parser: BodyParser = JSON,
): Json {
  const { method, openSink } = attempt.call;
  // A proxy that drops the body would otherwise produce a result with no rows.
  if (text === "" && status === 200 && method === "POST" && openSink === undefined) {
    throw invalidResponse(attempt, status, "has no body", undefined);
  }
  let value: unknown;
  try {
    value = text === "" ? {} : parser.parse(attempt.call.marksReals ? markReals(text) : text);
  } catch (cause) {
    throw invalidResponse(attempt, status, "is not JSON", cause);
  }
  if (status >= 200 && status < 300 && value !== null && typeof value === "object") return value as Json;
  const error = toWalraftError(status, value);
  if (attempt.isLate && error !== undefined) throw explainedTimeout(attempt, error);
  if (error?.code === "wrong_cluster") {
    throw wrongCluster(attempt.url, "another cluster than the nodes that responded earlier");
  }
  throw error ??
    invalidResponse(attempt, status, "is not a walraft response", undefined);
}

/**
 * Creates the error for a response that came from a proxy or another program instead of a node. If the status
 * is 5xx, the node may still have run the request.
 */
export function invalidResponse(attempt: Attempt, status: number, problem: string, cause: unknown) {
  const { url, call } = attempt;
  const rejected = status >= 400 && status < 500;
  const advice = status === 413
    ? "; a proxy rejected the request as too large, so raise its body limit, such as nginx's client_max_body_size"
    : "";
  const error = new WalraftError({
    code: "invalid_answer",
    message: `Invalid response from ${url}${call.path}: HTTP ${status} ${problem}${advice}`,
    retry: rejected ? "never" : call.isWrite ? "with_key" : "safe",
    mayHaveCommitted: !rejected && call.isWrite,
    status,
    cause,
  });
  return attempt.isLate ? explainedTimeout(attempt, error) : error;
}

/** @param reason why the client ended the attempt, if it did */
export function toFailure(
  attempt: Attempt,
  reason: unknown,
  error: unknown,
  init: RequestInit,
): WalraftError {
  const { url, call, token, signal: callSignal } = attempt;
  if (error instanceof PermanentFailure) return error;
  const fields = { retry: call.isWrite ? "with_key" : "safe", mayHaveCommitted: call.isWrite } as const;
  if (isWalraftError(error)) {
    // The response came from a different cluster or was too large to read.
    const { code, message, status, retry } = error;
    return new WalraftError({ code, message, status, retry, mayHaveCommitted: call.isWrite });
  }
  if (attempt.isLate && !(reason instanceof AttemptEnded && reason.code === "timeout")) {
    return new WalraftError({ code: "timeout", message: noResponse(attempt), ...fields });
  }
  if (reason instanceof AttemptEnded) {
    return new WalraftError({ code: reason.code, message: reason.message, ...fields });
  }
  if (callSignal.aborted) {
    return new WalraftError({ code: "cancelled", message: "The request was aborted", ...fields });
  }
  const permanent = rejectionFailure(url, init, error, token);
  if (permanent !== undefined) return permanent;
  const rejection = handshakeRejection(error);
  if (rejection !== undefined) return tlsError(url, rejection, error);
  const message = `Cannot reach ${url}: ${describe(error)}`;
  const outcome = isUnsent(error, init.body instanceof Blob)
    ? { retry: "safe", mayHaveCommitted: false } as const
    : fields;
  return new WalraftError({ code: "network_error", message, ...outcome, cause: error });
}

/**
 * Whether an error from `fetch` proves that no connection was made. Browsers never report that.
 * @param isFirstSend false if Deno may have failed to connect while resending a request that it had delivered
 */
export function isUnsent(error: unknown, isFirstSend: boolean): boolean {
  const { cause = error } = Object(error) as { readonly cause?: unknown };
  const { message = "", code, syscall, errors } = Object(cause) as SystemError;
  // Node.js reports one error for each address of a host name.
  if (Array.isArray(errors)) return errors.length > 0 && errors.every((each) => isUnsent(each, isFirstSend));
  if (syscall === "connect" || syscall === "getaddrinfo" || code === "UND_ERR_CONNECT_TIMEOUT") return true;
  return isFirstSend && /client error \(Connect\)/.test(message);
}

interface SystemError {
  readonly message?: string;
  readonly code?: unknown;
  readonly syscall?: unknown;
  readonly errors?: unknown;
}

/**
 * Diagnoses a failed fetch in a browser. It sends a `no-cors` request to find out whether CORS blocked the
 * fetch or the node is unreachable.
 */
async function asBrowserFailure(
  runtime: Runtime,
  origin: string,
  { url, cluster }: Attempt,
  { message, retry, mayHaveCommitted, cause }: WalraftError,
): Promise<WalraftError> {
  const fields = { retry, mayHaveCommitted, cause };
  const isRejected = !cluster.hasResponded && await respondsWithoutCors(runtime, url);
  return isRejected
    ? new WalraftError({
      code: "origin_refused",
      message:
        `Cannot use ${url}: it does not allow requests from ${origin}; start it with --cors-origin ${origin}`,
      ...fields,
    })
    : new WalraftError({
      code: "network_error",
      message:
        `${message}; check that the node is running, has a trusted certificate and lists ${origin} in --cors-origin`,
      ...fields,
    });
}

/**
 * Returns why the TLS handshake failed, or undefined if the request may have been sent. Browsers never report
 * the reason.
 */
function handshakeRejection(error: unknown): string | undefined {
  const { cause = error } = error as { readonly cause?: unknown };
  const { message = "", code = "" } = cause as { readonly message?: string; readonly code?: string };
  if (/CERT|UNABLE_TO_VERIFY|WRONG_VERSION_NUMBER/.test(code)) return message;
  // Deno's errors have no codes, so match the message. The request URL also appears in the message, but it
  // cannot cause a false match.
  return /client error \(Connect\): ((invalid peer certificate|received corrupt message).*)/.exec(message)
    ?.[1];
}

function tlsError(url: string, rejection: string, cause: unknown): WalraftError {
  const message = rejection.includes("certificate")
    ? `Cannot trust ${url}: ${rejection}`
    : `Cannot reach ${url}: it does not use TLS; use http:// in the URL`;
  return new WalraftError({ code: "tls_error", message, retry: "safe", mayHaveCommitted: false, cause });
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // Node.js reports only "fetch failed" and puts the reason in `cause`, with one error for each address.
  const { cause } = error;
  const { errors } = Object(cause ?? error) as SystemError;
  if (Array.isArray(errors) && errors.length > 0) return [...new Set(errors.map(describe))].join(", ");
  const { message } = cause instanceof Error && cause.message !== "" ? cause : error;
  // Strip Deno's prefix, which repeats the URL: "error sending request for url (…): client error (Connect):
  // ".
  return message.replace(/^error sending request for url \(.*?\): (client error \(\w+\): )?/, "");
}
