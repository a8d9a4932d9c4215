/** Carries all of a client's subscriptions in one cluster on one `POST /v1/live` stream. */
import { fixedLimits } from "../calls/call_limits.ts";
import type { Call, Json } from "../calls/attempt.ts";
import type { CallRunner } from "../calls/call_runner.ts";
import type { ClusterLink } from "../calls/cluster_link.ts";
import { parseEventData, streamLost, toEventError } from "../calls/event_reader.ts";
import { isFromOlderNode, pauseMs } from "../calls/retry.ts";
import { toNodeTimeoutMs } from "../values/call_arguments.ts";
import type { WalraftError } from "../walraft_error.ts";

export interface Subscription {
  /** The database and the query or call, as fields of the request. */
  readonly fields: Json;
  /** @param text the JSON text of `result`, for callers that must parse it differently */
  onResult(result: Json, text: string): void;
  /** Called once, unless the caller ended the subscription. */
  onEnd(error: WalraftError): void;
  /** Called when a stream has failed. The subscription continues. */
  onOutage(): void;
}

interface Progress {
  readonly startMs: number;
  /** The hash of the last result. It is undefined until the first result arrives. */
  hash: string | undefined;
  /**
   * The lowest acceptable index of the next result. Without it, each new stream requires a current result, and
   * the node cannot use a run that began for an earlier stream.
   */
  index: number | undefined;
}

interface Stream {
  readonly end: AbortController;
  readonly startMs: number;
  /** The subscriptions in the order of the request. Events refer to them by position. */
  listed: readonly Subscription[];
  /** Whether a subscription failed in a way that another node or a later attempt may fix. */
  needsRetry: boolean;
}

/** The delay before the stream is reopened for a new subscription. It combines those that start together. */
const ADD_DELAY_MS = 1;
/**
 * The delay before the stream is reopened without an ended subscription. It is also how long a stream that
 * owes first results is kept, so that frequent changes cannot prevent all results.
 */
const SETTLE_MS = 1_000;
const SETTLE_CHECK_MS = 10;
/** A stream that lasted this long resets the backoff. */
const STABLE_MS = 5_000;
/** Errors that only a change of configuration can fix. */
const MISCONFIGURED: ReadonlySet<string> = new Set(["tls_error", "origin_refused"]);

/**
 * The node keeps no state between streams. When the set of subscriptions changes or the stream fails, this
 * class opens a new stream that lists every subscription with the hash and index of its last result, so
 * results never go back in time.
 */
export class LiveConnection {
  readonly #runner: CallRunner;
  readonly #cluster: ClusterLink;
  readonly #timeoutMs: number;
  readonly #subscriptions = new Map<Subscription, Progress>();
  #stream: Stream | undefined;
  #reopening: { readonly atMs: number; readonly cancel: () => void } | undefined;
  /** The number of recent failures, which determines the backoff. */
  #failures = 0;

  constructor(runner: CallRunner, cluster: ClusterLink, timeoutMs: number) {
    this.#cluster = cluster;
    this.#runner = runner;
    this.#timeoutMs = timeoutMs;
  }

  /** Starts a subscription and returns a function that ends it. */
  subscribe(subscription: Subscription): () => void {
    this.#subscriptions.set(subscription, { startMs: this.#nowMs, hash: undefined, index: undefined });
    this.#reopenIn(ADD_DELAY_MS);
    return () => {
      if (this.#remove(subscription) && this.#stream?.listed.includes(subscription)) {
        this.#reopenIn(SETTLE_MS);
      }
    };
  }

