/** The rules for membership changes. */
import type { NodeId } from "../base/ids.ts";
import {
  addressesOf,
  isJoint,
  type Member,
  type MemberAddresses,
  type MemberRole,
  type Membership,
  type MemberTraits,
  roleOf,
  traitsOf,
} from "./membership.ts";

/** Maximum number of removed certificate names to remember. Older certificates are assumed to have expired. */
const REMOVED_CERTIFICATES_MAX = 1_000;

/**
 * The roles that can be assigned directly. A member can become a voter only through `promote`, after it has
 * caught up as a learner.
 */
export type AssignableRole = Exclude<MemberRole, "voter">;

export type MembershipChange =
  /**
   * Adds a member, by default as a learner. The members in `replaces`, such as earlier incarnations of the
   * same machine, are removed in the same change.
   */
  | MemberAddresses & MemberTraits & {
    readonly kind: "add";
    readonly role?: AssignableRole;
    readonly replaces?: readonly NodeId[];
  }
  /** Makes a learner a voter. */
  | { readonly kind: "promote"; readonly id: NodeId }
  /** Demotes a voter, or changes the role of a non-voter. */
  | { readonly kind: "assign"; readonly id: NodeId; readonly role: AssignableRole }
  | { readonly kind: "remove"; readonly id: NodeId }
  /**
   * Changes a member's addresses. If another member is listed at the new address, `gone` is that other
   * member's ID. The two members then swap addresses, until the other member announces its real address.
   */
  | MemberAddresses & {
    readonly kind: "set_addresses";
    readonly id: NodeId;
    readonly gone?: NodeId | undefined;
  }
  /** Changes a member's traits. Omitted traits keep their values. */
  | MemberTraits & { readonly kind: "set_traits"; readonly id: NodeId };

export type ChangeRejection =
  /** Joint consensus must end first. */
  | "change_pending"
  | "member_not_found"
  | "already_voter"
  /** Only a learner can be promoted, because the leader must know that the member has caught up. */
  | "not_a_learner"
  | "no_voter_left"
  | "address_taken"
  /** Another member has a certificate with this name. */
  | "certificate_taken"
  | "nothing_changes";

type PlannedChange =
  | {
    readonly membership: Membership;
    /** The IDs of the added members, in the order of the changes. */
    readonly added: readonly NodeId[];
    readonly rejected: undefined;
  }
  | { readonly membership: undefined; readonly rejected: ChangeRejection };

/**
 * Computes the membership that results from one or more changes. If the voter sets differ by at most one
 * member, their majorities overlap and the change takes one step. A larger change uses joint consensus, which
 * the leader ends automatically.
 */
export function planChange(
  current: Membership,
  change: MembershipChange | readonly MembershipChange[],
): PlannedChange {
  if (isJoint(current)) return { membership: undefined, rejected: "change_pending" };
  const draft = new Draft(current);
  const changes = Array.isArray(change)
    ? change as readonly MembershipChange[]
    : [change as MembershipChange];
  if (changes.length === 0) return { membership: undefined, rejected: "nothing_changes" };
  for (const each of changes) {
    const rejected = draft.apply(each);
    if (rejected !== undefined) return { membership: undefined, rejected };
  }
  const membership = draft.finish(current);
  if (membership.voters.length === 0) return { membership: undefined, rejected: "no_voter_left" };
  return { membership, added: draft.added, rejected: undefined };
}

class Draft {
  readonly added: NodeId[] = [];
  readonly #roles = new Map<NodeId, MemberRole>();
  readonly #members: Map<NodeId, Member>;
  #nextNodeId: NodeId;

  constructor(current: Membership) {
    for (const { id } of current.members) this.#roles.set(id, roleOf(current, id) as MemberRole);
    this.#members = new Map(current.members.map((member) => [member.id, member]));
    this.#nextNodeId = current.nextNodeId;
  }

