import { assert } from "../../core/base/assert.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds, NodeId } from "../../core/base/ids.ts";
import type {
  Clock,
  EventSink,
  ForeignCall,
  MemberCertificates,
  MemberIdentity,
  PeerAddress,
  Random,
  ServeCall,
  Transport,
  TransportHandler,
} from "../../core/base/ports.ts";
import type { Message } from "../../core/raft/message.ts";
import type { Identity } from "./wire/handshake.ts";
import { PEER_BOUNDS, type PeerBounds } from "./bounds.ts";
import type { TransportContext } from "./context.ts";
import { Inbound } from "./inbound.ts";
import { Listener } from "./listener.ts";
import type { MemberTls } from "./member_tls.ts";
import { PeerLink } from "./peer_link.ts";
import { PEER_TIMING, type PeerTiming } from "./timing.ts";
import { Traffic } from "./traffic.ts";

export interface TcpTransportOptions {
  /** Omitted if this node does not belong to a cluster yet. */
  readonly identity?: Identity;
  /**
   * The cluster secrets. If one node has a secret, every node must have one. Two nodes can connect if they
   * have any secret in common, so operators can rotate secrets.
   */
  readonly secrets?: readonly string[];
  /**
   * Mutual TLS, as an alternative to a secret. If both `tls` and `secrets` are set, as during a migration, a
   * peer may authenticate with either.
   */
  readonly tls?: MemberTls | undefined;
  /** If set, every incoming connection is rejected with this reason. */
  readonly noPeersReason?: string | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  /** Serves calls until this node becomes a member. */
  readonly serveBefore: ServeCall;
  readonly onForeignCall?: (call: ForeignCall) => void;
  readonly timing?: Partial<PeerTiming>;
  readonly bounds?: Partial<PeerBounds>;
}

/**
 * The identity of a node that is not a member yet. Such a node rejects connections that are addressed to a
 * member.
 */
const NO_IDENTITY: Identity = { clusterId: "", nodeId: 0 };

/** Carries Raft messages and calls between nodes over TCP. Each node has a `PeerLink` to every peer. */
export class TcpTransport implements Transport {
  readonly traffic = new Traffic();
  readonly #context: TransportContext;
  /** The peer addresses passed to `setPeers()`. */
  #peers: ReadonlyMap<NodeId, string> = new Map();
  readonly #links = new Map<NodeId, PeerLink>();
  readonly #inbound: Inbound;
  readonly #listener: Listener;
  #isClosed = false;

  /** @throws NodeError bad_request if a secret is empty */
  constructor(options: TcpTransportOptions) {
    const { identity = NO_IDENTITY, secrets = [], tls, noPeersReason } = options;
    const { clock, random, events, serveBefore, onForeignCall } = options;
    checkSecrets(secrets);
    const timing = { ...PEER_TIMING, ...options.timing };
    const bounds = { ...PEER_BOUNDS, ...options.bounds };
    const { traffic } = this;
    const access = { identity, secrets, tls, noPeersReason };
    this.#context = {
      ...access,
      member: undefined,
      serveBefore,
      onForeignCall,
      clock,
      random,
      events,
      timing,
      bounds,
      traffic,
    };
    this.#inbound = new Inbound(this.#context, () => this.#connect());
    this.#listener = new Listener({
      context: this.#context,
      openedCount: () => this.#inbound.count,
      onOpened: (socket, opening) => {
        this.#inbound.add(socket, opening);
        this.#links.get(opening.peer.nodeId)?.hurry();
      },
    });
  }

  /**
   * Starts accepting connections. It may be called only once.
   *
   * @param address `HOST:PORT`; port 0 lets the system choose
   * @returns the bound port
   * @throws NodeError bad_request if the address is malformed or cannot be bound
   */
  listen(address: string): number {
    return this.#listener.listen(address);
  }

  become(identity: MemberIdentity, handler: TransportHandler): void {
    assert(identity.nodeId > 0 && identity.clusterId !== "", "Only members of a cluster have an identity");
    this.#context.identity = identity;
    this.#context.member = handler;
  }

  /** The total number of bytes queued for all peers. It grows when a peer falls behind. */
  get queuedBytes(): number {
    let bytes = 0;
    for (const link of this.#links.values()) bytes += link.queuedBytes;
    return bytes;
  }

  /** A message to an unknown peer is silently dropped. Only known peers are reported as unreachable. */
  send(message: Message): void {
    const { nodeId } = this.#context.identity;
    assert(
      message.from === nodeId,
      () => `Cannot send a message from node ${message.from} on the transport of node ${nodeId}`,
    );
    this.#links.get(message.to)?.send(message);
  }

  call(to: NodeId, method: string, body: Uint8Array, timeoutMs: Milliseconds): Promise<Uint8Array> {
    if (this.#isClosed) {
      return Promise.reject(
        new NodeError("stopping", `Cannot call ${method} on node ${to}: this node is stopping`),
      );
    }
    const link = this.#links.get(to);
    if (link === undefined) {
      const text = `Cannot call ${method} on node ${to}: it is not among the peers of this node`;
      return Promise.reject(new NodeError("no_leader", text));
    }
    return link.call(method, body, timeoutMs);
  }

  setPeers(peers: readonly PeerAddress[], certificates?: MemberCertificates): void {
    if (certificates !== undefined) this.#context.tls?.owners.update(certificates);
    const before = this.#peers;
    this.#peers = new Map(peers.map(({ id, raftAddress }) => [id, raftAddress]));
    for (const id of before.keys()) if (!this.#peers.has(id)) this.#inbound.remove(id);
    this.#connect();
  }

  reached(): readonly PeerAddress[] {
    return [...this.#links.values()].filter((link) => link.isConnected).map((link) => link.address);
  }

  hasOtherSecret(peer: NodeId): boolean {
    return this.#links.get(peer)?.hasOtherSecret ?? false;
  }

  roundTripMs(peer: NodeId): Milliseconds {
    return this.#links.get(peer)?.roundTripMs ?? 0;
  }

  doubt(peer: NodeId): void {
    this.#links.get(peer)?.doubt();
  }

  /**
   * Updates the outgoing links. If a connected peer advertises an address, that address overrides the
   * configured address because it is more recent.
   */
  #connect(): void {
    if (this.#isClosed) return;
    const wanted = new Map([...this.#peers, ...this.#inbound.addresses]);
    wanted.delete(this.#context.identity.nodeId);
    for (const [id, link] of [...this.#links]) {
      const raftAddress = wanted.get(id);
      if (raftAddress === link.address.raftAddress) continue;
      this.#links.delete(id);
      link.close("no_leader", raftAddress === undefined ? "it is no longer a peer" : "its address changed");
    }
    for (const [id, raftAddress] of wanted) {
      if (!this.#links.has(id)) this.#links.set(id, new PeerLink({ id, raftAddress }, this.#context));
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const link of this.#links.values()) link.close("stopping", "this node is stopping");
    this.#links.clear();
    this.#context.tls?.close();
    await Promise.all([this.#inbound.close(), this.#listener.close()]);
  }
}

/** Rejects an empty secret, which is a configuration mistake and would protect nothing. */
export function checkSecrets(secrets: readonly string[] = []): void {
  if (secrets.includes("")) {
    throw new NodeError("bad_request", "Cannot use an empty cluster secret: omit it or give it a value");
  }
}
