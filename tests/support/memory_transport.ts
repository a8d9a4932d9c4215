/**
 * A network in one process, for tests of what uses a Transport: every link's delay, loss, repetition and cut is set by
 * the test, and nothing happens until its clock is advanced. Messages pass through the real codec.
 */
import { assert } from "../../core/base/assert.ts";
import { fromErrorRecord, NodeError, toErrorRecord } from "../../core/base/errors.ts";
import type { Milliseconds, NodeId } from "../../core/base/ids.ts";
import { LIMITS } from "../../core/base/limits.ts";
import type {
  Clock,
  MemberIdentity,
  PeerAddress,
  ServeCall,
  Transport,
  TransportHandler,
} from "../../core/base/ports.ts";
import type { Message } from "../../core/raft/message.ts";
import { frameBytes } from "../../net/peer/wire/frame.ts";
import { readFrames } from "../../net/peer/wire/frame_reader.ts";
import { decodeMessage, encodeMessage } from "../../net/peer/wire/message_codec.ts";
import { SPOKEN_VERSIONS } from "../../net/peer/wire/version.ts";

/** Members of older versions say by a call, `introduce`, where they are reached. */
const SAYS_ADDRESS = 4;

/** Time stands still until `advance`. */
export class ManualClock implements Clock {
  #nowMs = 0;
  #wallStartMs = 1_700_000_000_000;
  #timers: { readonly atMs: number; readonly order: number; readonly callback: () => void }[] = [];
  #order = 0;

  nowMs(): Milliseconds {
    return this.#nowMs;
  }

  wallMs(): Milliseconds {
    return this.#wallStartMs + this.#nowMs;
  }

  /** The system sets its clock; nothing else notices. */
  stepWall(byMs: Milliseconds): void {
    this.#wallStartMs += byMs;
  }

