/** Repeats a call that covers one cluster in every cluster of a fleet. */
import { messageOf } from "../../../core/base/thrown.ts";
import type { Client } from "../client.ts";
import type { CallOptions } from "../mod.ts";
import { isWalraftError, WalraftError } from "../walraft_error.ts";

/** Returns an error handler that does the work in every cluster if a node refused to do it in only one. */
export function ifFleet<T>(work: () => Promise<T>): (error: unknown) => Promise<T> {
  return (error) => isWalraftError(error, "fleet_refused") ? work() : Promise.reject(error);
}

interface Stop {
  readonly name: string;
  readonly client: Client;
}

/** Runs one piece of work on every cluster of a fleet, and records the clusters on which it failed. */
export class Visit {
  readonly missed = new Map<string, unknown>();
  readonly #client: Client;
  readonly #options: CallOptions;
  readonly #clusterIds = new Set<string>();
  readonly #includesOwn: boolean;
  #waiting: Stop[] = [];

  /** @param includesOwn whether to visit the client's own cluster even if it has left, and only relays */
  constructor(client: Client, options: CallOptions, includesOwn = false) {
    this.#includesOwn = includesOwn;
    this.#client = client;
    this.#options = options;
  }

  /** Returns the clusters that have not been visited, with the client's own cluster first. */
  async next(): Promise<readonly Stop[]> {
    if (this.#waiting.length > 0) return this.#waiting;
    const { cluster: own, clusters = [] } = await this.#client.fleet(this.#options) ?? {};
    const added = clusters.filter(({ name, clusterId, state }) =>
      (state !== "left" || (this.#includesOwn && name === own)) && !this.#clusterIds.has(clusterId)
    );
    for (const { clusterId } of added) this.#clusterIds.add(clusterId);
    return this.#waiting = added.sort((a, b) => Number(b.name === own) - Number(a.name === own))
      .map((cluster) => ({ name: cluster.name, client: this.#client.pinned(cluster) }));
  }

  /**
   * Reads the list of clusters again after the work. A cluster that is still not listed then will copy the
   * result of the work when it joins.
   */
  async all<T>(work: (client: Client) => Promise<T>): Promise<(Stop & { readonly result: T })[]> {
    const reached: (Stop & { readonly result: T })[] = [];
    for (let stops = await this.next(); stops.length > 0;) {
      this.#waiting = [];
      for (const stop of await this.each(stops, work)) reached.push(stop);
      if (this.missed.size > 0) break;
      // A client that has revoked its own token can do no more.
      stops = await this.next().catch((error) =>
        isWalraftError(error, "unauthorized") ? [] : Promise.reject(error)
      );
    }
    return reached;
  }

  async each<T>(
    stops: readonly Stop[],
    work: (client: Client) => Promise<T>,
  ): Promise<(Stop & { readonly result: T })[]> {
    const outcomes = await Promise.all(stops.map(async (stop) => {
      try {
        return [{ ...stop, result: await work(stop.client) }];
      } catch (error) {
        if (this.#options.signal?.aborted) throw error;
        this.missed.set(stop.name, error);
        return [];
      }
    }));
    return outcomes.flat();
  }

  failure(action: string, advice: string): WalraftError {
    const clusters = [...this.missed.keys()].sort();
    const reasons = clusters.map((name) => `cluster ${name} (${messageOf(this.missed.get(name))})`);
    return new WalraftError({
      code: "fleet_unavailable",
      message: `Cannot ${action} in ${reasons.join(" and ")}; ${advice}`,
      retry: "safe",
      mayHaveCommitted: false,
      details: { clusters },
      cause: this.missed.get(clusters[0]!),
    });
  }
}
