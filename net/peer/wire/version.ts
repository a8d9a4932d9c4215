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
  /** Oldest version still spoken. */
  readonly min: number;
  /** Newest version spoken. */
  readonly max: number;
}

export const SPOKEN_VERSIONS: VersionRange = { min: 1, max: 6 };

/** Connections with a cluster secret are sealed from this version on. */
export const SEALED_SINCE = 3;

/** First field of the first frame: tells a member from anything else that found the port. */
export const PROTOCOL_MAGIC = "WRFT";

/** The newest version both sides speak; undefined when there is none. */
export function commonVersion(left: VersionRange, right: VersionRange): number | undefined {
  const newest = Math.min(left.max, right.max);
  return newest >= Math.max(left.min, right.min) ? newest : undefined;
}