  get #nowMs(): number {
    return this.#runner.runtime.nowMs();
  }

  #remove(subscription: Subscription): boolean {
    if (!this.#subscriptions.delete(subscription)) return false;
    if (this.#subscriptions.size === 0) {
      this.#disconnect();
      this.#failures = 0;
    }
    return true;
  }

  #end(subscription: Subscription, error: WalraftError): void {
    if (this.#remove(subscription)) subscription.onEnd(error);
  }

  #disconnect(): void {
    this.#reopening?.cancel();
    this.#stream?.end.abort();
    this.#reopening = this.#stream = undefined;
  }

  /** Schedules a new stream, unless one is already due sooner. */
  #reopenIn(delayMs: number): void {
    const atMs = this.#nowMs + delayMs;
    if (this.#subscriptions.size === 0 || (this.#reopening?.atMs ?? Infinity) <= atMs) return;
    this.#reopening?.cancel();
    this.#reopening = { atMs, cancel: this.#runner.runtime.startTimer(delayMs, () => this.#reopen()) };
  }

  #reopen(): void {
    this.#reopening = undefined;
    const old = this.#stream;
    const isHealthy = old !== undefined && !old.needsRetry;
    if (isHealthy && this.#isSettling(old)) return this.#reopenIn(SETTLE_CHECK_MS);
    this.#disconnect();
    this.#stream = { end: new AbortController(), startMs: this.#nowMs, listed: [], needsRetry: false };
    void this.#read(this.#stream, isHealthy);
  }

  /** Whether the stream should get more time for its first results before it is replaced. */
  #isSettling({ startMs, listed }: Stream): boolean {
    const ageMs = this.#nowMs - startMs;
    if (ageMs < SETTLE_MS) return listed.length === 0 || listed.some((each) => this.#isWaiting(each));
    // A subscription without an index starts over on each stream, so its waiting time doubles with each one.
    return listed.some((each) => {
      const progress = this.#subscriptions.get(each);
      return progress !== undefined && progress.index === undefined && ageMs < startMs - progress.startMs;
    });
  }

  /** Whether the subscription is active and has had no result yet. */
  #isWaiting(subscription: Subscription): boolean {
    const progress = this.#subscriptions.get(subscription);
    return progress !== undefined && progress.hash === undefined;
  }

  async #read(stream: Stream, staysOnNode: boolean): Promise<void> {
    const call: Call = {
      method: "POST",
      path: "/v1/live",
      body: () => this.#list(stream),
      isWrite: false,
      repeat: "always",
      purpose: "any",
      cluster: this.#cluster,
      ...fixedLimits(this.#timeoutMs, stream.end.signal),
    };
    let failure: WalraftError;
    try {
      for await (const { type, data } of this.#runner.events(call, staysOnNode)) {
        if (type === "message") this.#receive(stream, data);
      }
      failure = streamLost("the node closed it");
    } catch (error) {
      failure = error as WalraftError;
    }
    if (stream !== this.#stream) return;
    this.#stream = undefined;
    this.#onStreamFailure(stream, failure);
    this.#retry(stream);
    for (const subscription of this.#subscriptions.keys()) subscription.onOutage();
  }

  /** Builds the request body. Each attempt lists the subscriptions that are active at that time. */
  #list(stream: Stream): string {
    stream.listed = [...this.#subscriptions.keys()];
    const subscriptions = [...this.#subscriptions].map(([{ fields }, { hash, index }]) => ({
      ...fields,
      hash,
      index,
    }));
    // The time limit applies to every run of a query, so it is not the request's remaining time.
    const timeoutMs = toNodeTimeoutMs(this.#timeoutMs);
    return JSON.stringify({ index: this.#cluster.session.highest, subscriptions, timeout_ms: timeoutMs });
  }

  #receive(stream: Stream, text: string): void {
    const event = parseEventData(text);
    const subscription = stream.listed[event.subscription as number];
    const progress = subscription && this.#subscriptions.get(subscription);
    if (subscription === undefined || progress === undefined) return;
    if (event.error === undefined) {
      const index = event.index as number;
      this.#runner.sawIndex(index, this.#cluster);
      if (progress.index === undefined) this.#shareFirstIndex(stream, index);
      progress.index = index;
      // A result can change and change back before the node sends it.
      if (progress.hash === event.hash) return;
      progress.hash = String(event.hash);
      return isolated(() => subscription.onResult(event, text));
    }
    const error = toEventError(event);
    // An expired token concerns the whole stream.
    if (error.code === "unauthorized") throw error;
    if (error.retry === "never" || this.#isOverdue(subscription)) this.#end(subscription, error);
    else this.#retry(stream);
  }

  /**
   * A linearizable result includes every write that was acknowledged before its request. Its index is therefore
   * also recent enough for the other new subscriptions in that request.
   */
  #shareFirstIndex({ listed }: Stream, index: number): void {
    for (const each of listed) {
      const progress = this.#subscriptions.get(each);
      if (progress !== undefined) progress.index ??= index;
    }
  }

  /** Ends the subscriptions that a new stream would not help. */
  #onStreamFailure({ listed }: Stream, error: WalraftError): void {
    const waiting = listed.filter((each) => this.#isWaiting(each));
    let failed = listed;
    // If the token expired during the stream, the next request may get a new one.
    if (error.code === "unauthorized" && error.status === 200) failed = [];
    else if (MISCONFIGURED.has(error.code) || isFromOlderNode(error)) failed = waiting;
    else if (error.retry !== "never") failed = [...this.#subscriptions.keys()].filter(this.#isOverdue, this);
    else {
      // Blame the subscription that the error names, or else the new ones, which may have exceeded a limit.
      const named = listed[Number(/^subscriptions\[(\d+)\]/.exec(error.details.field ?? "")?.[1])];
      if (named !== undefined) failed = [named];
      else if (waiting.length > 0) failed = waiting;
      else if (listed.length === 0) failed = [...this.#subscriptions.keys()];
    }
    for (const subscription of failed) this.#end(subscription, error);
  }

  /** Whether the subscription has waited too long for its first result. Later results have no deadline. */
  #isOverdue(subscription: Subscription): boolean {
    return this.#isWaiting(subscription) &&
      this.#nowMs - this.#subscriptions.get(subscription)!.startMs >= this.#timeoutMs;
  }

  #retry(stream: Stream): void {
    if (stream.needsRetry) return;
    stream.needsRetry = true;
    if (this.#nowMs - stream.startMs > STABLE_MS) this.#failures = 0;
    this.#reopenIn(pauseMs(++this.#failures, this.#runner.runtime.random()));
  }
}

/** Runs application code. An exception becomes an unhandled rejection and does not affect other subscriptions. */
export function isolated(callback: () => void): void {
  try {
    callback();
  } catch (error) {
    void Promise.reject(error);
  }
}
