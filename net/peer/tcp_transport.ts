import { assert } from "../../core/base/assert.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds, NodeId } from "../../core/base/ids.ts";
import type {
  Clock,
  EventSink,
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
  /** Missing: this node belongs to no cluster yet. */
  readonly identity?: Identity;
  /** The cluster secret, or none at any member. Two members connect when they have one in common: several are for a change. */
  readonly secrets?: readonly string[];
  /** In place of a secret. With secrets as well, members may have either: one of the two is on its way out. */
  readonly tls?: MemberTls | undefined;
  /** Accept members that do not seal what they say: an upgrade from their version is under way. */
  readonly allowOldMembers?: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  /** Answers calls as long as this node is no member. */
  readonly serveBefore: ServeCall;
  readonly timing?: Partial<PeerTiming>;
  readonly bounds?: Partial<PeerBounds>;
}

/** Whoever means to reach a member here is refused. */
const NOBODY: Identity = { clusterId: "", nodeId: 0 };

/**
 * Messages and calls between members over TCP. Each member dials every other one twice, for what it sends itself:
 * Raft messages on one connection, calls on the other. README.md has the picture and the codes of failed calls.
 */
export class TcpTransport implements Transport {
  readonly traffic = new Traffic();
  readonly #context: TransportContext;
  /** Addresses of those the node has named. */
  #peers: ReadonlyMap<NodeId, string> = new Map();
  readonly #links = new Map<NodeId, PeerLink>();
  readonly #inbound: Inbound;
  readonly #listener: Listener;
  #isClosed = false;

  /** @throws NodeError bad_request for an empty secret, which would protect nothing */
  constructor(options: TcpTransportOptions) {
    const { identity = NOBODY, secrets = [], tls, allowOldMembers = false } = options;
    const { clock, random, events, serveBefore } = options;
    checkSecrets(secrets);
    const timing = { ...PEER_TIMING, ...options.timing };
    const bounds = { ...PEER_BOUNDS, ...options.bounds };
    const { traffic } = this;
    const access = { identity, secrets, tls, allowOldMembers };
    this.#context = {
      ...access,
      member: undefined,
      serveBefore,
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
   * Begins to accept the connections of others; once.
   *
   * @param address `HOST:PORT`; port 0 lets the system choose
   * @returns the port
   * @throws NodeError bad_request for a malformed address, or one that cannot be had
   */
  listen(address: string): number {
    return this.#listener.listen(address);
  }

  become(identity: MemberIdentity, handler: TransportHandler): void {
    assert(identity.nodeId > 0 && identity.clusterId !== "", "Only members of a cluster have an identity");
    this.#context.identity = identity;
    this.#context.member = handler;
  }

  /** Bytes that wait for all peers together: grows when one does not keep up. */
  get queuedBytes(): number {
    let bytes = 0;
    for (const link of this.#links.values()) bytes += link.queuedBytes;
    return bytes;
  }

  /** To a member that is not among the peers the message is dropped without a word: only peers are reported. */
  send(message: Message): void {
    const { nodeId } = this.#context.identity;
    assert(message.from === nodeId, () => `Cannot send a message of ${message.from} from member ${nodeId}`);
    this.#links.get(message.to)?.send(message);
  }

  call(to: NodeId, method: string, body: Uint8Array, timeoutMs: Milliseconds): Promise<Uint8Array> {
    if (this.#isClosed) {
      return Promise.reject(
        new NodeError("stopping", `Cannot call ${method} of member ${to}: this node is stopping`),
      );
    }
    const link = this.#links.get(to);
    if (link === undefined) {
      const text = `Cannot call ${method} of member ${to}: it is not among the peers of this node`;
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

  introduced(peer: PeerAddress): void {
    this.#inbound.introduced(peer);
  }

  reached(): readonly PeerAddress[] {
    return [...this.#links.values()].filter((link) => link.isConnected).map((link) => link.address);
  }

  hasOtherSecret(peer: NodeId): boolean {
    return this.#links.get(peer)?.hasOtherSecret ?? false;
  }

  doubt(peer: NodeId): void {
    this.#links.get(peer)?.doubt();
  }

  /** What a connected member says of its address is newer than what others know. */
  #connect(): void {
    if (this.#isClosed) return;
    const wanted = new Map([...this.#peers, ...this.#inbound.addresses]);
    wanted.delete(this.#context.identity.nodeId);
    for (const [id, link] of [...this.#links]) {
      const raftAddress = wanted.get(id);
      if (raftAddress === link.address.raftAddress) continue;
      this.#links.delete(id);
      link.close("no_leader", raftAddress === undefined ? "it is no peer any more" : "its address changed");
    }
    for (const [id, raftAddress] of wanted) {
      if (!this.#links.has(id)) this.#links.set(id, new PeerLink({ id, raftAddress }, this.#context));
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const link of this.#links.values()) link.close("stopping", "this node is stopping");
    this.#links.clear();
    this.#inbound.close();
    this.#context.tls?.close();
    await this.#listener.close();
  }
}

/** An empty secret is a mistake in a configuration, and would be accepted by any other empty one. */
export function checkSecrets(secrets: readonly string[] = []): void {
  if (secrets.includes("")) {
    throw new NodeError("bad_request", "Cannot use an empty cluster secret: leave it out or give it a value");
  }
}
