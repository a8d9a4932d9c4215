import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import type { Clock, ForeignCall } from "../../base/ports.ts";

/** The ID of a node that bootstraps a cluster on its own. */
export const FIRST_NODE_ID: NodeId = 1;
/** A call counts for this long, which covers several of the caller's attempts to connect. */
const RECENT_MS = 10_000;

/**
 * Remembers that members of another cluster try to connect to this node. A node that lost its disk and bootstraps
 * again has no other sign of its former cluster.
 */
export class ForeignCalls {
  readonly #clock: Pick<Clock, "nowMs">;
  /** The latest call for each expected member. Only authenticated peers add entries, and each adds one. */
  readonly #latest = new Map<NodeId, { readonly call: ForeignCall; readonly atMs: Milliseconds }>();

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  add(call: ForeignCall): void {
    this.#latest.set(call.targetId, { call, atMs: this.#clock.nowMs() });
  }

  /** @param ownClusterId its members may have called while this node was joining */
  recent(ownClusterId: string): ForeignCall[] {
    const calls: ForeignCall[] = [];
    for (const [targetId, { call, atMs }] of this.#latest) {
      const isOver = call.clusterId === ownClusterId || this.#clock.nowMs() - atMs > RECENT_MS;
      if (isOver) this.#latest.delete(targetId);
      else calls.push(call);
    }
    return calls;
  }
}

export function bootstrapRejection(call: ForeignCall): NodeError {
  return new NodeError(
    "bad_request",
    `Cannot bootstrap a cluster: ${describeCall(call)}, so this node has probably lost its data; ` +
      `to rejoin, start it with ${joinOption(call)} instead of --bootstrap`,
  );
}

export function secondClusterError(call: ForeignCall): Error {
  return new Error(
    `This node has just bootstrapped a cluster, but ${
      describeCall(call)
    }, so it has probably lost its data; ` +
      "exiting. Its data directory keeps the writes since this start. To rejoin, move that directory away, " +
      `and start the node with ${joinOption(call)} instead of --bootstrap`,
  );
}

/** See `Problem.message`. */
export function foreignMemberProblem(call: ForeignCall, ownClusterId: string): string {
  return `is in cluster ${ownClusterId}, but ${
    describeCall(call)
  }; stop that node if its cluster is obsolete, ` +
    `or else back up this node, and restart it with an empty data directory and ${joinOption(call)}`;
}

function describeCall({ clusterId, nodeId, raftAddress, targetId }: ForeignCall): string {
  const address = raftAddress === undefined ? "" : ` (${raftAddress})`;
  return `node ${nodeId}${address} of cluster ${clusterId} expects its node ${targetId} at this address`;
}

function joinOption({ raftAddress = "ADDRESS" }: ForeignCall): string {
  return `--join ${raftAddress}`;
}