  apply(change: MembershipChange): ChangeRejection | undefined {
    if (change.kind === "add") return this.#add(change);
    const member = this.#members.get(change.id);
    if (member === undefined) return "member_not_found";
    switch (change.kind) {
      case "promote":
        return this.#promote(change.id);
      case "assign":
        if (this.#roles.get(change.id) === change.role) return "nothing_changes";
        this.#roles.set(change.id, change.role);
        return undefined;
      case "remove":
        return this.#remove(change.id);
      case "set_addresses": {
        const there = this.#memberAt(change.raftAddress, change.id);
        if (there !== undefined && there.id !== change.gone) return "address_taken";
        this.#move(member, change);
        if (there !== undefined) this.#move(there, member);
        return undefined;
      }
      case "set_traits": {
        const { id, kind: _, ...traits } = change;
        // Keep the existing certificate name. A removed member is banned by certificate name, so changing the
        // name would let it evade the ban.
        const { certificateName = traits.certificateName } = member;
        if (this.#isCertificateTaken(certificateName, id)) return "certificate_taken";
        const all = { ...member, ...traits, ...(certificateName === undefined ? {} : { certificateName }) };
        this.#members.set(id, { id, ...addressesOf(member), ...traitsOf(all) });
        return undefined;
      }
    }
  }

  finish(current: Membership): Membership {
    const voters = this.#having("voter");
    const entering = voters.filter((id) => !current.voters.includes(id)).length;
    const leaving = current.voters.filter((id) => !voters.includes(id));
    const joint = entering + leaving.length > 1;
    // Outgoing voters keep receiving the log until joint consensus ends.
    const members = new Map(this.#members);
    if (joint) {
      for (const id of leaving) {
        const member = current.members.find((each) => each.id === id);
        if (member !== undefined && !members.has(id)) members.set(id, member);
      }
    }
    return {
      voters,
      votersOutgoing: joint ? current.voters : [],
      learners: this.#having("learner"),
      standBys: this.#having("stand_by"),
      spares: this.#having("spare"),
      members: [...members.values()].sort((a, b) => a.id - b.id),
      nextNodeId: this.#nextNodeId,
      ...this.#removedCertificates(current),
    };
  }

  #removedCertificates({ members, removedCertificates = [] }: Membership): Partial<Membership> {
    const left = members.filter(({ id }) => !this.#members.has(id)).flatMap((member) =>
      member.certificateName ?? []
    );
    // A machine that rejoins under a new ID reuses its certificate, so that name must not be banned.
    const names = [...removedCertificates, ...left].filter((name) => !this.#isCertificateTaken(name, 0));
    return names.length === 0 ? {} : { removedCertificates: names.slice(-REMOVED_CERTIFICATES_MAX) };
  }

  #having(role: MemberRole): NodeId[] {
    return [...this.#roles].filter(([, each]) => each === role).map(([id]) => id).sort((a, b) => a - b);
  }

  #add(change: MembershipChange & { readonly kind: "add" }): ChangeRejection | undefined {
    for (const id of change.replaces ?? []) {
      const rejected = this.#remove(id);
      if (rejected !== undefined) return rejected;
    }
    if (this.#memberAt(change.raftAddress, 0) !== undefined) return "address_taken";
    if (this.#isCertificateTaken(change.certificateName, 0)) return "certificate_taken";
    const id = this.#nextNodeId++;
    this.#members.set(id, { id, ...addressesOf(change), ...traitsOf(change) });
    this.#roles.set(id, change.role ?? "learner");
    this.added.push(id);
    return undefined;
  }

  #promote(id: NodeId): ChangeRejection | undefined {
    const role = this.#roles.get(id);
    if (role !== "learner") return role === "voter" ? "already_voter" : "not_a_learner";
    this.#roles.set(id, "voter");
    return undefined;
  }

  #remove(id: NodeId): ChangeRejection | undefined {
    if (!this.#members.delete(id)) return "member_not_found";
    this.#roles.delete(id);
    return undefined;
  }

  #isCertificateTaken(name: string | undefined, except: NodeId): boolean {
    if (name === undefined) return false;
    return [...this.#members.values()].some((member) =>
      member.certificateName === name && member.id !== except
    );
  }

  #move(member: Member, to: MemberAddresses): void {
    this.#members.set(member.id, { id: member.id, ...addressesOf(to), ...traitsOf(member) });
  }

  #memberAt(raftAddress: string, except: NodeId): Member | undefined {
    return [...this.#members.values()].find((member) =>
      member.raftAddress === raftAddress && member.id !== except
    );
  }
}
