import { setImmediate, setTimeout } from "node:timers/promises";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { acceptNext } from "./accept_next.ts";
import { type ByteStream, closeSocket } from "./byte_stream.ts";
import type { Intake } from "./intake.ts";
import { BorrowedPlaces, type BorrowPlaces, type Placed } from "./places.ts";
import type { ReachedLimit } from "./reached_limit.ts";
import type { TlsDemands } from "./server_tls.ts";
import { type Slot, type SlotLimits, Slots } from "./slots.ts";
import { type PortTls, TlsConnection } from "./tls_connection.ts";

/** A protocol's handler for one accepted socket. */
export interface ServedConnection extends Placed {
  /** Resolves when the connection is closed. Never rejects. */
  run(): Promise<void>;
  /** Closes the connection now if it is idle, or else after the current response or transaction. */
  drain(): void;
  /** Closes the connection if its deadline has passed. */
  expire(nowMs: Milliseconds): void;
}

export interface AcceptorOptions extends TlsDemands, SlotLimits {
  readonly listener: Deno.TcpListener;
  /** If set, the connection limit is borrowed as needed, and `connectionCountMax` is only reported. */
  readonly borrowPlaces?: BorrowPlaces | undefined;
  /** Undefined if the port is unencrypted. */
  readonly tls?: PortTls | undefined;
  /** Paces the TLS handshakes. */
  readonly intake?: Intake | undefined;
  /** @param from the client's address */
  readonly open: (stream: ByteStream, from: string, slot: Slot) => ServedConnection;
  /**
   * Sends an error to a client that exceeds the connection limit. If this callback is missing, the socket is
   * closed without a response.
   */
  readonly refuse?: (stream: ByteStream, limit: ReachedLimit) => ServedConnection;
  /**
   * Sends an error to an unencrypted client on a port that requires TLS. If this callback is missing or
   * returns undefined, the socket is closed without a response.
   */
  readonly rejectUnencrypted?: (stream: ByteStream) => ServedConnection | undefined;
  readonly onAcceptFailed: (error: unknown) => void;
  /** Called each time the deadlines are checked. If set, the checks continue while there are no connections. */
  readonly onTick?: (nowMs: Milliseconds) => void;
}

/** The maximum interval between deadline checks. A deadline can fire up to two intervals late. */
const TICK_MS = 250;
/** A check may run this much earlier, so that it shares a wakeup with the node's tick. */
const TICK_SLACK_MS = 100;
/** The retry delay after `accept` fails, usually because file descriptors have run out. */
const ACCEPT_RETRY_MS = 100;
/**
 * A rejected connection keeps a file descriptor while its client reads the error. Beyond this many, the oldest
 * one is closed. It has received its error, unless its handshake is still in progress.
 */
const REJECTED_MAX = 64;
/** Half of the operations that Deno completes in one turn. See `Intake`. */
const ACCEPTS_MAX = 64;
/** A crowded port accepts this many connections per event loop turn, so that responses can free their slots. */
const CROWDED_ACCEPTS_MAX = 16;

