import { catching, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { sleep } from "../../../core/base/async/sleep.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { Databases } from "../../../core/service/databases.ts";
import { ClusterLinks, type LinkDeps } from "./cluster_links.ts";
import { LinkFailure, type RelayLink } from "./relay_link.ts";
import type { RelayCall, RelayMethod, RelayMethods } from "./relay_protocol.ts";

export interface RouteDeps extends LinkDeps {
  readonly node: LinkDeps["node"] & Pick<Databases, "changeIndex">;
}

/** A database, and the cluster that probably owns it. The owner's fence decides. */
export interface Route {
  readonly database: string;
  readonly cluster: string;
  /** This cluster's name. */
  readonly from: string;
  readonly links: ClusterLinks;
}

/** A call that had no effect, because its route is unusable. The message is the reason. */
class NotRelayed extends NodeError {}

/** A forgotten route costs one redirect. */
const ROUTES_MAX = 50_000;
/** Each former owner redirects once. Two clusters that name each other agree again within milliseconds. */
const HOPS_MAX = 16;
const HOP_PAUSE_MS = 5;
/** A call tries this many links. One node can fail while another is being restarted. */
export const LINKS_MAX = 3;
/** After these, the client cannot tell a lost response from a lost request, so they are never sent twice. */
const CHANGES: ReadonlySet<RelayMethod> = new Set(["write", "create"]);

/** Finds the cluster that serves a database by following `database_moved`, and sends calls to it. */
export class RelayRoutes {
  readonly #deps: RouteDeps;
  readonly #routes = new RecentMap<string, Route>(ROUTES_MAX);
  readonly #clusters = new Map<string, ClusterLinks>();
  /** The number of calls that were sent for clients. */
  callCount = 0;

  constructor(deps: RouteDeps) {
    this.#deps = deps;
  }

  /** Returns undefined if this cluster must be asked first. */
  of(database: string): Route | undefined {
    const route = this.#routes.get(database);
    return route !== undefined && this.#deps.node.changeIndex(database) === 0 ? route : undefined;
  }

  /** Repeats `attempt`, which must use the current route, for as long as it is redirected. */
  follow<T>(database: string, attempt: () => MaybePromise<T>): MaybePromise<T> {
    return catching(attempt, (error) => this.#followAfter(error, database, attempt));
  }

  async #followAfter<T>(error: unknown, database: string, attempt: () => MaybePromise<T>): Promise<T> {
    let unusable: NotRelayed | undefined;
    for (let hops = 0; hops <= HOPS_MAX; hops++) {
      const isMoved = error instanceof NodeError && error.code === "database_moved";
      if (!isMoved || (error as NodeError).details.database !== database) throw error;
      // Only a redirect proves that the last attempt had no effect.
      if (hops === HOPS_MAX) break;
      const { message, details } = error as NodeError;
      if (error instanceof NotRelayed) {
        // This cluster may know of a later owner.
        unusable = error;
        this.#routes.delete(database);
      } else if (unusable !== undefined && unusable.details.cluster === details.cluster) {
        const { message: reason, cause } = unusable;
        throw new NodeError("database_moved", `${message} (cannot relay it: ${reason})`, details, { cause });
      } else await this.#remember(database, details.cluster!);
      if (hops > 2) await sleep(this.#deps.clock, hops * HOP_PAUSE_MS);
      try {
        return await attempt();
      } catch (next) {
        error = next;
      }
    }
    const message = `Cannot find database ${database} after ${HOPS_MAX} redirects between clusters`;
    throw new NodeError("database_moving", `${message}; the request had no effect; try again`);
  }

  /** Only the name is used. Any cluster can send an error, so its URLs must never receive a credential. */
  async #remember(database: string, cluster: string): Promise<void> {
    const view = await this.#deps.node.fleetView("stale");
    if (view === undefined || view.cluster === cluster) return void this.#routes.delete(database);
    const isListed = view.clusters.some(({ name }) => name === cluster);
    const links = isListed ? this.linksTo(cluster) : new ClusterLinks(cluster, this.#deps);
    this.#routes.set(database, { database, cluster, from: view.cluster, links });
  }

  /** @param cluster a name from the roster */
  linksTo(cluster: string): ClusterLinks {
    return this.#clusters.getOrInsertComputed(cluster, () => new ClusterLinks(cluster, this.#deps));
  }

  /**
   * Sends a call. Use it only inside `follow`.
   * @param onLink receives the link of each attempt, for calls that continue this one
   */
  async send<M extends RelayMethod>(
    route: Route,
    call: RelayCall<M>,
    signal?: CancelSignal,
    onLink?: (link: RelayLink) => void,
  ): Promise<RelayMethods[M]["response"]> {
    const { database, cluster, links } = route;
    if (call.credential !== undefined) this.callCount++;
    for (let attempt = 1;; attempt++) {
      let link: RelayLink | undefined;
      try {
        link = links.best() ?? await links.connect();
        onLink?.(link);
        return await link.call(call, signal);
      } catch (error) {
        if (!(error instanceof LinkFailure)) throw fromOwner(error, route);
        if (error.outcome === "unknown" && CHANGES.has(call.method)) throw outcomeUnknown(route, error);
        if (link !== undefined && error.outcome !== "rejected" && attempt < LINKS_MAX) continue;
        throw new NotRelayed("database_moved", error.message, { database, cluster }, { cause: error });
      }
    }
  }

  close(): void {
    for (const links of this.#clusters.values()) links.close();
  }
}

/** Marks an error that is about the owner's state or accounts. Its leader is of no use to this cluster's client. */
function fromOwner(error: unknown, { database, cluster }: Route): unknown {
  if (!(error instanceof NodeError) || error.code === "database_moved") return error;
  const { leader: _, ...details } = error.details;
  const isAboutOwner = error.retry === "safe" || error.code === "forbidden";
  return new NodeError(error.code, error.message, isAboutOwner ? { ...details, database, cluster } : details);
}

function outcomeUnknown({ database, cluster }: Route, cause: LinkFailure): NodeError {
  const message =
    `Cannot tell whether the write to ${database} was committed: cluster ${cluster}, which has ` +
    `the database, did not respond (${cause.message}); check before you repeat it`;
  return new NodeError("commit_unknown", message, {}, { cause });
}
