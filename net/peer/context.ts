import type { Clock, EventSink, Random, ServeCall, TransportHandler } from "../../core/base/ports.ts";
import type { Identity } from "./wire/handshake.ts";
import type { MemberTls } from "./member_tls.ts";
import type { PeerBounds } from "./bounds.ts";
import type { PeerTiming } from "./timing.ts";
import type { Traffic } from "./traffic.ts";

/** What every part of one transport needs. */
export interface TransportContext {
  /** Changes once, when this node becomes a member. */
  identity: Identity;
  /** Present from then on. Only members have peers, and so there is nothing to hear before. */
  member: TransportHandler | undefined;
  /** Answers calls until then. */
  readonly serveBefore: ServeCall;
  /** As in `TcpTransportOptions`. They are never sent and must never be part of an event. */
  readonly secrets: readonly string[];
  /** As in `TcpTransportOptions`. */
  readonly tls: MemberTls | undefined;
  /** Accept members that do not seal what they say, although there is a secret. */
  readonly allowOldMembers: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  readonly timing: PeerTiming;
  readonly bounds: PeerBounds;
  readonly traffic: Traffic;
}
