import type { Milliseconds, NodeId } from "../../base/ids.ts";
import type { GroupContext } from "../group_context.ts";
import type { KnownMembers } from "../members/known_members.ts";
import { FITNESS, type Fitness } from "../call_types.ts";

interface PeerHealthDeps extends Pick<GroupContext, "clock" | "calls"> {
  readonly known: Pick<KnownMembers, "others">;
}

interface Report {
  readonly receivedMs: Milliseconds;
  readonly fitness: Fitness;
  /** The peer's wall clock minus this node's monotonic clock, and the maximum error of that difference. */
  readonly time?: { readonly offsetMs: Milliseconds; readonly errorMs: Milliseconds };
}

interface Peer {
  /** When the last poll ended, or Infinity while one is in flight. */
  polledMs: Milliseconds;
  /** Undefined if the last poll failed. */
  report?: Report | undefined;
}

/** The polling intervals. The short one applies while a decision depends on the reports. */
const POLL_MS = { routine: 10_000, urgent: 500 };

/** Polls the other nodes for their fitness to lead and their wall clock time. */
export class PeerHealth {
  readonly #deps: PeerHealthDeps;
  #peers = new Map<NodeId, Peer>();

  constructor(deps: PeerHealthDeps) {
    this.#deps = deps;
  }

  tick(isUrgent: boolean): void {
    const { clock, known: { others } } = this.#deps;
    this.#peers = new Map(others.map(({ id }) => [id, this.#peers.get(id) ?? { polledMs: -Infinity }]));
    for (const [id, peer] of this.#peers) {
      const intervalMs = isUrgent || this.isUnfit(id) ? POLL_MS.urgent : POLL_MS.routine;
      if (clock.nowMs() >= peer.polledMs + intervalMs) void this.#poll(id, peer);
    }
  }

  /** Discards a node's report, because the node may have restarted. The next tick polls it. */
  onConnected(id: NodeId): void {
    this.#peers.delete(id);
  }

  /** Whether the node last reported that it could not accept writes as the leader. */
  isUnfit(id: NodeId): boolean {
    return (this.#peers.get(id)?.report?.fitness ?? FITNESS.healthy) < FITNESS.impaired;
  }

  /** Whether the node reported a higher fitness than the given one, at `sinceMs` or later. */
  isFitter(id: NodeId, than: Fitness, sinceMs: Milliseconds): boolean {
    const report = this.#peers.get(id)?.report;
    return report !== undefined && report.receivedMs >= sinceMs && report.fitness > than;
  }

  /**
   * How far this node's wall clock is ahead of a majority of the responding nodes; negative if it is behind.
   * The result is a lower bound, so a slow response never looks like skew.
   */
  get clockSkewMs(): Milliseconds {
    const { clock } = this.#deps;
    const ownOffsetMs = clock.wallMs() - clock.nowMs();
    const skews = [0];
    for (const { report } of this.#peers.values()) {
      if (report?.time === undefined) continue;
      const skewMs = ownOffsetMs - report.time.offsetMs;
      const { errorMs } = report.time;
      skews.push(Math.abs(skewMs) <= errorMs ? 0 : skewMs - Math.sign(skewMs) * errorMs);
    }
    return skews.sort((a, b) => Math.abs(a) - Math.abs(b))[Math.floor(skews.length / 2)]!;
  }

  async #poll(id: NodeId, peer: Peer): Promise<void> {
    const { clock, calls } = this.#deps;
    const sentMs = clock.nowMs();
    peer.polledMs = Infinity;
    try {
      const { fitness, wallMs } = await calls.to(id, "health", {});
      const receivedMs = clock.nowMs();
      const errorMs = (receivedMs - sentMs) / 2;
      peer.report = { receivedMs, fitness, time: { offsetMs: wallMs - sentMs - errorMs, errorMs } };
    } catch {
      peer.report = undefined;
    }
    peer.polledMs = clock.nowMs();
  }
}
