/** A range of versions, including both ends. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
}

/**
 * The peer protocol versions of the last release and of this one, which are the only releases that can share a cluster.
 * Each release has its own version, even if the protocol has not changed.
 */
export const PEER_VERSIONS: VersionRange = { min: 14, max: 15 };

/**
 * The versions of `node.json` that this release writes. The last release opens `min` and rejects `max`, so a data
 * directory gets `max` before it stores anything that the last release would misread or ignore.
 */
export const DIRECTORY_VERSIONS: VersionRange = { min: 4, max: 5 };
