/** One request to one node: headers, deadline, reading the answer. */
import { readBoundedText } from "./bounded_body.ts";
import { markReals } from "../values/json_values.ts";
import { type KnownCluster, wrongCluster } from "./known_cluster.ts";
import { type ProbeOptions, type Probes, respondsBlindly } from "./probe.ts";
import type { Runtime } from "./runtime.ts";
import { isWalraftError, toWalraftError, WalraftError } from "../walraft_error.ts";

/** One request of a caller, whichever node is asked and how often. */
export interface Call {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  readonly path: string;
  /** The body of one attempt; `remainingMs` is the time the call has left, for bodies that tell the node. */
  readonly body?: (remainingMs: number) => string | Uint8Array | Blob | ReadableStream<Uint8Array>;
  readonly contentType?: string;
  /** Tell reals that look like integers apart, as `markReals` does. */
  readonly marksReals?: boolean;
  /** Something may have changed when no answer arrives. */
  readonly isWrite: boolean;
  readonly idempotencyKey?: string | undefined;
  /**
   * - `always`: a read, a write with an idempotency key, or a call that does the same again.
   * - `if_refused`: only when the node says that nothing happened.
   * - `never`: the body can be sent only once.
   */
  readonly repeat: "always" | "if_refused" | "never";
  /** `leader`: ask the leader first. `any`: spread over all nodes. */
  readonly purpose: "leader" | "any";
  /** Time limit for all attempts and pauses together. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** See `ProbeOptions`. */
  readonly patienceMs?: number;
}

export type Json = { readonly [name: string]: unknown };

export interface Attempt {
  readonly url: string;
  readonly call: Call;
  /** Resolve with the head of a good answer; its body belongs to the caller. */
  readonly wantsStream: boolean;
  readonly timeoutMs: number;
  /** Time that is left for the whole call. */
  readonly remainingMs: number;
  readonly signal: AbortSignal;
  readonly token: string | undefined;
  readonly cluster: KnownCluster;
  readonly answerBytesMax: number;
  readonly probes: Probes;
  readonly isReplaced: ProbeOptions["isReplaced"];
}

class AttemptEnded extends Error {
  readonly code: "timeout" | "network_error";

  constructor(code: "timeout" | "network_error", message: string) {
    super(message);
    this.code = code;
  }
}

/**
 * The answer as parsed JSON, or the response itself when the attempt wants a stream.
 *
 * @throws WalraftError only
 */
export async function sendAttempt(runtime: Runtime, attempt: Attempt): Promise<Json | Response> {
  const controller = new AbortController();
  const abort = () => controller.abort(attempt.signal.reason);
  if (attempt.signal.aborted) abort();
  attempt.signal.addEventListener("abort", abort);
  const stopDeadline = runtime.startTimer(attempt.timeoutMs, () => {
    const message = `No answer from ${attempt.url} within ${Math.round(attempt.timeoutMs)} ms`;
    controller.abort(new AttemptEnded("timeout", message));
  });
  const { url, probes, isReplaced } = attempt;
  const onDead = () => controller.abort(new AttemptEnded("network_error", `${url} stopped answering`));
  const stopProbe = probes.watch({ url, isReplaced, onDead, patienceMs: attempt.call.patienceMs });
  let response: Response;
  let text: string;
  try {
    response = await runtime.fetch(attempt.url + attempt.call.path, toInit(attempt, controller.signal));
    probes.onResponse(url);
    attempt.cluster.check(attempt.url, response);
    if (response.ok && attempt.wantsStream) return response;
    text = await readBoundedText(response, attempt.answerBytesMax);
  } catch (error) {
    const failure = toFailure(attempt, controller.signal, error);
    if (failure.code !== "network_error" || runtime.pageOrigin === undefined) throw failure;
    throw await asBrowserFailure(runtime, runtime.pageOrigin, attempt, failure);
  } finally {
    stopDeadline();
    stopProbe();
    attempt.signal.removeEventListener("abort", abort);
  }
  return toResponse(attempt, response, text);
}

function toInit({ call, token, cluster, remainingMs }: Attempt, signal: AbortSignal): RequestInit {
  const headers: { [name: string]: string } = { accept: "application/json", ...cluster.header };
  if (token !== undefined) headers.authorization = `Bearer ${token}`;
  if (call.idempotencyKey !== undefined) headers["idempotency-key"] = call.idempotencyKey;
  // A redirect could carry the token elsewhere; nodes never send one.
  const init: RequestInit = { method: call.method, headers, signal, redirect: "error" };
  const body = call.body?.(remainingMs);
  if (body === undefined) return init;
  headers["content-type"] = call.contentType ?? "application/json";
  // Streams need `duplex`, which the types of some platforms do not know yet.
  const duplex = body instanceof ReadableStream ? { duplex: "half" } : {};
  return { ...init, body: body as BodyInit, ...duplex };
}

