import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import { isVoter } from "../../raft/membership.ts";
import { quorumValue } from "../../raft/quorum.ts";
import type { Driver } from "../driver.ts";
import type { GroupOptions } from "../group_options.ts";
import type { KnownMembers } from "./known_members.ts";

export interface QuorumContactDeps
  extends Pick<GroupOptions, "nodeId" | "events" | "tickMs" | "electionTimeoutMs"> {
  readonly driver: Pick<Driver, "leader">;
  readonly known: Pick<KnownMembers, "current">;
}

/** Clients of a cluster that has lost its majority hear of it after this, and not at the end of their patience. */
const SILENCE_MS_MIN = 2_500;
/** After so many election timeouts every voter that lost its leader has campaigned, and heard all that are alive. */
const ELECTION_TIMEOUTS = 2.5;

/**
 * Whether enough voters answer for anything to be committed. An election is no loss: voters that are alive answer its
 * questions. Time is counted in ticks, so that a process which stood still does not take that for silence of the others.
 */
export class QuorumContact {
  readonly #deps: QuorumContactDeps;
  #tick = 0;
  /** When each member was last heard. */
  readonly #heard = new Map<NodeId, number>();
  /** When the last known leader was heard. */
  #leaderContact = 0;
  /** When a majority was last heard. */
  #responded = 0;
  #isLost = false;
  /** On the leader: since when it has expected responses from each node. A follower receives none from the others. */
  #expectedSince = new Map<NodeId, number>();
  /** Nodes that were logged as unreachable, with the tick at which they stopped responding. */
  readonly #unreachable = new Map<NodeId, number>();

  constructor(deps: QuorumContactDeps) {
    this.#deps = deps;
  }

  /** A message of this member arrived. */
  heard(member: NodeId): void {
    this.#heard.set(member, this.#tick);
  }

  /** To be called with every tick. */
  sweep(): void {
    const { driver: { leader }, events } = this.#deps;
    this.#tick++;
    if (leader !== 0) this.#leaderContact = this.#lastContactAt(leader);
    this.#logReachability();
    const isLost = this.#isUnresponsive();
    if (isLost === this.#isLost) return;
    this.#isLost = isLost;
    events.event(isLost ? "quorum_lost" : "quorum_regained", isLost ? { silent: this.#unresponsive } : {});
  }

  /** The leader logs each node that stops responding. It logs the node's return even if it no longer leads by then. */
  #logReachability(): void {
    const { driver: { leader }, nodeId, known: { current: { members } }, events, tickMs } = this.#deps;
    const expected = leader === nodeId ? members : [];
    this.#expectedSince = new Map(expected.map(({ id }) => [id, this.#expectedSince.get(id) ?? this.#tick]));
    const elapsedMs = (tick: number): Milliseconds => (this.#tick - tick) * tickMs;
    for (const { id, httpAddress: http, raftAddress: raft } of members) {
      const lostAt = this.#unreachable.get(id);
      if (lostAt === undefined) {
        const since = Math.max(this.#lastContactAt(id), this.#expectedSince.get(id) ?? this.#tick);
        if (this.#tick - since <= this.#patience) continue;
        this.#unreachable.set(id, since);
        events.event("node_unreachable", { id, raft, http, noResponseMs: elapsedMs(since) });
      } else if (this.#lastContactAt(id) > lostAt) {
        this.#unreachable.delete(id);
        events.event("node_reachable", { id, raft, http, noResponseMs: elapsedMs(lostAt) });
      }
    }
  }

  #isUnresponsive(): boolean {
    const { driver: { leader }, nodeId, known } = this.#deps;
    // A follower hears nobody but its leader, who looks after the others.
    const responded = leader !== 0 && leader !== nodeId
      ? this.#lastContactAt(leader)
      : quorumValue(known.current, (id) => this.#lastContactAt(id));
    this.#responded = Math.max(this.#responded, Math.min(responded, this.#tick));
    return this.#tick - this.#responded > this.#patience;
  }

  /** Time since a leader was heard: 0 on the leader itself. */
  get leaderSilenceMs(): Milliseconds {
    return (this.#tick - this.#leaderContact) * this.#deps.tickMs;
  }

  /** The error for all who need a majority; undefined while there may be one. */
  get loss(): NodeError | undefined {
    // A majority may have been heard since the last tick.
    if (!this.#isLost || !this.#isUnresponsive()) return undefined;
    return new NodeError(
      "no_quorum",
      `Cannot reach a majority of the voters: nothing is heard from ${this.#unresponsive}. Start them again, ` +
        "and where addresses have changed, name the new ones with --join; if they are lost for good, see walraft recover --help",
    );
  }

  /** Ticks of silence that count as a loss. Members without a vote ask nobody: they wait until an election that failed once has succeeded. */
  get #patience(): number {
    const { tickMs, electionTimeoutMs, known, nodeId } = this.#deps;
    const silenceMs = Math.max(SILENCE_MS_MIN, ELECTION_TIMEOUTS * electionTimeoutMs);
    return (isVoter(known.current, nodeId) ? 1 : 2) * silenceMs / tickMs;
  }

  get #unresponsive(): string {
    const { voters, votersOutgoing, members } = this.#deps.known.current;
    const unresponsive = members.filter(({ id }) =>
      (voters.includes(id) || votersOutgoing.includes(id)) &&
      this.#tick - this.#lastContactAt(id) > this.#patience
    );
    return unresponsive.map(({ id, httpAddress }) => `member ${id} (${httpAddress})`).join(", ");
  }

  #lastContactAt(member: NodeId): number {
    return member === this.#deps.nodeId ? this.#tick : this.#heard.get(member) ?? 0;
  }
}
