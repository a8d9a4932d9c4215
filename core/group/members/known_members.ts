import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { PeerAddress } from "../../base/ports.ts";
import type { MemberVersions } from "./member_versions.ts";
import { decodeMembership, isSpare, type MemberPreferences, type Membership } from "../../raft/membership.ts";
import type { MembershipNews } from "../group_calls.ts";
import type { GroupOptions } from "../group_options.ts";

type KnownMembersOptions = Pick<GroupOptions, "nodeId" | "peers" | "events" | "onMembers"> & {
  readonly raft: Pick<GroupOptions["raft"], "commitIndex" | "membership">;
};

/**
 * The newest membership this node knows: who belongs to the cluster, as what, and where. The log tells it, except on a
 * spare: spares do not receive the log, so leaders tell them (`Announcements`). What they say counts until the log has come
 * as far, which happens when the node gets another role.
 */
export class KnownMembers {
  readonly #options: KnownMembersOptions;
  readonly #versions: MemberVersions;
  /** Members that stopped because a majority contradicts their logs, until they connect again. */
  readonly forked = new Set<NodeId>();
  #reported: { readonly index: LogIndex; readonly membership: Membership } | undefined;
  /** Addresses at which members were found that are not at their address in the log. */
  readonly #found = new Map<NodeId, { readonly raftAddress: string; readonly insteadOf: string }>();

  constructor(options: KnownMembersOptions, versions: MemberVersions) {
    this.#options = options;
    this.#versions = versions;
  }

  get current(): Membership {
    const { raft } = this.#options;
    return this.#reported !== undefined && this.#reported.index > raft.commitIndex
      ? this.#reported.membership
      : raft.membership;
  }

  /** The other members; those that the node knew last as long as the log names nobody. */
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

  /** A member answers at this address, whatever the log says: that counts until the log names another one. */
  found({ id, raftAddress }: PeerAddress): void {
    const insteadOf = this.#logged.find((member) => member.id === id)?.raftAddress;
    if (
      insteadOf === undefined || this.others.some((one) => one.id === id && one.raftAddress === raftAddress)
    ) return;
    this.#found.set(id, { raftAddress, insteadOf });
    this.#options.events.event("member_found", { member: id, address: raftAddress, insteadOf });
    this.onChange();
  }

  /** The databases here are as old as the last entry received, or missing: nothing can be read from them. */
  get isSpare(): boolean {
    return isSpare(this.current, this.#options.nodeId);
  }

  httpAddressOf(member: NodeId): string | undefined {
    return this.current.members.find(({ id }) => id === member)?.httpAddress;
  }

  /** Traits of a member; 0 where it has announced none. */
  traitsOf(member: NodeId): Required<MemberPreferences> {
    const { weight = 0, failureDomain = 0 } = this.current.members.find(({ id }) => id === member) ?? {};
    return { weight, failureDomain };
  }

  /** @throws Error when the membership is of a format this version does not know */
  accept({ index, membership: bytes }: MembershipNews): void {
    const { raft, nodeId } = this.#options;
    if (index <= raft.commitIndex || index < (this.#reported?.index ?? 0)) return;
    const membership = decodeMembership(bytes);
    if (!isSpare(membership, nodeId)) return;
    this.#reported = { index, membership };
    this.onChange();
  }

  /** With every tick: what was told is forgotten when the log has come as far. */
  sweep(): void {
    if (this.#reported === undefined || this.#reported.index > this.#options.raft.commitIndex) return;
    this.#reported = undefined;
    this.onChange();
  }

  /** To be called when the log names another membership. */
  onChange(): void {
    const { others } = this;
    this.#options.onMembers(others, this.current);
    this.#versions.setOthers(others.map(({ id }) => id));
  }
}
