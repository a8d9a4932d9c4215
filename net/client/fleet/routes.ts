/** Tracks which cluster of a fleet has each database. It is pure: the caller sends the requests. */
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { ClusterLink } from "../calls/cluster_link.ts";
import { Topology, trustedUrls } from "../calls/topology.ts";
import type { DatabaseLocation, FleetCluster, FleetInfo } from "../cluster/fleet_types.ts";

/** This many routes take about 10 MB. A forgotten route costs one extra request. */
const ROUTES_MAX = 50_000;

interface OtherCluster {
  readonly entry: FleetCluster;
  /** Created on first use. */
  link?: ClusterLink;
}

export class Routes {
  /** The cluster that the user configured. Only its list of clusters decides where the token may go. */
  readonly home: ClusterLink;
  #homeName: string | undefined;
  #others = new Map<string, OtherCluster>();
  /** The cluster of each database that is not in the home cluster. */
  readonly #databases = new RecentMap<string, OtherCluster>(ROUTES_MAX);

  constructor(home: ClusterLink) {
    this.home = home;
  }

  /** Whether the home cluster has reported a fleet. */
  get isFleet(): boolean {
    return this.#homeName !== undefined;
  }

  /** The clusters in use, including the home cluster. */
  get links(): ClusterLink[] {
    return [this.home, ...[...this.#others.values()].flatMap(({ link }) => link ?? [])];
  }

  /** Records the home cluster's list. A cluster that has left or changed loses its routes. */
  onFleet({ cluster: homeName, clusters }: FleetInfo): void {
    const others = clusters.filter(({ name, state }) => name !== homeName && state !== "left");
    this.#homeName = homeName;
    this.#others = new Map(others.map((entry) => {
      const known = this.#others.get(entry.name);
      return [entry.name, known !== undefined && isSame(known.entry, entry) ? known : { entry }];
    }));
  }

  /**
   * Returns undefined if the home cluster has not listed the name.
   * @throws WalraftError invalid_argument if the cluster cannot be reached securely
   */
  named(name: string): ClusterLink | undefined {
    if (name === this.#homeName) return this.home;
    const other = this.#others.get(name);
    if (other === undefined || other.link !== undefined) return other?.link;
    const urls = trustedUrls(other.entry, this.home.topology.seeds);
    other.link = new ClusterLink(new Topology(urls), other.entry.clusterId);
    other.link.session.invalidate();
    return other.link;
  }

  /** Returns the cluster to ask first for a database. */
  of(database: string): ClusterLink {
    return this.#routeOf(database)?.link ?? this.home;
  }

  /** Returns the name of the cluster that `of` returns. */
  nameOf(database: string): string | undefined {
    return this.#routeOf(database)?.entry.name ?? this.#homeName;
  }

  /** Routes a database to a cluster for which `named` has returned a link. */
  set(database: string, name: string): void {
    const before = this.of(database);
    const other = this.#others.get(name);
    if (other === undefined) this.#databases.delete(database);
    else this.#databases.set(database, other);
    if (before === this.of(database)) return;
    // A lagging node may still serve the database from an earlier stay. The home cluster is asked again if the
    // route is forgotten.
    for (const { session } of [this.of(database), this.home]) session.invalidate();
  }

  /** Forgets a database's route unless the home cluster's response confirms it. */
  onLocation(database: string, { cluster }: DatabaseLocation): void {
    const route = this.#routeOf(database);
    if (route === undefined || (cluster !== undefined && isSame(route.entry, cluster))) return;
    if (cluster?.name === route.entry.name) this.#others.delete(cluster.name);
    this.#databases.delete(database);
  }

  /** Forgets a cluster and its routes, until the home cluster lists it again. */
  forget(link: ClusterLink): void {
    for (const [name, other] of this.#others) if (other.link === link) this.#others.delete(name);
  }

  #routeOf(database: string): OtherCluster | undefined {
    const route = this.#databases.get(database);
    return route !== undefined && this.#others.get(route.entry.name) === route ? route : undefined;
  }
}

function isSame(a: FleetCluster, b: FleetCluster): boolean {
  return a.clusterId === b.clusterId && a.urls.join() === b.urls.join();
}
