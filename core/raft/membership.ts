/** Cluster membership and its encoding. `plan_change.ts` has the rules for changing it. */
import { assert } from "../base/assert.ts";
import type { NodeId, Unsigned64 } from "../base/ids.ts";

/** The field name for one protocol's address. */
export type AddressName = `${string}Address`;

/** The `HOST:PORT` address of each protocol that a member serves. */
export interface MemberAddresses {
  /** The address for peers. */
  readonly raftAddress: string;
  /** The address for HTTP clients. */
  readonly httpAddress: string;
  /**
   * The node's `--node-name`, by which operators address it. It is stored as an address because older
   * versions preserve and replicate any address field, so the name needs no new format.
   */
  readonly nameAddress?: string;
  /**
   * Addresses for other client protocols. Each protocol chooses its field name, and the core only stores the
   * value.
   */
  readonly [name: AddressName]: string;
}

/** A member's attributes other than its addresses. */
export interface MemberTraits {
  /** Members with a lower weight are preferred as leader. Defaults to 0. */
  readonly weight?: Unsigned64;
  /** Members that are likely to fail together share a failure domain. Defaults to 0. */
  readonly failureDomain?: Unsigned64;
  /**
   * The name on the member's peer certificate. It is absent until the member presents a certificate, and
   * never changes afterward.
   */
  readonly certificateName?: string;
}

/** The attributes that break ties between otherwise equivalent members. */
export type MemberPreferences = Omit<MemberTraits, "certificateName">;

/** A cluster member. Traits with the value 0 are omitted, so that equal members have the same encoding. */
export interface Member extends MemberAddresses, MemberTraits {
  readonly id: NodeId;
}

/**
 * - `voter`: counts toward quorums and can become the leader.
 * - `learner`: receives the log, and is promoted to voter when it has caught up.
 * - `stand_by`: receives the log, but is not promoted automatically.
 * - `spare`: receives only heartbeats.
 */
export type MemberRole = "voter" | "learner" | "stand_by" | "spare";

/**
 * The cluster's members and their roles. A log entry holds a complete membership, never a delta. All ID lists
 * are sorted.
 */
export interface Membership {
  readonly voters: readonly NodeId[];
  /** The previous voters during joint consensus, when both majorities are required (paper, 6). Otherwise empty. */
  readonly votersOutgoing: readonly NodeId[];
  /** The lists of non-voters are disjoint from each other and from `voters`, but may overlap `votersOutgoing`. */
  readonly learners: readonly NodeId[];
  readonly standBys: readonly NodeId[];
  readonly spares: readonly NodeId[];
  /** The addresses and traits of all members, sorted by ID. */
  readonly members: readonly Member[];
  /** The next ID to assign. Lower IDs belong to current or former members. */
  readonly nextNodeId: NodeId;
  /** Certificate names of removed members, oldest first. The list never includes the name of a current member. */
  readonly removedCertificates?: readonly string[];
}

/**
 * The placeholder for a node that has not yet received a membership from its cluster. Such a node never
 * campaigns.
 */
export const EMPTY_MEMBERSHIP: Membership = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  standBys: [],
  spares: [],
  members: [],
  nextNodeId: 1,
};

export function isVoter(membership: Membership, id: NodeId): boolean {
  return membership.voters.includes(id) || membership.votersOutgoing.includes(id);
}

/**
 * Whether the member is a spare, which receives only heartbeats. A voter that is being demoted needs the log
 * until joint consensus ends, so it is not a spare until then.
 */
export function isSpare(membership: Membership, id: NodeId): boolean {
  return membership.spares.includes(id) && !membership.votersOutgoing.includes(id);
}

/**
 * Returns the role that a member has, or will have after joint consensus. Returns undefined for departing
 * members and non-members.
 */
export function roleOf(membership: Membership, id: NodeId): MemberRole | undefined {
  if (membership.voters.includes(id)) return "voter";
  if (membership.learners.includes(id)) return "learner";
  if (membership.standBys.includes(id)) return "stand_by";
  return membership.spares.includes(id) ? "spare" : undefined;
}

export function isJoint(membership: Membership): boolean {
  return membership.votersOutgoing.length > 0;
}

/**
 * Returns the membership that follows joint consensus: only the incoming voters count, and departing members
 * are dropped.
 */
export function leaveJoint(membership: Membership): Membership {
  assert(isJoint(membership), "Cannot leave a joint configuration: there is none");
  return {
    ...membership,
    votersOutgoing: [],
    members: membership.members.filter(({ id }) => roleOf(membership, id) !== undefined),
  };
}

