/** Keeps each of a client's subscriptions on the connection to its database's cluster. */
import { fixedLimits } from "../calls/call_limits.ts";
import type { CallRunner } from "../calls/call_runner.ts";
import type { ClusterLink } from "../calls/cluster_link.ts";
import { pauseMs } from "../calls/retry.ts";
import { FREE_HOPS } from "../fleet/router.ts";
import { invalidArgument, type WalraftError } from "../walraft_error.ts";
import { isolated, LiveConnection, type Subscription } from "./live_connection.ts";

export interface OwnedSubscription extends Omit<Subscription, "onEnd" | "onOutage"> {
  /** The handle whose `close` ends this subscription. */
  readonly owner: object;
  /** Called once, unless the caller ended the subscription. There is no error if it was ended by `close`. */
  onEnd(error?: WalraftError): void;
}

interface Progress {
  /** Leaves the current connection, or stops looking for the next one. */
  stop: () => void;
  /** The hash of the last result. A new connection starts with the current result, which may be the same. */
  hash: unknown;
  /** The number of connections tried since the last result. */
  hops: number;
}

/** The most that a node accepts on one stream. */
const SUBSCRIPTIONS_MAX = 1_000;
/** A subscription that has never had a result fails after this many connections. */
const HOPS_MAX = 16;

const ROUTERS = new WeakMap<CallRunner, LiveRouter>();

export class LiveRouter {
  readonly #runner: CallRunner;
  readonly #timeoutMs: number;
  readonly #connections = new WeakMap<ClusterLink, LiveConnection>();
  readonly #subscriptions = new Map<OwnedSubscription, Progress>();

  constructor(runner: CallRunner, timeoutMs: number) {
    this.#runner = runner;
    this.#timeoutMs = timeoutMs;
  }

  /** Returns the router of the client that owns `runner`. */
  static of(runner: CallRunner, timeoutMs: number): LiveRouter {
    const router = ROUTERS.get(runner) ?? new LiveRouter(runner, timeoutMs);
    ROUTERS.set(runner, router);
    return router;
  }

  /** Ends the subscriptions of one owner, or all of the client's subscriptions. */
  static close(runner: CallRunner, owner?: object): void {
    const router = ROUTERS.get(runner);
    if (router === undefined) return;
    for (const subscription of [...router.#subscriptions.keys()]) {
      if (owner === undefined || subscription.owner === owner) router.#end(subscription);
    }
  }

  /**
   * Starts a subscription and returns a function that ends it.
   * @throws WalraftError invalid_argument if the client has too many subscriptions
   */
  subscribe(subscription: OwnedSubscription): () => void {
    if (this.#subscriptions.size >= SUBSCRIPTIONS_MAX) {
      throw invalidArgument(
        `Cannot subscribe: this client already has ${SUBSCRIPTIONS_MAX} subscriptions; end some, or create another client`,
      );
    }
    const progress: Progress = { stop: () => {}, hash: undefined, hops: 0 };
    this.#subscriptions.set(subscription, progress);
    this.#connect(subscription, progress);
    return () => void this.#remove(subscription);
  }

  #connect(subscription: OwnedSubscription, progress: Progress): void {
    const { router } = this.#runner;
    const database = String(subscription.fields.database);
    const cluster = router.routes.of(database);
    const connection = this.#connections.get(cluster) ??
      new LiveConnection(this.#runner, cluster, this.#timeoutMs);
    this.#connections.set(cluster, connection);
    const stop = progress.stop = connection.subscribe({
      fields: subscription.fields,
      onResult(result, text) {
        progress.hops = 0;
        if (progress.hash === result.hash) return;
        progress.hash = result.hash;
        subscription.onResult(result, text);
      },
      onEnd: (error) => void this.#reconnect(subscription, progress, cluster, error),
      onOutage: async () => {
        await router.recheck(database);
        const isCurrent = this.#subscriptions.has(subscription) && progress.stop === stop;
        if (!isCurrent || router.routes.of(database) === cluster) return;
        stop();
        this.#connect(subscription, progress);
      },
    });
  }

  /** Continues a subscription that its connection has ended, or else reports the error. */
  async #reconnect(
    subscription: OwnedSubscription,
    progress: Progress,
    cluster: ClusterLink,
    error: WalraftError,
  ): Promise<void> {
    const { router, runtime } = this.#runner;
    const stopped = new AbortController();
    const { signal } = stopped;
    progress.stop = () => stopped.abort();
    let failure: WalraftError | undefined = error;
    if (error.code === "database_moved" && !router.isPinned) {
      failure = await router.follow(error, fixedLimits(this.#timeoutMs, signal))
        .then(() => undefined, (thrown: WalraftError) => thrown);
    } else if (error.code === "wrong_cluster" && cluster !== router.routes.home) {
      router.routes.forget(cluster);
      failure = undefined;
    }
    // Only the first result has a deadline.
    const isOver = progress.hash === undefined
      ? failure !== undefined || progress.hops >= HOPS_MAX
      : failure?.retry === "never";
    if (isOver) return this.#end(subscription, failure ?? error);
    if (++progress.hops > FREE_HOPS) {
      await runtime.sleep(pauseMs(progress.hops - FREE_HOPS, runtime.random()), signal);
    }
    if (!signal.aborted) this.#connect(subscription, progress);
  }

  #remove(subscription: OwnedSubscription): boolean {
    this.#subscriptions.get(subscription)?.stop();
    return this.#subscriptions.delete(subscription);
  }

  #end(subscription: OwnedSubscription, error?: WalraftError): void {
    if (this.#remove(subscription)) isolated(() => subscription.onEnd(error));
  }
}
