/** Connects the TypeScript client to `FleetClusters`. */
import type { Fetch, Runtime } from "../../net/client/calls/runtime.ts";
import { Client, type ClientOptions } from "../../net/client/client.ts";
import { withFleetRouting } from "../../core/node/fleet/fleet_routing.ts";
import type { Node } from "../../core/node/node.ts";
import { fetchFrom } from "../../net/embedded/app_fetch.ts";
import { HranaHttp } from "../../net/protocols/hrana/http.ts";
import { HranaService } from "../../net/protocols/hrana/service.ts";
import type { Access } from "../../net/server/access/access.ts";
import { createApp } from "../../net/server/http/app.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { manualRuntime } from "./client_cluster.ts";
import { FleetClusters } from "./fleet_clusters.ts";
import type { NodeTuning } from "./node_cluster.ts";
import { openAccess } from "./open_access.ts";
import { SeededRandom } from "./seeded_random.ts";

export class ClientFleet {
  readonly fleet: FleetClusters;
  readonly runtime: Runtime;
  /** The clusters that reject connections. Their nodes keep running. */
  readonly unreachable = new Set<string>();
  /** Creates a node's access control, before its first request. */
  accessOf = (node: NodeService): Access => openAccess(node, this.fleet.clock);
  /** Wraps every request of a client, so that a test can watch it, fail it or lose its response. */
  intercept = (_url: string, _init: RequestInit, send: () => Promise<Response>): Promise<Response> => send();
  /** A restarted node gets a new HTTP handler. */
  readonly #handlers = new Map<Node, Fetch>();

  constructor(fleet: FleetClusters) {
    this.fleet = fleet;
    this.runtime = manualRuntime(
      fleet.clock,
      (url, init) => this.intercept(url, init, () => this.fetch(url, init)),
    );
  }

  /** Starts a fleet. The first cluster is its founder. */
  static async start(sizes: Record<string, number>, tuning: NodeTuning = {}): Promise<ClientFleet> {
    return new ClientFleet(await FleetClusters.start(sizes, tuning));
  }

  /** Returns a new client that is configured with one cluster's URLs. */
  client(cluster: string, options: ClientOptions = {}): Client {
    return new Client(this.fleet.urlsOf(cluster), options, this.runtime);
  }

  /** Sends an HTTP request to the node that has the URL's address, including libSQL requests. */
  readonly fetch: Fetch = (url, init) => {
    for (const [name, { members }] of this.fleet.clusters) {
      const member = members.find(({ id }) => this.fleet.addressOf(name, id) === new URL(url).host);
      if (member !== undefined && !this.unreachable.has(name)) return this.#handlerOf(member.node)(url, init);
    }
    return Promise.reject(new TypeError("connection refused"));
  };

  #handlerOf(node: Node): Fetch {
    if (!this.#handlers.has(node)) {
      const { clock } = this.fleet;
      const service = withFleetRouting(node);
      const access = this.accessOf(service);
      const hrana = new HranaService(service, access, true, clock, new SeededRandom(1 + this.#handlers.size));
      const extensions = [new HranaHttp(hrana, "0")];
      this.#handlers.set(node, fetchFrom(createApp({ clock, version: "1.2.3", extensions, access })));
    }
    return this.#handlers.get(node)!;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.fleet.close();
  }
}
