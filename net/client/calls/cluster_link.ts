import { KnownCluster } from "./known_cluster.ts";
import { SessionIndex } from "./session_index.ts";
import type { Topology } from "./topology.ts";
import { WitnessChoice } from "./witness/witness_choice.ts";

/** What a client knows about one cluster. It has several of these only in a fleet. */
export class ClusterLink {
  readonly topology: Topology;
  readonly known: KnownCluster;
  /** Clients that have the same first URL share a queue. */
  readonly queueUrl: string;
  readonly session: SessionIndex = new SessionIndex();
  readonly witnesses: WitnessChoice = new WitnessChoice();
  /** The node that served the last event stream. It has the state that makes a similar stream cheap to open. */
  streamUrl: string | undefined;
  /** The log index of the last backup, and the node that served it. */
  lastBackup: { readonly index: number; readonly url: string } | undefined;
  lastDiscoveryMs: number = Number.NEGATIVE_INFINITY;

  constructor(topology: Topology, clusterId?: string) {
    this.topology = topology;
    this.queueUrl = topology.seeds[0] ?? "";
    this.known = new KnownCluster(clusterId);
  }
}
