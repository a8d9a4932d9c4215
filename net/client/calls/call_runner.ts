/**
 * Runs a call: picks a node, sends the request and retries when that is safe, up to a timeout and an attempt
 * limit.
 */
import { fixedLimits } from "./call_limits.ts";
import { type Attempt, type Call, connectionLimitHint, isUnsent, type Json, sendAttempt } from "./attempt.ts";
import { noteWrite } from "./awaited_writes.ts";
import { toClusterInfo } from "../cluster/cluster_types.ts";
import { readEvents, type ReceivedEvent } from "./event_reader.ts";
import { isProviderToken, requestToken, type TokenFunction } from "./call_token.ts";
import { CallTrace, type HttpReason } from "./call_trace.ts";
import { ClusterLink } from "./cluster_link.ts";
import { databaseOf, FREE_HOPS, notFollowed, Router } from "../fleet/router.ts";
import { LONGEST_MS } from "./long_call.ts";
import { isRedirect, isUnusableUrl, keepingDigest, PermanentFailure } from "./permanent_failures.ts";
import { Probes } from "./probe.ts";
import { type CallQueue, CallQueues } from "./queue/call_queue.ts";
import { lacksConnection, type Place } from "./queue/lane.ts";
import { isOutOfFiles } from "./queue/open_files.ts";
import { isFromOlderNode, isHealthy, isNodeSpecific, planRetry } from "./retry.ts";
import type { Runtime } from "./runtime.ts";
import { NEVER_ABORTED } from "./signals.ts";
import type { CallSocket } from "./socket/call_socket.ts";
import { isCarried, OVERSIZED, sendOnSocket, UNCONFIRMED, UNSERVED } from "./socket/socket_attempt.ts";
import type { Topology } from "./topology.ts";
import type { WitnessCheck } from "./witness/witness_check.ts";
import { amended, isWalraftError, WalraftError } from "../walraft_error.ts";

export interface CallRunnerOptions {
  readonly attemptsMax: number;
  /**
   * How long a call retries an unavailable cluster before those attempts count toward `attemptsMax`. A call's own
   * timeout replaces this time. If it is undefined, all attempts count.
   */
  readonly outageMs: number | undefined;
  readonly attemptTimeoutMs: number | undefined;
  /** Whether to query the cluster for its leader and its other nodes. */
  readonly discover: boolean;
  /** See `ClientOptions.socket`. */
  readonly socket?: boolean | undefined;
  readonly token: string | TokenFunction | undefined;
  readonly answerBytesMax: number;
  readonly pin?: Pin | undefined;
}

/** Restricts a client to one cluster of a fleet. */
export interface Pin {
  readonly clusterId: string | undefined;
}

/** The minimum interval between discovery requests while no leader is known. */
const DISCOVERY_PAUSE_MS = 1_000;
/**
 * How often the client checks that the known leader is still the leader. Without this check, the client would
 * miss a leadership transfer, because the former leader silently forwards requests to the new one.
 */
const DISCOVERY_REFRESH_MS = 30_000;
/** The timeout for a discovery request to one node. A healthy node responds within milliseconds. */
const DISCOVERY_MS_MAX = 2_000;

/** The backoff of a call whose nodes have not accepted their earlier connections. It uses up no attempt. */
const BACKLOG_PAUSE_MS = 100;

/** The errors of a cluster that may have been shut down after its databases moved. */
const UNAVAILABLE_CODES: ReadonlySet<string> = new Set([
  "network_error",
  "tls_error",
  "invalid_answer",
  "timeout",
  "no_leader",
  "no_quorum",
  "fleet_unavailable",
]);

const EVENTS = "text/event-stream";

const QUEUE_HINT =
  "; the call was still waiting for earlier calls; make fewer concurrent calls, or raise timeoutMs";

const NO_ERRORS: ReadonlyMap<string, WalraftError> = new Map();

const DISCOVERY: Call = {
  method: "GET",
  path: "/v1/cluster",
  isWrite: false,
  repeat: "always",
  purpose: "leader",
  ...fixedLimits(DISCOVERY_MS_MAX),
};

