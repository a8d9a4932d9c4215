import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { PeerAddress } from "../../base/ports.ts";
import type { FormatGate } from "./format_gate.ts";
import { decodeMembership, isSpare, type MemberPreferences, type Membership } from "../../raft/membership.ts";
import type { MembershipUpdate } from "../group_calls.ts";
import type { GroupContext } from "../group_context.ts";

export interface KnownMembersOptions {
  /** The last known peers, used until the log contains a membership. */
  readonly peers: readonly PeerAddress[];
  /** Called when the membership or a peer's address changes, so that the node can update its connections. */
  readonly onMembers: (others: readonly PeerAddress[], membership: Membership) => void;
}

type KnownMembersDeps = KnownMembersOptions & Pick<GroupContext, "nodeId" | "events"> & {
  readonly raft: Pick<GroupContext["raft"], "commitIndex" | "membership">;
};

/**
 * The newest membership that this node knows, with each member's role and addresses. It normally comes from
 * the Raft log. A spare does not receive the log, so the leader sends it membership updates instead. An
 * update overrides the local log until the log reaches the update's index. That happens only after the spare
 * gets another role.
 */
export class KnownMembers {
  readonly #options: KnownMembersDeps;
  readonly #formats: Pick<FormatGate, "setOthers">;
  /**
   * The nodes that stopped because a majority contradicted their logs. A node leaves this set when it
   * reconnects.
   */
  readonly forked = new Set<NodeId>();
  /** Called synchronously whenever the membership or an address may have changed. */
  readonly listeners = new Set<() => void>();
  #reported: { readonly index: LogIndex; readonly membership: Membership } | undefined;
  /** The addresses at which nodes responded, if those differ from their addresses in the Raft log. */
  readonly #found = new Map<NodeId, { readonly raftAddress: string; readonly insteadOf: string }>();

  constructor(options: KnownMembersDeps, formats: Pick<FormatGate, "setOthers">) {
    this.#options = options;
    this.#formats = formats;
  }

  get current(): Membership {
    const { raft } = this.#options;
    return this.#reported !== undefined && this.#reported.index > raft.commitIndex
      ? this.#reported.membership
      : raft.membership;
  }

  /** The other nodes. Falls back to the last known peers until the log contains a membership. */
  get others(): readonly PeerAddress[] {
    return this.#logged.map(({ id, raftAddress }) => {
      const found = this.#found.get(id);
      return { id, raftAddress: found?.insteadOf === raftAddress ? found.raftAddress : raftAddress };
    });
  }

  get #logged(): readonly PeerAddress[] {
    const { members } = this.current;
    return (members.length > 0 ? members : this.#options.peers).filter(({ id }) =>
      id !== this.#options.nodeId
    );
  }

  /**
   * Records the address at which a node responded. This address is used until the node's address in the Raft
   * log changes.
   */
  found({ id, raftAddress }: PeerAddress): void {
    const insteadOf = this.#logged.find((member) => member.id === id)?.raftAddress;
    if (
      insteadOf === undefined || this.others.some((one) => one.id === id && one.raftAddress === raftAddress)
    ) return;
    this.#found.set(id, { raftAddress, insteadOf });
    this.#options.events.event("member_found", { member: id, address: raftAddress, insteadOf });
    this.onChange();
  }

  /** Whether this node is a spare. A spare's databases are stale or missing and must not be read. */
  get isSpare(): boolean {
    return isSpare(this.current, this.#options.nodeId);
  }

  httpAddressOf(member: NodeId): string | undefined {
    return this.current.members.find(({ id }) => id === member)?.httpAddress;
  }

  /** Returns a node's weight and failure domain, which default to 0. */
  traitsOf(member: NodeId): Required<MemberPreferences> {
    const { weight = 0, failureDomain = 0 } = this.current.members.find(({ id }) => id === member) ?? {};
    return { weight, failureDomain };
  }

  /** @throws Error if the membership is in an unknown format */
  accept({ index, membership: bytes }: MembershipUpdate): void {
    const { raft, nodeId } = this.#options;
    if (index <= raft.commitIndex || index < (this.#reported?.index ?? 0)) return;
    const membership = decodeMembership(bytes);
    if (!isSpare(membership, nodeId)) return;
    this.#reported = { index, membership };
    this.onChange();
  }

  /** Discards the leader's update once the local log has reached its index. Call on every tick. */
  tick(): void {
    if (this.#reported === undefined || this.#reported.index > this.#options.raft.commitIndex) return;
    this.#reported = undefined;
    this.onChange();
  }

  /** Call when the membership in the log changes. */
  onChange(): void {
    const { others } = this;
    this.#options.onMembers(others, this.current);
    this.#formats.setOthers(others.map(({ id }) => id));
    for (const listener of this.listeners) listener();
  }
}
