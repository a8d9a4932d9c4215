import { PEER_FEATURES } from "../../../core/base/peer_features.ts";

/** A range of peer protocol versions. `PEER_FEATURES` lists what each version added. */
export interface VersionRange {
  /** The oldest supported version. */
  readonly min: number;
  /** The newest supported version. */
  readonly max: number;
}

export const SPOKEN_VERSIONS: VersionRange = {
  min: 1,
  max: Object.values(PEER_FEATURES).reduce((max, { since }) => Math.max(max, since), 1),
};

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