function toResponse(attempt: Attempt, response: Response, text: string): Json {
  let value: unknown;
  try {
    value = text === "" ? {} : JSON.parse(attempt.call.marksReals ? markReals(text) : text);
  } catch (cause) {
    throw invalidResponse(attempt, response.status, "is not JSON", cause);
  }
  if (response.ok && value !== null && typeof value === "object") return value as Json;
  const error = toWalraftError(response.status, value);
  if (error?.code === "wrong_cluster") {
    throw wrongCluster(attempt.url, "another cluster than the nodes that answered before");
  }
  throw error ??
    invalidResponse(attempt, response.status, "does not have the shape of walraft's answers", undefined);
}

/** A proxy in between, or another program: a status of 5xx says nothing about what happened behind it. */
function invalidResponse({ url, call }: Attempt, status: number, problem: string, cause: unknown) {
  const rejected = status >= 400 && status < 500;
  return new WalraftError({
    code: "invalid_answer",
    message: `Cannot use the answer of ${url}${call.path}: HTTP ${status} ${problem}`,
    retry: rejected ? "never" : call.isWrite ? "with_key" : "safe",
    mayHaveCommitted: !rejected && call.isWrite,
    status,
    cause,
  });
}

function toFailure({ url, call, signal: callSignal }: Attempt, signal: AbortSignal, error: unknown) {
  const fields = { retry: call.isWrite ? "with_key" : "safe", mayHaveCommitted: call.isWrite } as const;
  if (isWalraftError(error)) {
    // The answer is of another cluster, or too large to be read.
    const { code, message, status, retry } = error;
    return new WalraftError({ code, message, status, retry, mayHaveCommitted: call.isWrite });
  }
  const reason: unknown = signal.reason;
  if (reason instanceof AttemptEnded) {
    return new WalraftError({ code: reason.code, message: reason.message, ...fields });
  }
  if (callSignal.aborted) {
    return new WalraftError({ code: "cancelled", message: "The abort signal fired", ...fields });
  }
  const rejection = handshakeRejection(error);
  if (rejection !== undefined) return tlsError(url, rejection, error);
  const message = `Cannot reach ${url}: ${describe(error)}`;
  return new WalraftError({ code: "network_error", message, ...fields, cause: error });
}

/** A request that asks for no readable answer tells a node that refuses the page from one that cannot be reached. */
async function asBrowserFailure(
  runtime: Runtime,
  origin: string,
  { url, cluster }: Attempt,
  { message, retry, mayHaveCommitted, cause }: WalraftError,
): Promise<WalraftError> {
  const fields = { retry, mayHaveCommitted, cause };
  const isRejected = !cluster.isKnown && await respondsBlindly(runtime, url);
  return isRejected
    ? new WalraftError({
      code: "origin_refused",
      message:
        `Cannot use ${url}: it answers, but not to pages of ${origin}; start it with --cors-origin ${origin}`,
      ...fields,
    })
    : new WalraftError({
      code: "network_error",
      message: `${message}; is it running, its certificate trusted, and ${origin} in its --cors-origin?`,
      ...fields,
    });
}

/** Undefined for every error after which something may have been sent. Browsers tell nothing. */
function handshakeRejection(error: unknown): string | undefined {
  const { cause = error } = error as { readonly cause?: unknown };
  const { message = "", code = "" } = cause as { readonly message?: string; readonly code?: string };
  if (/CERT|UNABLE_TO_VERIFY|WRONG_VERSION_NUMBER/.test(code)) return message;
  // Deno has no codes. The URL stands before this, and cannot contain it.
  return /client error \(Connect\): ((invalid peer certificate|received corrupt message).*)/.exec(message)
    ?.[1];
}

function tlsError(url: string, rejection: string, cause: unknown): WalraftError {
  const message = rejection.includes("certificate")
    ? `Cannot trust ${url}: ${rejection}`
    : `Cannot reach ${url}: it does not speak TLS; use http:// in the URL`;
  return new WalraftError({ code: "tls_error", message, retry: "safe", mayHaveCommitted: false, cause });
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // Node says only "fetch failed" and keeps the reason in the cause.
  const { cause } = error;
  const { message } = cause instanceof Error && cause.message !== "" ? cause : error;
  // Deno repeats the URL: "error sending request for url (…): client error (Connect): tcp connect error: …".
  return message.replace(/^error sending request for url \(.*?\): (client error \(\w+\): )?/, "");
}
