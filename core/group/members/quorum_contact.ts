import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import { isVoter } from "../../raft/membership.ts";
import { quorumValue } from "../../raft/quorum.ts";
import type { Driver } from "../driver.ts";
import type { GroupContext } from "../group_context.ts";
import type { KnownMembers } from "./known_members.ts";

interface QuorumContactDeps extends Pick<GroupContext, "nodeId" | "events" | "tickMs" | "electionTimeoutMs"> {
  readonly driver: Pick<Driver, "leader">;
  readonly known: Pick<KnownMembers, "current">;
}

/**
 * Minimum time without a majority before requests fail. Failing them early saves clients from waiting for
 * their own timeouts.
 */
const SILENCE_MS_MIN = 2_500;
/**
 * How many election timeouts to wait before the quorum counts as lost. In that time, a voter without a leader
 * campaigns and gets a response from every live node.
 */
const ELECTION_TIMEOUTS = 2.5;

/**
 * Tracks whether a quorum of voters is responding. An election does not count as a lost quorum, because live
 * voters respond to vote requests. Time is measured in ticks, which stop while this process is paused. A
 * pause therefore does not make peers look unreachable.
 */
export class QuorumContact {
  readonly #deps: QuorumContactDeps;
  #tick = 0;
  /** The tick of the last message from each node. */
  readonly #lastContact = new Map<NodeId, number>();
  /** The tick of the last message from the most recent leader. */
  #leaderContact = 0;
  /** The last tick at which this node was in contact with a majority. */
  #responded = 0;
  #isLost = false;
  /**
   * The time at which the leader began expecting responses from each node. Followers expect no responses and
   * do not use this map.
   */
  #expectedSince = new Map<NodeId, number>();
  /** Nodes that were logged as unreachable, with the tick at which they stopped responding. */
  readonly #unreachable = new Map<NodeId, number>();

  constructor(deps: QuorumContactDeps) {
    this.#deps = deps;
  }

  /** Records that a message arrived from `member`. */
  recordContact(member: NodeId): void {
    this.#lastContact.set(member, this.#tick);
  }

  /** Call on every tick. */
  tick(): void {
    const { driver: { leader }, events } = this.#deps;
    this.#tick++;
    if (leader !== 0) this.#leaderContact = this.#lastContactAt(leader);
    this.#logReachability();
    const isLost = this.#isUnresponsive();
    if (isLost === this.#isLost) return;
    this.#isLost = isLost;
    events.event(isLost ? "quorum_lost" : "quorum_regained", isLost ? { silent: this.#unresponsive } : {});
  }

  /**
   * Writes to the server log when a node stops responding to this leader, and again when the node recovers.
   * The recovery is logged even if this node is no longer the leader by then.
   */
  #logReachability(): void {
    const { driver: { leader }, nodeId, known: { current: { members } }, events, tickMs } = this.#deps;
    const expected = leader === nodeId ? members : [];
    this.#expectedSince = new Map(expected.map(({ id }) => [id, this.#expectedSince.get(id) ?? this.#tick]));
    const elapsedMs = (tick: number): Milliseconds => (this.#tick - tick) * tickMs;
    for (const { id, httpAddress: http, raftAddress: raft } of members) {
      const lostAt = this.#unreachable.get(id);
      if (lostAt === undefined) {
        const since = Math.max(this.#lastContactAt(id), this.#expectedSince.get(id) ?? this.#tick);
        if (this.#tick - since <= this.#timeoutTicks) continue;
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
    // A follower receives messages only from the leader, which monitors the other nodes.
    const responded = leader !== 0 && leader !== nodeId
      ? this.#lastContactAt(leader)
      : quorumValue(known.current, (id) => this.#lastContactAt(id));
    this.#responded = Math.max(this.#responded, Math.min(responded, this.#tick));
    return this.#tick - this.#responded > this.#timeoutTicks;
  }

  /** Time since the last message from a leader, or 0 on the leader itself. */
  get leaderSilenceMs(): Milliseconds {
    return (this.#tick - this.#leaderContact) * this.#deps.tickMs;
  }

  /** The error for requests that need a quorum, or undefined while a quorum may exist. */
  get loss(): NodeError | undefined {
    // A majority may have responded since the last tick.
    if (!this.#isLost || !this.#isUnresponsive()) return undefined;
    return new NodeError(
      "no_quorum",
      `Cannot reach a majority of the voters: no response from ${this.#unresponsive}. Restart them, ` +
        "and pass any changed addresses with --join; if they are permanently lost, see walraft recover --help",
    );
  }

  /**
   * The number of ticks without contact after which the quorum counts as lost. A nonvoter never campaigns, so
   * it receives no messages until a leader is elected. It waits twice as long, which allows for one failed
   * election.
   */
  get #timeoutTicks(): number {
    const { tickMs, electionTimeoutMs, known, nodeId } = this.#deps;
    const silenceMs = Math.max(SILENCE_MS_MIN, ELECTION_TIMEOUTS * electionTimeoutMs);
    return (isVoter(known.current, nodeId) ? 1 : 2) * silenceMs / tickMs;
  }

  get #unresponsive(): string {
    const { voters, votersOutgoing, members } = this.#deps.known.current;
    const unresponsive = members.filter(({ id }) =>
      (voters.includes(id) || votersOutgoing.includes(id)) &&
      this.#tick - this.#lastContactAt(id) > this.#timeoutTicks
    );
    return unresponsive.map(({ id, httpAddress }) => `node ${id} (${httpAddress})`).join(", ");
  }

  #lastContactAt(member: NodeId): number {
    return member === this.#deps.nodeId ? this.#tick : this.#lastContact.get(member) ?? 0;
  }
}
