import { LIMITS } from "../../core/base/limits.ts";

const MIB = 1024 * 1024;

/** Limits on the resources that remote peers can consume. The defaults derive from LIMITS; tests lower them. */
export interface PeerBounds {
  /**
   * The maximum number of incoming connections that have not finished the handshake. Each uses a few KiB of
   * memory for at most `openMs`.
   */
  readonly unopenedConnectionsMax: number;
  /**
   * The maximum number of established incoming connections. Each peer opens three, and a cluster has at most a
   * few dozen nodes. Each incoming connection may also cause this node to open three outgoing connections.
   */
  readonly connectionsMax: number;
  /** The maximum number of incoming connections on the `join` channel, each of which makes one short call. */
  readonly joinConnectionsMax: number;
  /** The maximum size of a connection's send queue, including bytes being written. */
  readonly queueBytesMax: number;
  /** The part of the send queue that is reserved for small messages. Appends and snapshots cannot use it. */
  readonly queueReserveBytes: number;
  /**
   * The maximum number of calls in flight. The client side applies this limit per peer, and the server side
   * applies it per connection.
   */
  readonly callsMax: number;
  /** The maximum total body size of the calls being served on one connection. */
  readonly servedBytesMax: number;
}

export const PEER_BOUNDS: PeerBounds = {
  unopenedConnectionsMax: 64,
  connectionsMax: 512,
  joinConnectionsMax: 16,
  queueBytesMax: LIMITS.peerQueueBytesMax,
  queueReserveBytes: 1 * MIB,
  callsMax: LIMITS.peerCallsMax,
  servedBytesMax: LIMITS.peerQueueBytesMax,
};
