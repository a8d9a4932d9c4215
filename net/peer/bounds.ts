import { LIMITS } from "../../core/base/limits.ts";

const MIB = 1024 * 1024;

/** Limits on the resources that remote peers can consume. The defaults derive from LIMITS; tests lower them. */
export interface PeerBounds {
  /**
   * The maximum number of incoming connections still in the handshake. Each uses a few KiB for at most
   * `openMs`.
   */
  readonly unopenedConnectionsMax: number;
  /**
   * The maximum number of established incoming connections. Each node opens two, and a cluster has at most
   * tens of nodes. Each incoming connection may also cause two outgoing connections.
   */
  readonly connectionsMax: number;
  /** The maximum number of incoming connections on the `join` channel, each of which makes one short call. */
  readonly joinConnectionsMax: number;
  /** The maximum size of a connection's send queue, including bytes being written. */
  readonly queueBytesMax: number;
  /** The part of the send queue that is reserved for small messages. Appends and snapshots cannot use it. */
  readonly queueReserveBytes: number;
  /** The maximum number of calls in flight, per peer on the client side and per connection on the server side. */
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
