/** A range of versions, including both ends. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
}

/**
 * The peer protocol versions of the last release and of this one, which are the only releases that can share a cluster.
 * Each release has its own version, even if the protocol has not changed.
 */
export const PEER_VERSIONS: VersionRange = { min: 15, max: 16 };

/** The release that introduced `PEER_VERSIONS.min`. A node of an earlier one must be upgraded to it first. */
export const OLDEST_PEER_RELEASE = "0.14.0";

/**
 * The versions of `node.json` that this release writes. A data directory gets `max` before it stores anything that a
 * release which opens only `min` would misread or ignore.
 */
export const DIRECTORY_VERSIONS: VersionRange = { min: 4, max: 5 };

/** The peer protocol version of the first release that opens `DIRECTORY_VERSIONS.max`. */
export const NEWEST_FORMAT_PEER_VERSION = 15;
