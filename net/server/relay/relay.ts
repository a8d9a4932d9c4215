import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import type { LogIndex } from "../../../core/base/ids.ts";
import { otherClusters } from "../../../core/service/fleet.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { ADMIN, type Credential, type Principal } from "../../common/principal.ts";
import type { Access, ClientRelay } from "../access/access.ts";
import type { FleetAccess } from "../access/fleet_access.ts";
import { FleetAccounts } from "./fleet_accounts.ts";
import { isMissingAccount, listFleetNames } from "./fleet_catalog.ts";
import { OtherClusters } from "./other_clusters.ts";
import { OwnerSettings } from "./owner_settings.ts";
import type { OpenPorts } from "./relayed_callers.ts";
import { type RelayedCallsDeps, relayingNode } from "./relayed_calls.ts";
import { RelayRoutes, type RouteDeps } from "./relay_routes.ts";

/** A token file holds a few tokens during a rotation. */
const ADMIN_NODES_MAX = 8;

/** Serves other clusters' databases to this node's clients. It exists only with `--fleet`. */
export class Relay implements ClientRelay {
  readonly settings: OwnerSettings;
  readonly clusters: OtherClusters;
  readonly #deps: RelayedCallsDeps;
  readonly #openPorts: OpenPorts;
  /** MySQL connections that have the same node share their table definitions, as the admin's do outside a fleet. */
  readonly #adminNodes = new RecentMap<string, NodeService>(ADMIN_NODES_MAX);

  constructor(deps: RouteDeps & { readonly node: NodeService; readonly openPorts: OpenPorts }) {
    this.#deps = { node: deps.node, clock: deps.clock, routes: new RelayRoutes(deps) };
    this.clusters = new OtherClusters(this.#deps.routes);
    this.#openPorts = deps.openPorts;
    this.settings = new OwnerSettings(this.#deps);
  }

  get callCount(): number {
    return this.#deps.routes.callCount;
  }

  anonymous(protocol: string): Credential {
    return { kind: "none", protocol, isLocal: this.#openPorts.get(protocol) === "local" };
  }

  nodeFor(principal: Principal): NodeService {
    const { id, credential } = principal;
    const isShared = id === ADMIN.id &&
      (credential?.kind === "password" || (credential?.kind === "none" && credential.protocol === "mysql"));
    if (!isShared) return relayingNode(this.#deps, principal);
    const key = JSON.stringify(credential);
    const node = this.#adminNodes.get(key) ?? relayingNode(this.#deps, { credential });
    this.#adminNodes.set(key, node);
    return node;
  }

  fleetFor(client: Principal, access: Access): FleetAccess {
    const { node, clock, routes } = this.#deps;
    const { clusters } = this;
    return {
      listDatabases: () =>
        listFleetNames({ node: access.nodeFor(client), clusters, client, tokens: access.tokens }),
      lacksAccount: (error) => isMissingAccount(error, { clusters, client }),
      logIndexes: () => this.#logIndexes(),
      clusterOf: (database) => routes.of(database)?.cluster,
      async changeAccounts() {
        const view = await node.fleetView();
        if (otherClusters(view).length === 0) return undefined;
        return new FleetAccounts(view!, { clock, clusters, client, tokens: access.tokens });
      },
    };
  }

  async #logIndexes(): Promise<[string, LogIndex][]> {
    const indexes: [string, LogIndex][] = [];
    const others = otherClusters(await this.#deps.node.fleetView("stale"));
    await Promise.allSettled(
      others.map(async (name) => indexes.push([name, await this.clusters.call(name, "index", {})])),
    );
    return indexes;
  }

  close(): void {
    this.#deps.routes.close();
  }
}
