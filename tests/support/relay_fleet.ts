/** Adds the relay to `ClientFleet`. Its links are pairs of in-memory streams. */
import type { NodeId } from "../../core/base/ids.ts";
import type { Node } from "../../core/node/node.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import type { Principal } from "../../net/common/principal.ts";
import { Accounts } from "../../net/protocols/mysql/accounts.ts";
import type { Access } from "../../net/server/access/access.ts";
import { sha256 } from "../../net/server/access/tokens.ts";
import { Relay } from "../../net/server/relay/relay.ts";
import { RelayServer } from "../../net/server/relay/relay_server.ts";
import type { RelayStream } from "../../net/server/relay/relay_socket.ts";
import { ClientMemory } from "../../net/server/sessions/client_memory.ts";
import { Drain } from "../../net/server/waits/drain.ts";
import { ClientFleet } from "./client_fleet.ts";
import { FleetClusters } from "./fleet_clusters.ts";
import { type MysqlSession, MysqlSessions } from "./mysql_sessions.ts";
import { openAccess } from "./open_access.ts";

export const ADMIN_TOKEN = "the-admin-token";

export interface RelayNode {
  readonly access: Access;
  readonly relay: Relay;
  readonly server: RelayServer;
  readonly drain: Drain;
  readonly memory: ClientMemory;
  readonly openPorts: Map<string, "local" | "any">;
}

export class RelayFleet extends ClientFleet {
  /** The URL of each link that a node has tried to open. */
  readonly dialed: string[] = [];
  /** The dialing ends of all links. */
  readonly links: RelayStream[] = [];
  /** Decides whether bytes arrive. They are lost if it returns false. */
  passes = (_direction: "call" | "response", _bytes: Uint8Array): boolean => true;
  readonly #nodes = new Map<string, RelayNode>();
  readonly #sessions = new Map<string, MysqlSessions>();
  readonly #relays: Relay[] = [];

  static override async start(sizes: Record<string, number>): Promise<RelayFleet> {
    const fixture = new RelayFleet(await FleetClusters.start(sizes));
    fixture.accessOf = (node) => fixture.#open(node);
    // The first request starts a node's HTTP handler.
    for (const name of Object.keys(sizes)) {
      for (const url of fixture.fleet.urlsOf(name)) await fixture.fetch(`${url}/livez`, {});
    }
    return fixture;
  }

  node(cluster: string, id: NodeId = this.fleet.cluster(cluster).leaderId): RelayNode {
    return this.#nodes.get(`${this.fleet.cluster(cluster).node(id).clusterId} ${id}`)!;
  }

  /** Returns the node as a MySQL client has it after its login. */
  async logIn(cluster: string, id = "admin", password = ADMIN_TOKEN): Promise<NodeService> {
    return this.node(cluster).access.nodeFor(await this.#principalOf(cluster, id, password));
  }

  /** Opens a MySQL connection to the cluster's leader. Only the other clusters verify the password. */
  async mysql(cluster: string, id = "admin", password = ADMIN_TOKEN): Promise<MysqlSession> {
    const { access } = this.node(cluster);
    const principal = await this.#principalOf(cluster, id, password);
    const sessions = this.#sessions.getOrInsertComputed(
      cluster,
      () => new MysqlSessions(this.fleet.cluster(cluster)),
    );
    return sessions.connect(sessions.cluster.leaderId, {
      principal,
      node: access.nodeFor(principal),
      fleet: access.fleetFor(principal),
      accounts: new Accounts(access, principal, id),
      compatibility: access.compatibility,
    });
  }

  /** Makes a cluster unreachable, and closes all links. */
  cut(cluster: string): void {
    this.unreachable.add(cluster);
    for (const link of this.links) link.close();
  }

  async #principalOf(cluster: string, id: string, password: string): Promise<Principal> {
    const { access } = this.node(cluster);
    const { principal } = (await this.fleet.finish(access.secretsOf(id)))!;
    return access.relayed(principal, "mysql", { kind: "password", id, hash: sha256(password).toHex() });
  }

  #open(node: NodeService): Access {
    const { clock } = this.fleet;
    const [access, drain, memory] = [openAccess(node, clock, ADMIN_TOKEN), new Drain(), new ClientMemory()];
    const openPorts = new Map<string, "local" | "any">();
    const deps = { node, access, clock, drain, memory, openPorts, certificateName: () => undefined };
    const relay = new Relay({ ...deps, dial: (url) => Promise.try(() => this.#dial(url)) });
    access.useRelay(relay);
    (node as Node).member.group.fleet!.locator.probes = relay.clusters;
    this.#relays.push(relay);
    this.#nodes.set(`${node.clusterId} ${node.nodeId}`, { ...deps, relay, server: new RelayServer(deps) });
    return access;
  }

  #dial(url: string): RelayStream {
    this.dialed.push(url);
    const name = this.fleet.clusters.keys().find((each) => this.fleet.urlsOf(each).includes(url))!;
    const { server, drain } = this.node(name, 1 + this.fleet.urlsOf(name).indexOf(url));
    if (this.unreachable.has(name) || drain.isStarted) throw new Error("connection refused");
    const [calls, responses] = [new Pipe(), new Pipe()];
    const end = (from: Pipe, to: Pipe, direction: "call" | "response"): RelayStream => ({
      read: () => from.read(),
      write: (bytes) => Promise.resolve(void (this.passes(direction, bytes) && to.push(bytes))),
      close: () => [from, to].forEach((pipe) => pipe.push(null)),
    });
    void server.serveLink(end(calls, responses, "response"), false);
    this.links.push(end(responses, calls, "call"));
    return this.links.at(-1)!;
  }

  override [Symbol.asyncDispose](): Promise<void> {
    for (const relay of this.#relays) relay.close();
    return super[Symbol.asyncDispose]();
  }
}

/** Splits what it carries, so that frames arrive in pieces. */
class Pipe {
  readonly #chunks: (Uint8Array | null)[] = [];
  #wake = (): void => {};

  push(bytes: Uint8Array | null): void {
    if (bytes === null) this.#chunks.push(null);
    else this.#chunks.push(new Uint8Array(bytes.subarray(0, 5)), new Uint8Array(bytes.subarray(5)));
    this.#wake();
  }

  async read(): Promise<Uint8Array | null> {
    while (this.#chunks.length === 0) await new Promise<void>((resolve) => this.#wake = resolve);
    return this.#chunks.shift() ?? null;
  }
}
