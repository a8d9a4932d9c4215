/**
 * A range of peer protocol versions. Add a line for each new version:
 *
 * - 1: Frames, the handshake, the ten Raft messages and calls.
 * - 2: heartbeat and heartbeat_reply have an extra field for leader leases.
 * - 3: The handshake nonces are public keys, and a cluster secret encrypts everything after the handshake. The node also finds
 *   idempotency keys under both names of their table (core/sql/writer/key_table.ts).
 * - 4: hello includes the dialer's address. Older nodes send it in an `introduce` call.
 * - 5: The node runs procedures and supports the system tables that store them.
 * - 6: The node can read rollback and branch log entries.
 * - 7: The node has the SQL functions and the collation that typed MySQL expressions use.
 * - 8: The node has the SQL functions of release 0.5. detailed_failure replaces failure.
 * - 9: The node accepts the `urgent` channel, page patches and link probes.
 * - 10: The node reads fleet entries and obeys their fence.
 * - 11: The node has the SQL functions and collations for declared text orders, and knows `response_not_stored`.
 */
export interface VersionRange {
  /** The oldest supported version. */
  readonly min: number;
  /** The newest supported version. */
  readonly max: number;
}

export const SPOKEN_VERSIONS: VersionRange = { min: 1, max: 11 };

/** The first version that encrypts connections with the cluster secret. */
export const SEALED_SINCE = 3;

/** The first version that accepts the `urgent` channel. */
export const URGENT_SINCE = 9;

/** The first version with page patches and their messages. */
export const PATCHES_SINCE = 9;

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
