/**
 * Versions of the protocol between members. Add a line for each new one:
 *
 * - 1: first. Frames, hello with proof, the ten Raft messages, calls.
 * - 2: heartbeat and heartbeat_reply have a field more, for leader leases.
 * - 3: the nonces of the opening are public keys; with a cluster secret everything after it is sealed.
 *   Such a member finds idempotency keys under both names of their table (core/sql/writer/key_table.ts).
 * - 4: hello says where the dialler is reached. Members of older versions say so by a call (`introduce`).
 * - 5: such a member runs procedures, and knows the tables that they are stored in (core/group/system_tables/README.md).
 * - 6: such a member reads the entries of rollbacks and branches (core/group/members/README.md).
 */
export interface VersionRange {
  /** The oldest supported version. */
  readonly min: number;
  /** The newest supported version. */
  readonly max: number;
}

export const SPOKEN_VERSIONS: VersionRange = { min: 1, max: 6 };

/** The first version that encrypts connections with the cluster secret. */
export const SEALED_SINCE = 3;

/**
 * The first field of the first frame. It distinguishes a walraft node from any other program that connects to
 * the port.
 */
export const PROTOCOL_MAGIC = "WRFT";

/** Returns the newest version that both sides support, or undefined if there is none. */
export function commonVersion(left: VersionRange, right: VersionRange): number | undefined {
  const newest = Math.min(left.max, right.max);
  return newest >= Math.max(left.min, right.min) ? newest : undefined;
}