  after(delayMs: Milliseconds, callback: () => void): () => void {
    const timer = { atMs: this.#nowMs + Math.max(delayMs, 0), order: ++this.#order, callback };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  /** Runs what is due on the way, in order of time, then of registration. */
  advance(byMs: Milliseconds): void {
    const endMs = this.#nowMs + byMs;
    while (true) {
      this.#timers.sort((left, right) => left.atMs - right.atMs || left.order - right.order);
      const next = this.#timers[0];
      if (next === undefined || next.atMs > endMs) break;
      this.#timers.shift();
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      next.callback();
    }
    this.#nowMs = endMs;
  }

  /** Timers that wait: 0 after everything was closed, or something leaks. */
  get timerCount(): number {
    return this.#timers.length;
  }
}

/** One direction between two members. The test sets the fields at any time; they act on what is sent from then on. */
export interface MemoryLink {
  delayMs: Milliseconds;
  /** Whether to lose this message. Calls are not lost: their connection would send again. */
  drop: (message: Message) => boolean;
  /** Whether to deliver this message twice. */
  duplicate: (message: Message) => boolean;
  /** Nothing passes, and nobody is told: what is under way is lost, too. */
  cut: boolean;
}

export class MemoryNetwork {
  readonly clock: ManualClock;
  /** Sees every message as it leaves, also those that are lost. */
  onSend: (message: Message) => void = () => {};
  /** What members speak that are older than this program. */
  readonly versions = new Map<NodeId, number>();
  readonly #members = new Map<NodeId, MemoryTransport>();
  readonly #links = new Map<string, MemoryLink>();

  constructor(clock = new ManualClock()) {
    this.clock = clock;
  }

  /** A member that is up from now on. */
  join(id: NodeId, handler: TransportHandler): MemoryTransport {
    const transport = new MemoryTransport(this, () => Promise.reject(new Error("It is a member")));
    transport.become({ clusterId: "blue", nodeId: id, raftAddress: `member-${id}:1` }, handler);
    return transport;
  }

  /** One of the same id must have been closed before. */
  admit(id: NodeId, transport: MemoryTransport): void {
    assert(!this.#members.has(id), () => `Cannot join as member ${id}: it is up`);
    this.#members.set(id, transport);
    for (const other of this.#members.values()) other.onPeerThere(id);
  }

  link(from: NodeId, to: NodeId): MemoryLink {
    const key = `${from} ${to}`;
    const link = this.#links.get(key) ??
      { delayMs: 0, drop: () => false, duplicate: () => false, cut: false };
    this.#links.set(key, link);
    return link;
  }

  /** Cuts or heals every link between the two groups, in both directions. */
  partition(left: readonly NodeId[], right: readonly NodeId[], cut = true): void {
    for (const a of left) {
      for (const b of right) {
        this.link(a, b).cut = cut;
        this.link(b, a).cut = cut;
      }
    }
  }

  /** Which version two members speak with each other. */
  versionBetween(a: NodeId, b: NodeId): number {
    return Math.min(...[a, b].map((id) => this.versions.get(id) ?? SPOKEN_VERSIONS.max));
  }

  /** The transport of a member that is up and can be reached from `from`. */
  reach(from: NodeId, to: NodeId): MemoryTransport | undefined {
    return this.link(from, to).cut ? undefined : this.#members.get(to);
  }

  /** Runs `then` at the other end after the delay of the link, unless the link is cut by then. */
  carry(from: NodeId, to: NodeId, then: (receiver: MemoryTransport) => void): void {
    this.clock.after(this.link(from, to).delayMs, () => {
      const receiver = this.reach(from, to);
      if (receiver !== undefined) then(receiver);
    });
  }

  /** The connections between two members that are up are closed, as by a firewall between them. */
  disconnect(left: NodeId, right: NodeId): void {
    this.#members.get(left)?.onPeerGone(right);
    this.#members.get(right)?.onPeerGone(left);
  }

  leave(id: NodeId): void {
    this.#members.delete(id);
    for (const other of this.#members.values()) other.onPeerGone(id);
  }
}

/** A doubted member that is silent for so long counts as dead. */
const DOUBT_MS: Milliseconds = 750;

interface PendingCall {
  readonly to: NodeId;
  readonly reject: (error: NodeError) => void;
}

export class MemoryTransport implements Transport {
  readonly #network: MemoryNetwork;
  /** 0 until this node is a member. */
  #id = 0;
  #address = "";
  #handler: TransportHandler | undefined;
  readonly #serveBefore: ServeCall;
  /** With the addresses that this node knows of them. */
  #peers: ReadonlyMap<NodeId, string> = new Map();
  readonly #introduced = new Set<NodeId>();
  /** Peers that are up behind a link that was cut when a connection should have come up. */
  readonly #cutOff = new Set<NodeId>();
  readonly #pending = new Set<PendingCall>();
  #isClosed = false;
  readonly traffic = { sentBytes: 0, receivedBytes: 0 };

  /** @param serveBefore answers calls as long as this node is no member */
  constructor(network: MemoryNetwork, serveBefore: ServeCall) {
    this.#network = network;
    this.#serveBefore = serveBefore;
  }

  get id(): NodeId {
    return this.#id;
  }

  become({ nodeId, raftAddress }: MemberIdentity, handler: TransportHandler): void {
    if (this.#isClosed) return;
    this.#handler = handler;
    this.#id = nodeId;
    this.#address = raftAddress;
    this.#network.admit(nodeId, this);
  }

  send(message: Message): void {
    assert(
      message.from === this.#id,
      () => `Cannot send a message of ${message.from} from member ${this.#id}`,
    );
    if (this.#isClosed || !this.isPeer(message.to)) return;
    this.#network.onSend(message);
    if (this.#reach(message.to) === undefined) {
      queueMicrotask(() => {
        if (!this.#isClosed) this.#handler?.onUnreachable(message.to);
      });
      return;
    }
    if (this.#cutOff.delete(message.to)) this.onPeerThere(message.to);
    const link = this.#network.link(this.#id, message.to);
    if (link.drop(message)) return;
    const bytes = frameBytes(encodeMessage(message));
    for (let copies = link.duplicate(message) ? 2 : 1; copies > 0; copies--) {
      this.traffic.sentBytes += bytes.length;
      this.#network.carry(this.#id, message.to, (receiver) => receiver.receive(bytes));
    }
  }

  call(to: NodeId, method: string, body: Uint8Array, timeoutMs: Milliseconds): Promise<Uint8Array> {
    const what = `Cannot call ${method} of member ${to}`;
    if (this.#isClosed) return Promise.reject(new NodeError("stopping", `${what}: this node is stopping`));
    if (!this.isPeer(to) || this.#reach(to) === undefined) {
      return Promise.reject(new NodeError("no_leader", `${what}: there is no connection to it`));
    }
    const sent = body.slice();
    this.traffic.sentBytes += sent.length;
    return new Promise((resolve, reject) => {
      const pending: PendingCall = { to, reject: (error) => finish(() => reject(error)) };
      const cancel = this.#network.clock.after(timeoutMs, () =>
        pending.reject(
          new NodeError(
            "commit_unknown",
            `No answer to call ${method} of member ${to} within ${timeoutMs} ms`,
          ),
        ));
      const finish = (settle: () => void) => {
        if (!this.#pending.delete(pending)) return;
        cancel();
        settle();
      };
      this.#pending.add(pending);
      this.#network.carry(this.#id, to, (receiver) => {
        receiver.serve(this.#id, method, sent).then(
          (response) => {
            receiver.traffic.sentBytes += response.length;
            this.#network.carry(to, this.#id, () => {
              this.traffic.receivedBytes += response.length;
              finish(() => resolve(response));
            });
          },
          (error) => {
            const record = toErrorRecord(error);
            this.#network.carry(to, this.#id, () => pending.reject(fromErrorRecord(record)));
          },
        );
      });
    });
  }

  doubt(peer: NodeId): void {
    this.#network.clock.after(DOUBT_MS, () => {
      if (this.#reach(peer) !== undefined && this.#network.reach(peer, this.#id) !== undefined) return;
      for (const { to, reject } of [...this.#pending]) {
        if (to === peer) reject(new NodeError("commit_unknown", `Member ${to} is silent`));
      }
    });
  }

  setPeers(peers: readonly PeerAddress[]): void {
    const before = this.#peers;
    this.#peers = new Map(peers.map(({ id, raftAddress }) => [id, raftAddress]));
    for (const [id, raftAddress] of this.#peers) {
      if (before.get(id) === raftAddress) continue;
      this.onPeerThere(id);
      const other = this.#network.reach(this.#id, id);
      if (other !== undefined && !other.#peers.has(this.#id)) other.onPeerThere(this.#id);
    }
    for (const { to, reject } of [...this.#pending]) {
      if (!this.isPeer(to)) reject(new NodeError("commit_unknown", `Member ${to} is no peer any more`));
    }
  }

  reached(): readonly PeerAddress[] {
    const others = [...this.#peers.keys()].map((id) => this.#reach(id)).filter((other) =>
      other !== undefined
    );
    return others.map((other) => ({ id: other.#id, raftAddress: other.#address }));
  }

  /** A member that is up, when this node knows where, or is known to it: who connects says where it is reached. */
  #reach(peer: NodeId): MemoryTransport | undefined {
    const other = this.#network.reach(this.#id, peer);
    if (other === undefined || this.#finds(other)) return other;
    const isReachable = other.#finds(this) && this.#network.reach(peer, this.#id) === this;
    const hasSaid = this.#network.versionBetween(this.#id, peer) >= SAYS_ADDRESS ||
      this.#introduced.has(peer);
    return isReachable && hasSaid ? other : undefined;
  }

  #finds(other: MemoryTransport): boolean {
    return this.#peers.get(other.#id) === other.#address;
  }

  introduced({ id }: PeerAddress): void {
    this.#introduced.add(id);
  }

  hasOtherSecret(): boolean {
    return false;
  }

  /** Those the node has named, and who is connected here and has said where it is reached. */
  isPeer(id: NodeId): boolean {
    return this.#peers.has(id) || this.#reach(id) !== undefined;
  }

  close(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    this.#isClosed = true;
    if (this.#id !== 0) this.#network.leave(this.#id);
    for (const { reject } of [...this.#pending]) {
      reject(new NodeError("commit_unknown", "This node is stopping"));
    }
    return Promise.resolve();
  }

  receive(bytes: Uint8Array): void {
    this.traffic.receivedBytes += bytes.length;
    // No more than arrived: a reader takes a buffer for what it may receive.
    for (const frame of readFrames(bytes, Math.min(bytes.length, LIMITS.peerFrameBytesMax))) {
      this.#handler?.onMessage(decodeMessage(frame));
    }
  }

  /** @param from 0: a node that is no member */
  serve(from: NodeId, method: string, body: Uint8Array): Promise<Uint8Array> {
    this.traffic.receivedBytes += body.length;
    const caller = { id: from };
    return this.#handler?.onCall(caller, method, body) ?? this.#serveBefore(caller, method, body);
  }

  /** The peer came up, or is one from now on. */
  onPeerThere(peer: NodeId): void {
    this.#network.clock.after(0, () => {
      if (this.#isClosed || !this.isPeer(peer)) return;
      if (this.#reach(peer) === undefined) return void this.#cutOff.add(peer);
      this.#cutOff.delete(peer);
      this.#handler?.onConnected(peer, this.#network.versionBetween(this.#id, peer));
    });
  }

  /** The other side of the connections to `peer` is closed. */
  onPeerGone(peer: NodeId): void {
    for (const { to, reject } of [...this.#pending]) {
      if (to === peer) reject(new NodeError("commit_unknown", `The connection to member ${peer} was lost`));
    }
    this.#introduced.delete(peer);
    this.#cutOff.delete(peer);
    if (!this.#peers.has(peer)) return;
    this.#network.clock.after(0, () => {
      if (!this.#isClosed) this.#handler?.onDisconnected(peer);
    });
  }
}
