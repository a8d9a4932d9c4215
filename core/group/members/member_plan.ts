/** Pure functions that translate requests about a node into membership changes. */
import type { NodeId } from "../../base/ids.ts";
import {
  addressesOf,
  type Member,
  type Membership,
  type MemberTraits,
  roleOf,
  traitsOf,
} from "../../raft/membership.ts";
import type { AssignableRole, MembershipChange } from "../../raft/plan_change.ts";
import type { MemberChange, NewMember, WantedRole } from "../../service/cluster.ts";

/** Returns the members that run on the same machine as the new node, judging by address or certificate. */
export function replacedMembers(
  { members }: Membership,
  { raftAddress, certificateName }: NewMember,
): Member[] {
  return members.filter((other) =>
    other.raftAddress === raftAddress ||
    (certificateName !== undefined && other.certificateName === certificateName)
  );
}

/**
 * Returns the change that adds a node. The new node replaces any earlier members on the same machine and
 * inherits their settings.
 */
export function planAddMember(membership: Membership, member: NewMember): MembershipChange {
  const replaced = replacedMembers(membership, member);
  const last = replaced.at(-1);
  const earlier = last === undefined ? undefined : roleOf(membership, last.id);
  const inherited = earlier === "stand_by" || earlier === "spare" ? earlier : "learner";
  const weight = member.weight ?? last?.weight ?? 0;
  const failureDomain = member.failureDomain ?? last?.failureDomain ?? 0;
  return {
    kind: "add",
    ...addressesOf(member),
    ...traitsOf({ ...member, weight, failureDomain }),
    role: member.role === undefined ? inherited : firstRole(member.role),
    replaces: replaced.map(({ id }) => id),
  };
}

/**
 * Returns no changes if the node already has the requested settings. A learner counts as a voter, since it
 * will be promoted.
 */
export function planMemberChange(
  membership: Membership,
  id: NodeId,
  { role, ...traits }: MemberChange,
): MembershipChange[] {
  const member = membership.members.find((each) => each.id === id);
  // The Raft core rejects this change with `member_not_found`.
  if (member === undefined) return [{ kind: "set_traits", id }];
  const current = roleOf(membership, id);
  const isSo = role === undefined || role === current || (role === "voter" && current === "learner");
  const assigned: MembershipChange[] = isSo ? [] : [{ kind: "assign", id, role: firstRole(role) }];
  return [...traitChange(member, traits), ...assigned];
}

/** Returns no changes if all of the specified traits already match. */
export function traitChange(
  member: Member,
  { weight, failureDomain, certificateName }: MemberTraits,
): MembershipChange[] {
  const traits: MemberTraits = {
    ...(weight === undefined || weight === (member.weight ?? 0) ? {} : { weight }),
    ...(failureDomain === undefined || failureDomain === (member.failureDomain ?? 0)
      ? {}
      : { failureDomain }),
    ...(certificateName === undefined || member.certificateName !== undefined ? {} : { certificateName }),
  };
  return Object.keys(traits).length === 0 ? [] : [{ kind: "set_traits", id: member.id, ...traits }];
}

/** A future voter starts as a learner and is promoted after it catches up. */
function firstRole(role: WantedRole): AssignableRole {
  return role === "voter" ? "learner" : role;
}