/** The state of a call across its attempts. */
interface Progress {
  readonly call: Call;
  /** The caller's signal, or one that never aborts. */
  readonly signal: AbortSignal;
  readonly startMs: number;
  /** The cluster of the current attempt. */
  cluster: ClusterLink;
  /** The number of redirects to another cluster. They do not count as attempts. */
  hops: number;
  /** The nodes tried since the last backoff. */
  tried: readonly string[];
  /** The URLs that failed permanently, with their errors. */
  unusable: ReadonlyMap<string, WalraftError>;
  attempts: number;
  /** The attempts that do not count toward the limit. */
  outageAttempts: number;
  lastFailure: WalraftError | undefined;
  /** Whether an earlier attempt may have committed. */
  mayHaveCommitted: boolean;
  /** All attempts use the same token until a node rejects it, so that a retry cannot run as another user. */
  token: string | undefined;
  isTokenRefreshed: boolean;
  /** Undefined for a long poll or an event stream, which would keep its place indefinitely. */
  queued: { readonly queue: CallQueue; readonly place: Place } | undefined;
  /** Set if the next attempt must use HTTP, because the socket did not serve the call. */
  httpReason: HttpReason | undefined;
}

type AttemptLimits = Pick<
  Attempt,
  "startMs" | "timeoutMs" | "remainingMs" | "signal" | "wantsStream" | "token" | "trace"
>;

interface Outcome {
  readonly startMs: number;
  readonly url: string;
  readonly cluster: ClusterLink;
  readonly response: Json | Response;
  /** Set if the call was made linearizable. See `SessionIndex.renew`. */
  readonly renew: ((index: number) => void) | undefined;
}

export class CallRunner {
  readonly runtime: Runtime;
  readonly router: Router;
  readonly #options: CallRunnerOptions;
  readonly #probes: Probes;
  /** Undefined if calls cannot wait for each other. workerd has its own queue. */
  readonly #queues: CallQueues | undefined;
  #seenIndex = 0;
  /** Set if the token may not list the nodes, as with an end user's token. */
  #isDiscoveryForbidden = false;

  constructor(topology: Topology, runtime: Runtime, options: CallRunnerOptions) {
    this.runtime = runtime;
    this.#options = options;
    const home = new ClusterLink(topology, options.pin?.clusterId);
    this.router = new Router(
      home,
      options.pin !== undefined,
      (call) => this.run({ ...call, skipsQueue: true }),
    );
    this.#queues = runtime.isolatesRequests ? undefined : runtime.queues ?? new CallQueues();
    this.#probes = new Probes(runtime, this.#queues?.unresponsiveUrls);
  }

  get clusterId(): string | undefined {
    return this.router.routes.home.known.id;
  }

  get answerBytesMax(): number {
    return this.#options.answerBytesMax;
  }

  /** The highest log index seen in any response. */
  get seenIndex(): number {
    return this.#seenIndex;
  }

  /** The highest log index seen in a database's cluster. */
  seenIndexOf(database: string): number {
    const { routes } = this.router;
    return (routes.isFleet && routes.of(database).session.highest) || this.#seenIndex;
  }

  /** @param cluster the cluster that returned the index, if that is known */
  sawIndex(index: number, cluster?: ClusterLink): void {
    if (index > this.#seenIndex) this.#seenIndex = index;
    if (cluster !== undefined) cluster.session.onResponse(index);
    else for (const { session } of this.router.routes.links) session.onBookmark(index);
  }

  /** @throws WalraftError for every failure */
  async run(call: Call): Promise<Json> {
    const trace = call.trace ?? new CallTrace();
    let outcome: Outcome;
    try {
      outcome = await this.#runAttempts(call, false, trace);
    } catch (error) {
      throw trace.place(error);
    }
    const response = outcome.response as Json;
    if (call.isWrite) noteWrite(call.path, this.runtime.nowMs() - outcome.startMs);
    if (typeof response.index !== "number") return response;
    outcome.renew?.(response.index);
    this.sawIndex(response.index, outcome.cluster);
    return response;
  }

  /** Resolves as soon as the response headers arrive. Throws only WalraftError. */
  async open(call: Call): Promise<Response> {
    return (await this.#openStream(call)).response as Response;
  }

  /**
   * Opens an event stream and yields its events until the node ends it or the call's signal aborts. Opening is
   * retried like any other call. If the stream fails later, the caller decides whether to open another, which
   * then prefers a different node.
   *
   * @param staysOnNode whether to prefer the node that served the previous stream, unless that stream failed
   * @throws WalraftError for every failure
   */
  async *events(call: Call, staysOnNode = false): AsyncGenerator<ReceivedEvent, void, undefined> {
    const first = this.router.clusterOf(call);
    const preferred = staysOnNode ? first.streamUrl : undefined;
    first.streamUrl = undefined;
    const { url, cluster, response } = await this.#openStream({
      ...call,
      accept: EVENTS,
      waits: true,
      preferred,
    });
    cluster.streamUrl = url;
    const { runtime } = this;
    try {
      yield* readEvents(response as Response, {
        signal: call.signal,
        lengthMax: this.#options.answerBytesMax,
        startTimer: (ms, callback) => runtime.startTimer(ms, callback),
      });
    } catch (error) {
      cluster.streamUrl = undefined;
      this.#learnFrom(cluster, url, error as WalraftError);
      throw error;
    }
  }

