/**
 * The world as the core sees it. Every port has a real implementation in `core/host` (or `net/peer`) and one that
 * the simulator drives; `tests/contracts` runs one test body over both.
 */
import type { Message } from "../raft/message.ts";
import type { Milliseconds, NodeId } from "./ids.ts";

/**
 * An open file. Reads and writes are synchronous: they go to the operating system's cache and take microseconds;
 * only `sync` waits for the device. Used by the main thread and by executors, each with files of its own.
 */
export interface DiskFile {
  /** Fills `into` from `offset`; returns the bytes read, fewer than asked only at the end of the file. */
  readAt(into: Uint8Array, offset: number): number;
  /** Writes all bytes at `offset`, growing the file where needed. */
  writeAt(bytes: Uint8Array, offset: number): void;
  /**
   * Resolves when everything written before the call is on the device. After a rejection the data may be lost although a
   * later call succeeds (promise 1). It is fatal to the process, except with NodeError `disk_full`: what was written since the
   * last sync may be written again, and counts then.
   */
  sync(): Promise<void>;
  truncate(size: number): void;
  size(): number;
  close(): void;
}

/** Files below the data folder of one node. Paths are relative to it and use `/`. */
export interface Disk {
  /** `read`: must exist. `write`: read and write, created when missing. */
  openFile(path: string, mode: "read" | "write"): DiskFile;
  exists(path: string): boolean;
  /** Names in a folder, sorted; empty when the folder is missing. */
  list(path: string): string[];
  /** Creates the folder and its parents; no error when it exists. */
  makeDirectory(path: string): void;
  remove(path: string): void;
  rename(from: string, to: string): void;
  /** Replaces the content of `to`, which is not durable yet. Both files share their blocks where the file system can. */
  copyFile(from: string, to: string): void;
  /** Makes creations, renames and removals in the folder durable. */
  syncDirectory(path: string): Promise<void>;
  /** Room for new bytes, as far as the system tells; Infinity when it does not. */
  freeBytes(): number;
}

export interface Clock {
  /** Monotonic. */
  nowMs(): Milliseconds;
  /** Since 1970, for what people read and for SQL's `datetime('now')`. Never for time limits. */
  wallMs(): Milliseconds;
  /** Calls back once, not before `delayMs`; the result cancels it. */
  after(delayMs: Milliseconds, callback: () => void): () => void;
}

/**
 * Calls back once everything that has arrived by now was handed on. What is sent to an executor in one message costs a
 * fraction of what the same costs in many, so work gathers until then.
 */
export type EndOfTurn = (callback: () => void) => void;

/** Tells that somebody gave up. An AbortSignal is one; where millions pass by, something smaller does. */
export interface CancelSignal {
  readonly aborted: boolean;
  addEventListener(type: "abort", listener: () => void): void;
  removeEventListener(type: "abort", listener: () => void): void;
}

export interface Random {
  /** Uniform in [0, 1). */
  next(): number;
  bytes(length: number): Uint8Array;
}

/**
 * Messages and calls between members. Called by the main thread.
 *
 * `send` is fire and forget: a message may be lost, delayed or repeated, and arrives unchanged or not at all.
 */
export interface Transport {
  /** Since the start. */
  readonly traffic: PeerTraffic;
  /**
   * This node is a member from now on, which the handler hears. Before, the transport only has calls answered, of nodes that are
   * no members either.
   */
  become(identity: MemberIdentity, handler: TransportHandler): void;
  send(message: Message): void;
  /**
   * Asks another member and waits for its answer. Rejects with NodeError: `no_leader`-like codes for what never left,
   * `commit_unknown` when the request left and the answer did not come.
   */
  call(to: NodeId, method: string, body: Uint8Array, timeoutMs: Milliseconds): Promise<Uint8Array>;
  /**
   * The members to keep connections to; called at each change. Whoever else of the cluster connects to this node is a
   * peer meanwhile: the log that names it may not be here yet, and what it sends must be answered.
   *
   * @param certificates of all members, past ones and this node included
   */
  setPeers(peers: readonly PeerAddress[], certificates?: MemberCertificates): void;
  /** A member that is connected here says where it is reached, and its version cannot say so when it connects. */
  introduced(peer: PeerAddress): void;
  /** The peers that this node is connected to, each with the address where it answered. */
  reached(): readonly PeerAddress[];
  /** The last attempt to connect to it failed because its cluster secret is another one. */
  hasOtherSecret(peer: NodeId): boolean;
  /** The peer may be dead without a word. If it gives no sign of life within a second, calls to it end. */
  doubt(peer: NodeId): void;
  close(): Promise<void>;
}

/** Bytes of messages and calls with all members together; what opens a connection is not counted. */
export interface PeerTraffic {
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

export interface MemberIdentity {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** Where this node tells others to reach it. */
  readonly raftAddress: string;
}

export interface PeerAddress {
  readonly id: NodeId;
  /** `HOST:PORT` of the peer listener. */
  readonly raftAddress: string;
}

/** Names on the certificates that members show each other, where they do. A membership has them. */
export interface MemberCertificates {
  readonly members: readonly { readonly id: NodeId; readonly certificateName?: string }[];
  /** Of past members. */
  readonly removedCertificates?: readonly string[];
}

/** The node that makes a call. */
export interface Caller {
  /** 0: it is no member. */
  readonly id: NodeId;
  /** The name on the certificate that it has shown, where it has shown one. */
  readonly certificateName?: string | undefined;
  /** Of a node that is no member: the newest version of the protocol between members that both speak. */
  readonly version?: number;
}

/** Serves a call of another node; a rejection travels back as an ErrorRecord. */
export type ServeCall = (from: Caller, method: string, body: Uint8Array) => Promise<Uint8Array>;

/** A member as its transport knows it; all calls come on the main thread. */
export interface TransportHandler {
  onMessage(message: Message): void;
  readonly onCall: ServeCall;
  /** A message to the peer could not be delivered. */
  onUnreachable(peer: NodeId): void;
  /**
   * What is sent to the peer can arrive from now on: it came up, or the way to it did.
   *
   * @param version of the protocol between members: the newest that both speak
   */
  onConnected(peer: NodeId, version: number): void;
  /** A live connection to the peer was closed by the other side: often the process died. */
  onDisconnected(peer: NodeId): void;
}

/** A way to another process of this machine for plain data: numbers, bigints, texts, typed arrays, and lists and records of them. */
export interface MessagePipe {
  /** Typed arrays are not copied before they are written; do not change them. */
  send(message: object): void;
  /** What was sent and the other process has not taken yet. */
  readonly waitingBytes: number;
  /** @param onEnd called once, when the other process has closed its end or died */
  listen(onMessage: (message: unknown) => void, onEnd: () => void): void;
}

/** One named fact for the log of the node and for tests: `became_leader`, `log_truncated`. */
export interface EventSink {
  event(name: string, facts: Record<string, unknown>): void;
}

/** One call to a node by one that is no member of its cluster. */
export type CallOnce = (
  raftAddress: string,
  method: string,
  body: Uint8Array,
  timeoutMs: Milliseconds,
) => Promise<Uint8Array>;
