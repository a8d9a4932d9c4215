/** Decides which cluster of a fleet receives a call, and follows moves. */
import { type CallLimits, fixedLimits } from "../calls/call_limits.ts";
import type { Call, Json } from "../calls/attempt.ts";
import type { ClusterLink } from "../calls/cluster_link.ts";
import { type FleetInfo, toDatabaseLocation, toFleetInfo } from "../cluster/fleet_types.ts";
import { amended, isWalraftError, type WalraftError } from "../walraft_error.ts";
import { Routes } from "./routes.ts";

/** A database's former clusters each redirect once. A call that needs more hops than this waits for a backoff. */
export const FREE_HOPS = 8;
/** A healthy cluster locates a database within milliseconds. */
const RECHECK_MS_MAX = 2_000;
const DATABASE_PATH = /^\/v1\/databases\/([^/?]+)/;

/** Returns the database that a call concerns, if there is one. */
export function databaseOf({ database, path }: Call): string | undefined {
  const segment = DATABASE_PATH.exec(path)?.[1];
  return database ?? (segment === undefined ? undefined : decodeURIComponent(segment));
}

export class Router {
  readonly routes: Routes;
  readonly #run: (call: Call) => Promise<Json>;
  /** Whether the client is restricted to its home cluster. */
  readonly isPinned: boolean;
  readonly #rechecking = new Set<string>();

  constructor(home: ClusterLink, isPinned: boolean, run: (call: Call) => Promise<Json>) {
    this.routes = new Routes(home);
    this.isPinned = isPinned;
    this.#run = run;
  }

  /** Returns the cluster for a call's next attempt. */
  clusterOf(call: Call): ClusterLink {
    const database = this.routes.isFleet && this.follows(call) ? databaseOf(call) : undefined;
    return database === undefined ? call.cluster ?? this.routes.home : this.routes.of(database);
  }

  /** Whether a call goes wherever its database is. */
  follows({ cluster, destroys }: Call): boolean {
    return !this.isPinned && cluster === undefined && destroys !== true;
  }

  /** Reads the list of clusters from the home cluster. Returns undefined if it belongs to no fleet. */
  async readFleet(level: "linearizable" | "stale", limits: CallLimits): Promise<FleetInfo | undefined> {
    const isStale = level === "stale";
    const fleet = toFleetInfo(await this.#ask(`/v1/fleet${isStale ? "?level=stale" : ""}`, isStale, limits));
    if (fleet !== undefined) this.routes.onFleet(fleet);
    return fleet;
  }

  /**
   * Routes a database as a `database_moved` error directs. The URLs in the error are not used, because any cluster
   * can send one.
   * @throws WalraftError if the home cluster does not list the new cluster
   */
  async follow(error: WalraftError, limits: CallLimits): Promise<void> {
    const [database, name] = [String(error.details.database), String(error.details.cluster)];
    if (this.routes.named(name) === undefined) {
      await this.readFleet("stale", limits).catch((cause: WalraftError) => {
        const message =
          `Cannot follow database ${database} to cluster ${name}: the fleet's list of clusters is unavailable (${cause.message})`;
        throw amended(error, { message, retry: cause.retry, cause });
      });
    }
    if (this.routes.named(name) !== undefined) return this.routes.set(database, name);
    const urls = this.routes.home.topology.seeds.join(",");
    const message =
      `Cannot follow database ${database} to cluster ${name}: ${urls} does not list that cluster; ` +
      "check the fleet with walraft fleet";
    throw amended(error, { message, retry: "safe" });
  }

  /**
   * Asks the home cluster whether a route is outdated, because an unavailable cluster cannot redirect. The route
   * stays if the home cluster is down too. Never rejects.
   */
  async recheck(database: string): Promise<void> {
    if (this.routes.of(database) === this.routes.home || this.#rechecking.has(database)) return;
    this.#rechecking.add(database);
    const path = `/v1/databases/${encodeURIComponent(database)}/location`;
    await this.#ask(path, true, fixedLimits(RECHECK_MS_MAX))
      .then((response) => this.routes.onLocation(database, toDatabaseLocation(response)), () => {});
    this.#rechecking.delete(database);
  }

  /**
   * Asks the owner of a name without a database to give it to the template's cluster. Both routes must be current.
   * @returns false if the owner is too old for that
   */
  async handOver(name: string, template: string, limits: CallLimits): Promise<boolean> {
    const body = JSON.stringify({
      step: "hand_over",
      name,
      to: this.routes.nameOf(template),
      ifUnused: false,
    });
    const call = { method: "POST", path: "/v1/fleet/steps", repeat: "always", purpose: "leader" } as const;
    // The caller's own change has not begun, so an unknown outcome is of no concern to it.
    return await this.#run({
      ...call,
      body: () => body,
      isWrite: false,
      cluster: this.routes.of(name),
      ...limits,
    })
      .then(() => true, (error) => isWalraftError(error, "bad_request") ? false : Promise.reject(error));
  }

  #ask(path: string, isForAnyNode: boolean, limits: CallLimits): Promise<Json> {
    const purpose = isForAnyNode ? "any" : "leader";
    const cluster = this.routes.home;
    return this.#run({ method: "GET", path, isWrite: false, repeat: "always", purpose, cluster, ...limits });
  }
}

/** Explains why a call that would replace or drop a database was not sent to its new cluster. */
export function notFollowed(error: WalraftError): WalraftError {
  const { database, cluster, location } = error.details;
  const message =
    `Database ${database} is in cluster ${cluster}, and drops, uploads and restores do not follow ` +
    `a move; nothing was changed; connect to ${location} instead (in the CLI, with --url)`;
  return amended(error, { message });
}

/** Explains why a database cannot be created from a template in another cluster than its name. */
export function templateElsewhere(error: WalraftError, template: string): WalraftError {
  const { database, cluster } = error.details;
  const message =
    `Cannot create database ${database} from ${template}: cluster ${cluster} owns that name and did not give it ` +
    `up; upgrade that cluster, move ${template} to it, or choose another name`;
  return amended(error, { code: "fleet_refused", message });
}