  async #openStream(call: Call): Promise<Outcome> {
    const trace = call.trace ?? new CallTrace();
    try {
      return await this.#runAttempts(call, true, trace);
    } catch (error) {
      throw trace.place(error);
    }
  }

  async #runAttempts(call: Call, wantsStream: boolean, trace: CallTrace): Promise<Outcome> {
    const progress = newProgress(call, this.router.clusterOf(call), this.runtime.nowMs());
    const { signal, startMs } = progress;
    const { token } = this.#options;
    progress.token = typeof token === "function" ? await this.#requestToken(token, progress) : token;
    const queue = call.waits ? undefined : this.#queues?.of(progress.cluster.queueUrl, this.runtime);
    const place = queue?.enter(
      startMs + Number(call.timeoutMs),
      call.skipsQueue === true,
      writtenDatabase(call),
    );
    progress.queued = queue && { queue, place: place! };
    try {
      for (;;) {
        if (lacksConnection(place)) queue!.leaveSocket(place!, call.skipsQueue === true);
        if (place?.state === "waiting" && !await queue!.wait(place, signal) && !signal.aborted) {
          throw timedOut(progress, progress.cluster.topology.urls, QUEUE_HINT);
        }
        if (signal.aborted) throw cancelled(progress);
        const cluster = progress.cluster = this.router.clusterOf(call);
        // A stream must know the other nodes before its own node fails. A call that waited for a move must not wait
        // for discovery too.
        const seeksLeader = call.purpose === "leader" && call.preferred === undefined && progress.hops === 0;
        let nowMs = this.runtime.nowMs();
        if ((seeksLeader || call.accept === EVENTS) && this.#isDiscoveryDue(cluster, nowMs)) {
          await this.#discover(progress, nowMs);
          nowMs = this.runtime.nowMs();
        }
        const remainingMs = call.timeoutMs - (nowMs - startMs);
        if (remainingMs <= 0) {
          throw timedOut(progress, cluster.topology.urls, connectionLimitHint(this.runtime));
        }
        const url = this.#nextAcceptingNode(progress, nowMs);
        if (url === undefined) {
          await this.runtime.sleep(Math.min(remainingMs, BACKLOG_PAUSE_MS), signal);
          continue;
        }
        progress.attempts++;
        trace.attempts++;
        trace.node = url;
        const timeoutMs = Math.min(remainingMs, this.#options.attemptTimeoutMs ?? remainingMs);
        const { required } = cluster.session;
        const renew = call.atIndex !== undefined && required === undefined
          ? cluster.session.renew()
          : undefined;
        const sent = call.atIndex === undefined ? call : { ...call, ...call.atIndex(required) };
        try {
          const { token } = progress;
          const limits = { startMs: nowMs, timeoutMs, remainingMs, signal, wantsStream, token, trace };
          const response = await this.#send(cluster, url, sent, limits, progress);
          if (response === UNSERVED || response === OVERSIZED || response === UNCONFIRMED) {
            if (response !== UNCONFIRMED) progress.httpReason = response === UNSERVED ? "busy" : "size";
            progress.attempts--;
            trace.attempts--;
            continue;
          }
          cluster.topology.onResponse(url);
          call.onNode?.(url, cluster);
          return { startMs, url, cluster, response, renew };
        } catch (error) {
          progress.tried = [...progress.tried, url];
          if (isWalraftError(error, "unauthorized") && await this.#refreshToken(progress)) continue;
          const failure = await this.#reroute(error as WalraftError, progress);
          if (failure !== undefined) await this.#afterFailure(url, failure, progress);
        }
      }
    } finally {
      queue?.end(place!);
    }
  }

  /** Updates a database's route from an error. Returns the error to handle, or undefined to retry immediately. */
  async #reroute(error: WalraftError, progress: Progress): Promise<WalraftError | undefined> {
    const { router } = this;
    const { call, cluster, signal } = progress;
    const database = databaseOf(call);
    // The error can also concern a second database, such as the other side of a diff.
    const isMoved = error.code === "database_moved" && error.details.database === database;
    if (isMoved && call.destroys === true) return notFollowed(error);
    if (database === undefined || !router.follows(call)) return error;
    if (isMoved) {
      const limits = fixedLimits(this.#remainingMs(progress), signal);
      const failure = await router.follow(error, limits).catch((thrown: WalraftError) => thrown);
      if (failure !== undefined) return failure;
    } else if (cluster === router.routes.home) return error;
    else if (error.code === "wrong_cluster" && !error.mayHaveCommitted) router.routes.forget(cluster);
    else {
      if (UNAVAILABLE_CODES.has(error.code)) void router.recheck(database);
      return error;
    }
    if (++progress.hops > FREE_HOPS) return amended(error, { retry: "safe" });
    progress.attempts--;
    progress.tried = [];
    return undefined;
  }

  async #requestToken(source: TokenFunction, progress: Progress): Promise<string | undefined> {
    const { signal, isTokenRefreshed } = progress;
    if (signal.aborted) return undefined;
    const limits = { runtime: this.runtime, timeoutMs: this.#remainingMs(progress), signal };
    return await requestToken(source, isTokenRefreshed, limits).catch((error: WalraftError) => {
      throw finalError(error, progress, error.message);
    });
  }

  /** Replaces a rejected token, at most once per call. Returns whether to retry with the new token. */
  async #refreshToken(progress: Progress): Promise<boolean> {
    const { token: source } = this.#options;
    const { call, token: rejected, isTokenRefreshed } = progress;
    const isSentOnce = call.repeat === "never" || call.repeat === "if_unsent";
    if (typeof source !== "function" || isTokenRefreshed || isSentOnce) return false;
    progress.isTokenRefreshed = true;
    progress.token = await this.#requestToken(source, progress);
    return progress.token !== undefined && progress.token !== rejected;
  }

  #send(
    cluster: ClusterLink,
    url: string,
    call: Call,
    { startMs, timeoutMs, remainingMs, signal, wantsStream, token, trace }: AttemptLimits,
    progress?: Progress,
  ): Promise<Json | Response> {
    const { runtime } = this;
    if (progress?.queued !== undefined) progress.queued.queue.lastUrl = url;
    const isLeader = call !== DISCOVERY && this.#options.discover && cluster.topology.leader === url;
    const attempt: Attempt = {
      url,
      call,
      startMs,
      timeoutMs,
      remainingMs,
      signal,
      wantsStream,
      token,
      trace,
      isLate: false,
      isReplaced: isLeader ? (signal) => this.#isReplaced(cluster, url, token, signal) : undefined,
      answerBytesMax: this.#options.answerBytesMax,
      cluster: cluster.known,
      probes: runtime.isolatesRequests ? new Probes(runtime) : this.#probes,
      isScoped: this.router.isPinned || call.isScoped === true,
    };
    const socket = progress?.httpReason ?? this.#socketFor(attempt, url);
    if (progress !== undefined) progress.httpReason = undefined;
    trace.httpReason = typeof socket === "string" ? socket : undefined;
    if (typeof socket === "string") return sendAttempt(runtime, attempt);
    const check = isLeader ? this.#witnessCheck(cluster, socket, attempt) : undefined;
    const response = sendOnSocket(runtime, socket, attempt, check);
    if (trace.httpReason === undefined) progress?.queued?.queue.onSocket(progress.queued.place);
    return response;
  }

  #witnessCheck({ witnesses }: ClusterLink, leader: CallSocket, attempt: Attempt): WitnessCheck | undefined {
    const { call: { query }, startMs, token } = attempt;
    if (query === undefined || query.level === "stale" || !leader.hasWitnesses) return undefined;
    const socketFor = (url: string) => this.#socketFor(attempt, url);
    return witnesses.checkFor({ runtime: this.runtime, startMs, token, leader, socketFor });
  }

  /** Returns the socket to a node, or why the attempt must use HTTP. */
  #socketFor({ call, wantsStream, cluster, token }: Attempt, url: string): CallSocket | HttpReason {
    const { callSockets } = this.runtime;
    const { socket: choice, discover } = this.#options;
    if (choice === false) return "disabled";
    if (callSockets === undefined) return "runtime";
    if (wantsStream || !isCarried(call)) return "call";
    // A client without discovery, or a URL with a path, suggests a proxy that may route requests by their path.
    const mayBeProxied = !discover || this.#isDiscoveryForbidden || url.includes("/", "https://".length);
    if (mayBeProxied && choice !== true) return "proxy";
    return callSockets.socketFor(url, cluster.id, token, choice === true);
  }

  /** Whether another node reports that the node at `url` has been replaced as leader. */
  async #isReplaced(
    cluster: ClusterLink,
    url: string,
    token: string | undefined,
    signal: AbortSignal,
  ): Promise<boolean> {
    for (const other of cluster.topology.urls) {
      if (other === url || signal.aborted) continue;
      await this.#discoverFrom(cluster, other, token, DISCOVERY_MS_MAX, signal).catch(() => {});
      const { leader } = cluster.topology;
      if (leader !== undefined && leader !== url) return true;
    }
    return false;
  }

  /** Records a failure, then either waits until the next attempt is due or throws the final error. */
  async #afterFailure(url: string, error: WalraftError, progress: Progress): Promise<void> {
    const { call, cluster, signal, queued } = progress;
    progress.lastFailure = error;
    if (call.isWrite && error.mayHaveCommitted) progress.mayHaveCommitted = true;
    const hasTimedOut = error.code === "timeout" && this.#remainingMs(progress) <= 0;
    if (signal.aborted && !hasTimedOut) throw cancelled(progress);
    if (isOutOfFiles(error)) this.#queues?.onOutOfFiles(this.runtime.nowMs());
    const namedNewLeader = this.#learnFrom(cluster, url, error);
    const isUnusable = isUnusableIn(cluster, url, error);
    if (isUnusable) progress.unusable = new Map(progress.unusable).set(url, error);
    if (cluster.topology.urls.every((each) => progress.unusable.has(each))) {
      throw finalError(
        error,
        progress,
        error.message,
        error instanceof PermanentFailure ? "never" : error.retry,
      );
    }
    const nowMs = this.runtime.nowMs();
    const isOlder = isFromOlderNode(error);
    const freshNodes = this.#freshNodes(progress, nowMs);
    const missedNode = isUnsent(error.cause, true) || (isUnusable && !error.mayHaveCommitted);
    const isLast = call.repeat === "if_unsent" ? freshNodes === 0 || !missedNode : call.repeat === "never";
    if (isOutage(error) && nowMs - progress.startMs < this.#outageMs(call)) progress.outageAttempts++;
    const isOverloaded = error.code === "queue_full" && queued !== undefined && queued.queue.isStrained;
    const failed = {
      code: error.code,
      retry: error.retry,
      namedNewLeader,
      isOlder,
      isUnusable,
      isOverloaded,
    };
    const plan = planRetry(failed, {
      repeatable: call.repeat === "always",
      attempts: progress.attempts,
      attemptsMax: isLast ? 1 : this.#options.attemptsMax + progress.outageAttempts,
      freshNodes,
      elapsedMs: nowMs - progress.startMs,
      timeoutMs: call.timeoutMs,
      random: this.runtime.random(),
    });
    if (!plan.again) {
      // If the remaining nodes are down, the unusable one is what the user can fix.
      const isUnreachable = error.code === "network_error" && !progress.mayHaveCommitted;
      const [reported = error] = isUnreachable ? progress.unusable.values() : [];
      throw finalError(reported, progress, isOlder ? olderNode(url, error, call) : reported.message);
    }
    if (plan.pauseMs === 0) return;
    // After the backoff, every node may be tried again.
    progress.tried = [];
    // Otherwise, rejected calls would fill the queue's places, and the others would start too late to finish.
    if (isOverloaded) queued.queue.pause(queued.place);
    await this.runtime.sleep(plan.pauseMs, signal);
  }

  #outageMs({ ownTimeoutMs }: Call): number {
    const { outageMs } = this.#options;
    if (outageMs === undefined) return 0;
    // Migrations pass the longest timeout if the application set none.
    return ownTimeoutMs === LONGEST_MS ? outageMs : ownTimeoutMs ?? outageMs;
  }

  /** Updates the topology from an error. Returns whether the error named a new leader. */
  #learnFrom(cluster: ClusterLink, url: string, error: WalraftError): boolean {
    const { leader } = error.details;
    // Without discovery, the client would keep returning to a node that is down or cut off from the leader.
    if (this.#isDiscoveryForbidden && error.retry !== "never") cluster.topology.moveToEnd(url);
    // Status 0 means that the node did not respond.
    const isDown = error.status === 0 || (isNodeSpecific(error.code) && !isHealthy(error.code));
    if (isDown || isUnusableIn(cluster, url, error)) {
      cluster.topology.onFailure(url, this.runtime.nowMs());
    } else {
      cluster.topology.onResponse(url);
    }
    if (error.code !== "not_leader" && typeof leader !== "string") return false;
    return cluster.topology.onLeaderHint(url, typeof leader === "string" ? leader : undefined);
  }

  #freshNodes({ cluster, tried, unusable }: Progress, nowMs: number): number {
    return cluster.topology.urls.filter((url) =>
      !tried.includes(url) && !unusable.has(url) && !cluster.topology.isPaused(url, nowMs)
    )
      .length;
  }

  /** Like `nextNode`, but avoids the nodes that accept no connections. Returns undefined if no other node is left. */
  #nextAcceptingNode(progress: Progress, nowMs: number): string | undefined {
    const { call, cluster: { topology }, tried, unusable } = progress;
    const url = this.#nextNode(progress, nowMs);
    if (call.skipsQueue || !this.#queues?.isBacklogged(url, nowMs)) return url;
    const backlogged = topology.urls.filter((each) => this.#queues!.isBacklogged(each, nowMs));
    // These nodes must not cancel the backoff after a failure on another one.
    progress.tried = [...new Set([...tried, ...backlogged])];
    const others = topology.order(call.purpose, nowMs).filter((each) =>
      !backlogged.includes(each) && !unusable.has(each) && !topology.isPaused(each, nowMs)
    );
    return others.find((each) => !tried.includes(each)) ?? others[0];
  }

  /**
   * Returns the best node that has not been tried since the last backoff. If all nodes have been tried,
   * returns the best of them.
   */
  #nextNode({ call, cluster, tried, unusable, attempts }: Progress, nowMs: number): string {
    if (call.preferred !== undefined && attempts === 0) return call.preferred;
    if (attempts === 0 && unusable.size === 0) return cluster.topology.first(call.purpose, nowMs);
    const order = cluster.topology.order(call.purpose, nowMs);
    const usable = order.filter((url) => !unusable.has(url));
    return (usable.find((url) => !tried.includes(url)) ?? usable[0] ?? order[0]) as string;
  }

  #remainingMs({ call, startMs }: Progress): number {
    return call.timeoutMs - (this.runtime.nowMs() - startMs);
  }

  /** Whether the leader is unknown or due for a recheck. */
  #isDiscoveryDue({ topology, lastDiscoveryMs }: ClusterLink, nowMs: number): boolean {
    const pauseMs = topology.leader === undefined ? DISCOVERY_PAUSE_MS : DISCOVERY_REFRESH_MS;
    return this.#options.discover && !this.#isDiscoveryForbidden && nowMs - lastDiscoveryMs >= pauseMs;
  }

  /** Looks up the leader. Any node accepts any call, so knowing the leader only saves a network hop. */
  async #discover(progress: Progress, nowMs: number): Promise<void> {
    const { cluster, signal, token } = progress;
    cluster.lastDiscoveryMs = nowMs;
    // Browsers log every rejected request as an error, so skip one that cannot succeed.
    this.#isDiscoveryForbidden = isProviderToken(token);
    if (this.#isDiscoveryForbidden) return;
    for (const url of cluster.topology.order("leader", nowMs)) {
      const timeoutMs = Math.min(DISCOVERY_MS_MAX, this.#remainingMs(progress));
      if (timeoutMs <= 0 || signal.aborted) return;
      try {
        await this.#discoverFrom(cluster, url, token, timeoutMs, signal);
        if (cluster.topology.leader !== undefined) return;
      } catch (error) {
        if (isWalraftError(error, "forbidden")) this.#isDiscoveryForbidden = true;
        const isUnusable = isUnusableIn(cluster, url, error as WalraftError) ||
          isRedirect(error as WalraftError);
        if (isUnusable || isWalraftError(error, "network_error")) {
          cluster.topology.onFailure(url, this.runtime.nowMs());
        } else if ((error as WalraftError).retry === "never") return;
      }
    }
  }

  /** @throws WalraftError */
  async #discoverFrom(
    cluster: ClusterLink,
    url: string,
    token: string | undefined,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const times = { startMs: this.runtime.nowMs(), timeoutMs, remainingMs: timeoutMs };
    const limits = { ...times, signal, wantsStream: false, token, trace: { httpReason: undefined } };
    const { members, leaderHttpAddress } = toClusterInfo(await this.#send(cluster, url, DISCOVERY, limits));
    cluster.topology.onResponse(url);
    cluster.topology.onMembers(url, members.map(({ httpAddress }) => httpAddress), leaderHttpAddress);
    cluster.witnesses.onMembers(url, members);
  }
}