/** Extracts the address fields, in a canonical order. */
export function addressesOf({ raftAddress, httpAddress, ...others }: MemberAddresses): MemberAddresses {
  const names = Object.keys(others).filter(isAddressName).sort();
  return { raftAddress, httpAddress, ...Object.fromEntries(names.map((name) => [name, others[name]])) };
}

function isAddressName(name: string): name is AddressName {
  return name.endsWith("Address");
}

/** Whether the member has exactly these addresses. */
export function hasAddresses(member: MemberAddresses, addresses: MemberAddresses): boolean {
  return JSON.stringify(addressesOf(member)) === JSON.stringify(addressesOf(addresses));
}

/** Extracts the traits, omitting those with the value 0. */
export function traitsOf({ weight, failureDomain, certificateName }: MemberTraits): MemberTraits {
  return {
    ...(weight === undefined || weight === 0 ? {} : { weight }),
    ...(failureDomain === undefined || failureDomain === 0 ? {} : { failureDomain }),
    ...(certificateName === undefined ? {} : { certificateName }),
  };
}

function sorted(ids: Iterable<NodeId>): NodeId[] {
  return [...ids].sort((a, b) => a - b);
}

/**
 * Format 1 has two addresses per member. Format 2 adds more addresses, format 3 adds traits, standbys and
 * spares, and format 4 adds certificates.
 */
const FORMATS: readonly unknown[] = [1, 2, 3, 4];

/**
 * Encodes a membership as UTF-8 JSON: `{"format":1,"membership":{…},"previous":{…}}`. It uses the lowest
 * format that can represent the data.
 *
 * @param previous the preceding membership, which log entries include. If a node truncates the entry, it
 * restores this membership, even if its log has no earlier membership entry.
 */
export function encodeMembership(membership: Membership, previous?: Membership): Uint8Array {
  const format = Math.max(formatOf(membership), previous === undefined ? 1 : formatOf(previous));
  const envelope = {
    format,
    membership: toJson(membership, format),
    previous: previous === undefined ? undefined : toJson(previous, format),
  };
  return new TextEncoder().encode(JSON.stringify(envelope));
}

function formatOf({ standBys, spares, members, removedCertificates }: Membership): number {
  if (removedCertificates !== undefined || members.some((member) => member.certificateName !== undefined)) {
    return 4;
  }
  const hasTraits = members.some((member) => Object.keys(traitsOf(member)).length > 0);
  if (standBys.length > 0 || spares.length > 0 || hasTraits) return 3;
  return members.some((member) => Object.keys(addressesOf(member)).length > 2) ? 2 : 1;
}

function toJson(membership: Membership, format: number): unknown {
  const { voters, votersOutgoing, learners, standBys, spares, nextNodeId, removedCertificates } = membership;
  const members = membership.members.map(({ id, weight, failureDomain, certificateName, ...addresses }) => ({
    id,
    ...addressesOf(addresses),
    weight: toJsonUnsigned(weight),
    failureDomain: toJsonUnsigned(failureDomain),
    certificateName,
  }));
  const others = format < 3 ? {} : { standBys, spares };
  return { voters, votersOutgoing, learners, ...others, members, nextNodeId, removedCertificates };
}

/** Encodes values above 2^53 as decimal strings, because JSON numbers would lose precision. */
function toJsonUnsigned(value: Unsigned64 | undefined): number | string | undefined {
  return typeof value === "bigint" ? String(value) : value;
}

/** @throws Error if the bytes are not a valid membership in a known format */
export function decodeMembership(bytes: Uint8Array): Membership {
  const { membership, format } = parse(bytes);
  return checkMembership(membership, format);
}

/**
 * Decodes the previous membership that is stored in a membership entry. Snapshots do not store a previous
 * membership.
 */
export function decodePreviousMembership(bytes: Uint8Array): Membership | undefined {
  const { previous, format } = parse(bytes);
  return previous === undefined ? undefined : checkMembership(previous, format);
}

function parse(bytes: Uint8Array): { format: number; membership: unknown; previous: unknown } {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new Error(`Cannot decode membership of ${bytes.length} bytes: not JSON`, { cause });
  }
  const record = asRecord(value, "envelope");
  const { format, membership, previous } = record;
  if (!FORMATS.includes(format)) {
    throw new Error(
      `Cannot decode membership of format ${String(format)}: this version knows ${FORMATS.join(", ")}`,
    );
  }
  return { format: format as number, membership, previous };
}

