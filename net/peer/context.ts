import type {
  Clock,
  EventSink,
  ForeignCall,
  Random,
  ServeCall,
  TransportHandler,
} from "../../core/base/ports.ts";
import type { Identity } from "./wire/handshake.ts";
import type { MemberTls } from "./member_tls.ts";
import type { PeerBounds } from "./bounds.ts";
import type { PeerTiming } from "./timing.ts";
import type { Traffic } from "./traffic.ts";

/** The state shared by all parts of a transport. */
export interface TransportContext {
  /** The identity changes once, when this node becomes a member. */
  identity: Identity;
  /**
   * The handler is set when this node becomes a member. Until then, the node has no peers and no events to
   * handle.
   */
  member: TransportHandler | undefined;
  /** Serves calls until this node becomes a member. */
  readonly serveBefore: ServeCall;
  /** See `TcpTransportOptions`. Secrets are never sent and must never appear in an event. */
  readonly secrets: readonly string[];
  /** See `TcpTransportOptions`. */
  readonly tls: MemberTls | undefined;
  /** See `TcpTransportOptions`. */
  readonly noPeersReason?: string | undefined;
  readonly onForeignCall?: ((call: ForeignCall) => void) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  readonly timing: PeerTiming;
  readonly bounds: PeerBounds;
  readonly traffic: Traffic;
}