function newProgress(call: Call, cluster: ClusterLink, startMs: number): Progress {
  return {
    call,
    signal: call.signal ?? NEVER_ABORTED,
    startMs,
    cluster,
    hops: 0,
    tried: [],
    unusable: NO_ERRORS,
    attempts: 0,
    outageAttempts: 0,
    lastFailure: undefined,
    mayHaveCommitted: false,
    token: undefined,
    isTokenRefreshed: false,
    queued: undefined,
    httpReason: undefined,
  };
}

/** Returns the database whose write lock a call may wait for. Writes to no database share the empty name. */
function writtenDatabase(call: Call): string | undefined {
  return call.takesLock ?? call.isWrite ? databaseOf(call) ?? "" : undefined;
}

function isOutage({ code }: WalraftError): boolean {
  return UNAVAILABLE_CODES.has(code) || code === "stopping" || code === "not_leader";
}

function isUnusableIn({ topology }: ClusterLink, url: string, error: WalraftError): boolean {
  return isUnusableUrl(error, topology.seeds.includes(url));
}

function cancelled({ call, signal, mayHaveCommitted }: Progress): WalraftError {
  return new WalraftError({
    code: "cancelled",
    message: `${call.method} ${call.path} was aborted`,
    retry: mayHaveCommitted ? "with_key" : "safe",
    mayHaveCommitted,
    idempotencyKey: call.idempotencyKey,
    cause: signal.reason,
  });
}

