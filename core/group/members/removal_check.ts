import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import type { Driver } from "../driver.ts";
import type { GroupCalls } from "../group_calls.ts";
import type { GroupContext } from "../group_context.ts";
import type { KnownMembers } from "./known_members.ts";

interface RemovalCheckDeps extends Pick<GroupContext, "clock" | "nodeId" | "onFatal"> {
  readonly driver: Pick<Driver, "leader">;
  readonly known: Pick<KnownMembers, "others">;
  readonly calls: GroupCalls;
}

/** The fatal error of a removed node. Restarting the node cannot fix this error. */
export class NodeRemovedError extends Error {}

/**
 * Time without a leader before the first check, and the interval between checks. It is far longer than an
 * election.
 */
const SILENCE_MS = 5_000;

/**
 * Detects that this node was removed from the cluster while it was unreachable. A removed node receives no
 * messages. After a long time without a leader, this node therefore asks each other node in turn whether it
 * is still a member. The request need not go to the leader: any node can respond after catching up to the
 * commit index. A removed node exits, because ids are never reused and removal is therefore permanent.
 */
export class RemovalCheck {
  readonly #deps: RemovalCheckDeps;
  #askAtMs: Milliseconds | undefined;
  #turn = 0;

  constructor(deps: RemovalCheckDeps) {
    this.#deps = deps;
  }

  /** Call on every tick. */
  tick(): void {
    const { clock, driver, known: { others } } = this.#deps;
    const nowMs = clock.nowMs();
    if (driver.leader !== 0) this.#askAtMs = undefined;
    else this.#askAtMs ??= nowMs + SILENCE_MS;
    if (this.#askAtMs === undefined || nowMs < this.#askAtMs) return;
    this.#askAtMs = nowMs + SILENCE_MS;
    const asked = others[this.#turn++ % others.length];
    if (asked !== undefined) void this.#ask(asked.id);
  }

  async #ask(member: NodeId): Promise<void> {
    const { calls, nodeId, onFatal } = this.#deps;
    try {
      const { isMember, index } = await calls.to(member, "standing", { id: nodeId });
      if (isMember) return;
      onFatal(
        new NodeRemovedError(
          `Node ${nodeId} was removed from the cluster at or before index ${index}, according to node ${member}; ` +
            "exiting. To bring the machine back, start it with an empty data directory and --join, " +
            "and with a new certificate name if it uses --raft-tls",
        ),
      );
    } catch (error) {
      // If the node that was asked is unreachable or has no leader, the next check asks another node.
      if (!(error instanceof NodeError)) onFatal(error as Error);
    }
  }
}
