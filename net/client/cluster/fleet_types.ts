import type { Json } from "../calls/attempt.ts";

/** One cluster of a fleet. */
export interface FleetCluster {
  readonly name: string;
  readonly clusterId: string;
  /** The URLs that the cluster advertises to clients. */
  readonly urls: readonly string[];
  readonly state: "founding" | "joining" | "member" | "left";
}

/** A set of clusters that share one namespace of databases. */
export interface FleetInfo {
  readonly id: string;
  /** The name of the cluster that responded. */
  readonly cluster: string;
  /** Includes the clusters that have left. */
  readonly clusters: readonly FleetCluster[];
  /** Why the responding node serves no databases, if that is so. */
  readonly problem?: string | undefined;
}

export interface DatabaseLocation {
  /**
   * - `here`: the responding cluster owns the name, or belongs to no fleet. The database need not exist.
   * - `away`: `cluster` owns the name, or knows which cluster does.
   * - `lost`: the responding cluster owns the name, but lacks the database that was moved to it.
   * - `unowned`: no cluster owns the name.
   */
  readonly state: "here" | "away" | "lost" | "unowned";
  readonly cluster?: FleetCluster | undefined;
  /** The move that brought the database to the responding cluster. Its earlier history is in the cluster `from`. */
  readonly arrival?: { readonly from: string; readonly index: number; readonly time: Date } | undefined;
}

export function toFleetInfo({ fleet }: Json): FleetInfo | undefined {
  if (fleet === null || fleet === undefined) return undefined;
  return { ...fleet as FleetInfo, clusters: ((fleet as Json).clusters as Json[]).map(toFleetCluster) };
}

export function toDatabaseLocation({ state, cluster, arrival }: Json): DatabaseLocation {
  const move = arrival as { from: string; index: number; time: string } | undefined;
  return {
    state: state as DatabaseLocation["state"],
    ...(cluster === undefined ? {} : { cluster: toFleetCluster(cluster as Json) }),
    ...(move === undefined ? {} : { arrival: { ...move, time: new Date(move.time) } }),
  };
}

function toFleetCluster({ name, cluster_id: clusterId, urls, state }: Json): FleetCluster {
  return { name, clusterId, urls, state } as FleetCluster;
}