function timedOut(
  { call, mayHaveCommitted, lastFailure }: Progress,
  urls: readonly string[],
  hint: string,
): WalraftError {
  const reason = lastFailure === undefined ? "" : ` (the last attempt failed: ${lastFailure.message})`;
  return new WalraftError({
    code: "timeout",
    message:
      `No response to ${call.method} ${call.path} within ${call.timeoutMs} ms from ${urls.join(", ")}` +
      reason + hint,
    retry: mayHaveCommitted ? "with_key" : "safe",
    mayHaveCommitted,
    idempotencyKey: call.idempotencyKey,
  });
}

function olderNode(url: string, { details: { field } }: WalraftError, { method, path }: Call): string {
  const [, base, name] = /^(.*)\/v1\/databases\/([^/]+)$/.exec(url) ?? [];
  if (base !== undefined) {
    return `Cannot use ${url}: it is a URL for libSQL drivers; use ${base} with the database name "${name}"`;
  }
  const what = field === undefined ? `${method} ${path.replace(/\?.*/, "")}` : `the option ${field}`;
  if (field === undefined && new URL(url).pathname !== "/") {
    return `Cannot use ${what}: ${url} has no such route; check the URL's path, or upgrade the node if it is older`;
  }
  return `Cannot use ${what}: ${url} runs an older version of walraft that does not support it; upgrade that node`;
}

/**
 * Builds the error that the caller receives. It is the last attempt's error, with `mayHaveCommitted` set if
 * any attempt may have committed.
 */
function finalError(
  error: WalraftError,
  progress: Progress,
  message: string,
  retry = error.retry,
): WalraftError {
  const mayHaveCommitted = error.mayHaveCommitted || progress.mayHaveCommitted;
  const attempts = progress.attempts > 1 ? ` (after ${progress.attempts} attempts)` : "";
  const final = new WalraftError({
    code: error.code,
    message: message + attempts,
    retry: mayHaveCommitted && error.retry === "safe" ? "with_key" : retry,
    mayHaveCommitted,
    status: error.status,
    details: error.details,
    idempotencyKey: progress.call.idempotencyKey,
    cause: error.cause,
  });
  return keepingDigest(final);
}