/** Accepts connections, checks all their deadlines with a single timer, and drains them on shutdown. */
export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly #connections = new Set<ServedConnection>();
  readonly #rejected = new Set<ServedConnection>();
  readonly #slots: Slots;
  readonly #borrowed: BorrowedPlaces | undefined;
  #listener: Deno.TcpListener | undefined;
  #accepting: Promise<void> | undefined;
  #cancelTick: (() => void) | undefined;
  #endPause: () => void = () => {};
  #isStopping = false;
  #onEmpty: (() => void)[] = [];

  /** Starts accepting immediately, but never calls `open` before the constructor returns. */
  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.#slots = new Slots(options);
    this.#borrowed = options.borrowPlaces && new BorrowedPlaces(this.#slots.places, options.borrowPlaces);
    this.#scheduleTick();
    this.listenOn(options.listener);
  }

  get isListening(): boolean {
    return this.#listener !== undefined;
  }

  /** Accepts connections from a listener. Any previous listener must be closed. */
  listenOn(listener: Deno.TcpListener): void {
    this.#listener = listener;
    this.#accepting = this.#acceptAll(listener);
  }

  /**
   * Stops accepting, but keeps serving the open connections. Deno keeps the socket open until its pending
   * `accept` has failed, so clients can connect, and then be reset, until this resolves.
   */
  async closeListener(): Promise<void> {
    this.#listener?.close();
    this.#listener = undefined;
    this.#endPause();
    await this.#accepting;
  }

  /** Resolves when the listener and all connections are closed. */
  async untilEmpty(): Promise<void> {
    // An accepted socket may still be waiting for a borrowed slot.
    await this.#accepting;
    await new Promise<void>((resolve) => {
      this.#onEmpty.push(resolve);
      this.#signalIfEmpty();
    });
  }

  /** The number of open connections, excluding those being rejected. */
  get connectionCount(): number {
    return this.#connections.size - this.#rejected.size;
  }

  /**
   * Stops accepting, closes idle connections and lets requests and transactions finish. After `drainMs`, the
   * remaining connections are closed too. Resolves when all connections are closed. A handler that ignores
   * its abort signal may still be running at that point.
   */
  async stop(drainMs: Milliseconds): Promise<void> {
    const { clock } = this.#options;
    if (!this.#isStopping) {
      this.#isStopping = true;
      void this.closeListener();
      for (const connection of this.#connections) connection.drain();
    }
    let cancel = () => {};
    const deadline = new Promise<void>((resolve) => {
      cancel = clock.after(drainMs, () => {
        this.disconnectAll();
        resolve();
      });
    });
    // The listener must be closed on return, even if the deadline has passed.
    await this.#accepting;
    await Promise.race([this.untilEmpty(), deadline]);
    cancel();
    this.#cancelTick?.();
  }

  /** Closes all connections immediately, and continues to accept new ones. */
  disconnectAll(): void {
    for (const connection of this.#connections) connection.close();
  }

  async #acceptAll(listener: Deno.TcpListener): Promise<void> {
    for (let count = 1; this.#listener === listener; count++) {
      let socket: Deno.TcpConn | undefined;
      try {
        socket = await acceptNext(listener);
        if (this.#borrowed !== undefined) await this.#borrowed.reserve();
        if (this.#isStopping) socket.close();
        else this.#admit(socket);
        // Each error must be sent before its connection is closed.
        if (this.#rejected.size > REJECTED_MAX / 2) await setImmediate();
        else if (this.#shouldYield(count, socket.remoteAddr.hostname)) {
          // Unlike a timer, `setImmediate` can resume before the new sockets have been polled.
          await setTimeout(1);
        }
      } catch (error) {
        if (socket !== undefined) closeSocket(socket);
        if (this.#listener !== listener) return;
        this.#options.onAcceptFailed(error);
        // A failure to serve one connection must not delay the others.
        if (socket === undefined) await this.#pause();
      }
    }
  }

  /**
   * A burst is interrupted, so that its first requests do not all become ready together. A full port yields after every
   * connection, so that its request is read before the next one can evict it.
   */
  #shouldYield(count: number, address: string): boolean {
    const slots = this.#slots;
    if (slots.mayWait(address) || !slots.isCrowded(address)) return count % ACCEPTS_MAX === 0;
    return count % CROWDED_ACCEPTS_MAX === 0 ||
      slots.places.isFullAt(this.#options.connectionCountMax - CROWDED_ACCEPTS_MAX, address);
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#options.clock.after(ACCEPT_RETRY_MS, resolve);
      this.#endPause = () => {
        cancel();
        resolve();
      };
    });
  }

  #admit(socket: Deno.TcpConn): void {
    try {
      socket.setNoDelay(true);
      // Detect dead clients, which would otherwise hold a connection slot and possibly a transaction.
      socket.setKeepAlive(true);
    } catch {
      // The client reset the connection before it was accepted. The first read will report that.
    }
    const connection = this.#place(socket);
    if (connection === undefined) return socket.close();
    this.#connections.add(connection);
    this.#scheduleTick();
    void connection.run().then(() => {
      this.#connections.delete(connection);
      this.#rejected.delete(connection);
      this.#slots.leave(connection);
      this.#signalIfEmpty();
    });
  }

  #place(socket: Deno.TcpConn): ServedConnection | undefined {
    const { hostname } = socket.remoteAddr;
    const open = (slot: Slot) => this.#open(socket, (stream) => this.#options.open(stream, hostname, slot));
    return this.#slots.admit(hostname, open) ?? this.#reject(socket);
  }

  #open(socket: Deno.TcpConn, open: (stream: ByteStream) => ServedConnection): ServedConnection {
    const { tls } = this.#options;
    return tls === undefined
      ? open(socket)
      : new TlsConnection(socket, socket.remoteAddr.hostname, tls, { ...this.#options, open });
  }

  #reject(socket: Deno.TcpConn): ServedConnection | undefined {
    const { refuse } = this.#options;
    if (refuse === undefined) return undefined;
    const [oldest] = this.#rejected;
    if (oldest !== undefined && this.#rejected.size >= REJECTED_MAX) {
      this.#rejected.delete(oldest);
      oldest.close();
    }
    const limit = this.#slots.reachedLimit;
    const connection = this.#open(socket, (stream) => refuse(stream, limit));
    this.#rejected.add(connection);
    return connection;
  }

  #tick(): void {
    const { clock, onTick } = this.#options;
    const nowMs = clock.nowMs();
    onTick?.(nowMs);
    for (const connection of this.#connections) connection.expire(nowMs);
    this.#borrowed?.trim();
    this.#cancelTick = undefined;
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    const { clock, onTick } = this.#options;
    if (this.#connections.size === 0 && onTick === undefined) return;
    this.#cancelTick ??= clock.after(TICK_MS - TICK_SLACK_MS, () => this.#tick(), TICK_SLACK_MS);
  }

  #signalIfEmpty(): void {
    if (this.#connections.size === 0) this.#onEmpty.splice(0).forEach((resolve) => resolve());
  }
}
