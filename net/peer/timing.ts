import type { Milliseconds } from "../../core/base/ids.ts";

/** Timeouts for peer connections. Tests shorten them; operators cannot change them. */
export interface PeerTiming {
  /** The timeout for connecting and for the handshake, on both sides. */
  readonly openMs: Milliseconds;
  /** The interval at which the dialer sends a ping and both sides check liveness. */
  readonly pingMs: Milliseconds;
  /** The interval that replaces `pingMs` while the peer is suspected dead. */
  readonly doubtMs: Milliseconds;
  /**
   * A connection is considered dead after this many consecutive liveness checks without data. Counting checks
   * instead of time ensures that a pause of the local process counts as only one missed check.
   */
  readonly unresponsiveChecksMax: number;
  /**
   * The number of consecutive checks for which a frame may stay incomplete. This catches corrupt lengths and
   * stalling peers.
   */
  readonly unfinishedChecksMax: number;
  /** The initial and maximum delay between connection attempts. */
  readonly backoffMsMin: Milliseconds;
  readonly backoffMsMax: Milliseconds;
  /** A connection that lasts this long resets the backoff to its minimum. */
  readonly stableMs: Milliseconds;
  /** The minimum interval between `onUnreachable` calls for one peer. */
  readonly unreachableMs: Milliseconds;
  /** How long a rejected connection stays open so that the peer can read the rejection. */
  readonly lingerMs: Milliseconds;
}

export const PEER_TIMING: PeerTiming = {
  openMs: 5_000,
  pingMs: 1_000,
  doubtMs: 150,
  unresponsiveChecksMax: 5,
  unfinishedChecksMax: 60,
  backoffMsMin: 50,
  backoffMsMax: 2_000,
  stableMs: 5_000,
  unreachableMs: 100,
  lingerMs: 1_000,
};