function checkMembership(value: unknown, format: number): Membership {
  const record = asRecord(value, "membership");
  const idsOf = (name: string): NodeId[] => asIds(record[name], name);
  const voters = idsOf("voters");
  const votersOutgoing = idsOf("votersOutgoing");
  const learners = idsOf("learners");
  // Before format 3, all non-voters were learners.
  const standBys = format < 3 ? [] : idsOf("standBys");
  const spares = format < 3 ? [] : idsOf("spares");
  const nextNodeId = asId(record["nextNodeId"], "nextNodeId");
  const list = record["members"];
  if (!Array.isArray(list)) throw new Error("Cannot decode membership: members is not a list");
  const members = list.map(asMember);
  const known = asIds(members.map((member) => member.id), "members");
  const roles = [...voters, ...learners, ...standBys, ...spares];
  const used = sorted(new Set([...roles, ...votersOutgoing]));
  if (used.join() !== known.join()) {
    throw new Error(`Cannot decode membership: members are ${known.join()}, ids in use are ${used.join()}`);
  }
  const twice = roles.find((id, at) => roles.indexOf(id) !== at);
  if (twice !== undefined) throw new Error(`Cannot decode membership: member ${twice} has two roles`);
  if (known.some((id) => id >= nextNodeId)) {
    throw new Error(`Cannot decode membership: ids ${known.join()} reach nextNodeId ${nextNodeId}`);
  }
  const removed = record["removedCertificates"];
  const removedCertificates = removed === undefined ? {} : { removedCertificates: asNames(removed) };
  return { voters, votersOutgoing, learners, standBys, spares, members, nextNodeId, ...removedCertificates };
}

function asNames(value: unknown): readonly string[] {
  if (Array.isArray(value) && value.every((name) => typeof name === "string")) return value;
  throw new Error("Cannot decode membership: removedCertificates is not a list of strings");
}

function asMember(value: unknown): Member {
  const member = asRecord(value, "member");
  const id = asId(member["id"], "member id");
  for (const name of ["raftAddress", "httpAddress", ...Object.keys(member).filter(isAddressName)]) {
    if (typeof member[name] !== "string") {
      throw new Error(`Cannot decode membership: ${name} of member ${id} is not a string`);
    }
  }
  const weight = asUnsigned(member["weight"], `the weight of member ${id}`);
  const failureDomain = asUnsigned(member["failureDomain"], `the failure domain of member ${id}`);
  const name = member["certificateName"];
  if (name !== undefined && typeof name !== "string") {
    throw new Error(`Cannot decode membership: certificateName of member ${id} is not a string`);
  }
  const traits = traitsOf({
    weight,
    failureDomain,
    ...(name === undefined ? {} : { certificateName: name }),
  });
  return { id, ...addressesOf(member as unknown as MemberAddresses), ...traits };
}

/** Parses an unsigned 64-bit field, which defaults to 0. */
function asUnsigned(value: unknown, what: string): Unsigned64 {
  if (value === undefined) return 0;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  if (typeof value === "string" && /^[1-9][0-9]{15,19}$/.test(value)) {
    const large = BigInt(value);
    if (large > Number.MAX_SAFE_INTEGER && large < 1n << 64n) return large;
  }
  throw new Error(`Cannot decode membership: ${what} is ${String(value)}, not an unsigned 64-bit integer`);
}

function asRecord(value: unknown, what: string): Record<string, unknown> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new Error(`Cannot decode membership: ${what} is not an object`);
  }
  return value as Record<string, unknown>;
}

function asId(value: unknown, what: string): NodeId {
  if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 1) {
    throw new Error(`Cannot decode membership: ${what} is ${String(value)}, not a node id`);
  }
  return value;
}

function asIds(value: unknown, what: string): NodeId[] {
  if (!Array.isArray(value)) throw new Error(`Cannot decode membership: ${what} is not a list`);
  const ids = value.map((each: unknown) => asId(each, what));
  if (ids.some((id, at) => at > 0 && ids[at - 1]! >= id)) {
    throw new Error(`Cannot decode membership: ${what} ${ids.join()} is not sorted`);
  }
  return ids;
}

/** Returns the name by which operators know a member, if it has one. */
export function nameOf(
  member: Pick<Member, "nameAddress" | "certificateName"> | undefined,
): string | undefined {
  return member?.nameAddress ?? member?.certificateName;
}
