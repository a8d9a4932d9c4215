import { fixedLimits } from "../calls/call_limits.ts";
import type { CallRunner } from "../calls/call_runner.ts";
import type { ClusterLink } from "../calls/cluster_link.ts";
import { isWalraftError } from "../walraft_error.ts";

/** Runs one long poll on a cluster, and returns the databases that have a due job. */
export type Poll = (cluster: ClusterLink) => Promise<readonly string[]>;

/** How often a worker looks for clusters that have joined or left. */
const REFRESH_MS = 5_000;
const TROUBLE_PAUSE_MS = 1_000;

/**
 * Keeps one long poll open on each cluster of a fleet, for one worker. A poll continues while the worker handles
 * another cluster's databases, and a cluster that is down does not delay the others.
 */
export class FleetPolls {
  readonly #runner: CallRunner;
  readonly #signal: AbortSignal;
  #clusters: readonly string[] = [];
  #refreshMs = Number.NEGATIVE_INFINITY;
  #isRefreshing = false;
  readonly #polling = new Set<string>();
  /** The results that the worker has not collected, by cluster. */
  readonly #results = new Map<string, readonly string[]>();
  #failure: { readonly error: unknown } | undefined;
  #wake: () => void = () => {};

  /** @param signal ends all polls */
  constructor(runner: CallRunner, signal: AbortSignal) {
    this.#runner = runner;
    this.#signal = signal;
  }

  /** Waits until a poll ends, and returns the results of all that have ended. */
  async next(poll: Poll): Promise<string[]> {
    const { runtime } = this.#runner;
    do {
      if (this.#failure !== undefined) throw this.#failure.error;
      if (this.#signal.aborted) return [];
      if (!this.#isRefreshing && runtime.nowMs() >= this.#refreshMs) void this.#refresh();
      for (const name of this.#clusters) {
        if (!this.#polling.has(name) && !this.#results.has(name)) void this.#poll(name, poll);
      }
      if (this.#results.size > 0) break;
      const stopTimer = runtime.startTimer(REFRESH_MS, () => this.#wake());
      await new Promise<void>((resolve) => this.#wake = resolve);
      stopTimer();
    } while (this.#results.size === 0);
    const databases = new Set([...this.#results.values()].flat());
    this.#results.clear();
    return [...databases];
  }

  async #refresh(): Promise<void> {
    this.#isRefreshing = true;
    await this.#attempt(async () => {
      const startMs = this.#runner.runtime.nowMs();
      const fleet = await this.#runner.router.readFleet("stale", fixedLimits(REFRESH_MS, this.#signal));
      // A lagging node may not know the fleet yet.
      if (fleet === undefined) return await this.#pause();
      this.#clusters = fleet.clusters.filter(({ state }) => state !== "left").map(({ name }) => name);
      this.#refreshMs = startMs + REFRESH_MS;
    });
    this.#isRefreshing = false;
    this.#wake();
  }

  async #poll(name: string, poll: Poll): Promise<void> {
    const { routes } = this.#runner.router;
    this.#polling.add(name);
    await this.#attempt(async () => {
      const cluster = routes.named(name);
      if (cluster === undefined) return await this.#pause();
      const databases = await poll(cluster).catch((error) => {
        // A replacement may not have the tokens yet. Only the home cluster ends a worker whose token was revoked.
        if (cluster !== routes.home && isWalraftError(error, "unauthorized")) {
          return this.#pause().then(() => []);
        }
        // The cluster was replaced, and the next list has its new ID.
        if (cluster === routes.home || !isWalraftError(error, "wrong_cluster")) throw error;
        routes.forget(cluster);
        return [];
      });
      for (const database of databases) routes.set(database, name);
      this.#results.set(name, databases);
    });
    this.#polling.delete(name);
    this.#wake();
  }

  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isWalraftError(error) || error.retry === "never") this.#failure = { error };
      else await this.#pause();
    }
  }

  #pause(): Promise<void> {
    return this.#signal.aborted
      ? Promise.resolve()
      : this.#runner.runtime.sleep(TROUBLE_PAUSE_MS, this.#signal);
  }
}
