import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import type { ByteStream } from "./byte_stream.ts";
import { type Placed, Places } from "./places.ts";
import type { TlsDemands } from "./server_tls.ts";
import { type PortTls, TlsConnection } from "./tls_connection.ts";

/** What is served on an accepted socket. */
export interface ServedConnection extends Placed {
  /** Ends when the connection is closed; never rejects. */
  run(): Promise<void>;
  /** Closes now when no request is under way, else after its answer. */
  drain(): void;
  /** Closes when its deadline has passed. */
  expire(nowMs: Milliseconds): void;
}

export interface AcceptorOptions extends TlsDemands {
  readonly listener: Deno.TcpListener;
  readonly clock: Clock;
  readonly connectionCountMax: number;
  /** Undefined: clients speak in clear. */
  readonly tls?: PortTls | undefined;
  /** @param from address of the client */
  readonly open: (stream: ByteStream, from: string) => ServedConnection;
  /**
   * Tells a client that there is no place for it; without this, or with undefined, its socket is closed. With TLS it is always
   * closed, since a handshake costs more than most requests.
   */
  readonly refuse?: (stream: ByteStream) => ServedConnection | undefined;
  /** Tells a client that it has to speak TLS; without this, or with undefined, its socket is closed. */
  readonly rejectUnencrypted?: (stream: ByteStream) => ServedConnection | undefined;
  readonly onAcceptFailed: (error: unknown) => void;
  /** Called with every look at the deadlines. */
  readonly onTick?: (nowMs: Milliseconds) => void;
}

/** How often deadlines are looked at: they pass late by up to twice this. */
const TICK_MS = 250;
/** After `accept` failed, usually for want of file descriptors. */
const ACCEPT_RETRY_MS = 100;

/** Accepts sockets, compares the deadlines of all connections with one timer, and drains them at the end. */
export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly #connections = new Set<ServedConnection>();
  readonly #places: Places;
  readonly #accepting: Promise<void>;
  #cancelTick: () => void = () => {};
  #endPause: () => void = () => {};
  #isStopping = false;
  #onEmpty: (() => void) | undefined;

  /** Begins at once; `open` is not called before the constructor has returned. */
  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.#places = new Places(options.connectionCountMax);
    this.#sweep();
    this.#accepting = this.#acceptAll();
  }

  /** Without those that are being refused. */
  get connectionCount(): number {
    return this.#places.taken;
  }

  /**
   * Stops accepting, closes idle connections, lets requests under way finish, and closes what is left after `drainMs`.
   * Resolves when every connection is closed; a handler that ignores its signal may still run then.
   */
  async stop(drainMs: Milliseconds): Promise<void> {
    const { listener, clock } = this.#options;
    if (!this.#isStopping) {
      this.#isStopping = true;
      this.#endPause();
      listener.close();
      for (const connection of this.#connections) connection.drain();
    }
    let cancel = () => {};
    const deadline = new Promise<void>((resolve) => {
      cancel = clock.after(drainMs, () => {
        for (const connection of this.#connections) connection.close();
        resolve();
      });
    });
    await this.#accepting;
    await Promise.race([this.#untilEmpty(), deadline]);
    cancel();
    this.#cancelTick();
  }

  async #acceptAll(): Promise<void> {
    const { listener, onAcceptFailed } = this.#options;
    while (!this.#isStopping) {
      try {
        this.#admit(await listener.accept());
      } catch (error) {
        if (this.#isStopping) return;
        onAcceptFailed(error);
        await this.#pause();
      }
    }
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
      // A client that vanished without a word holds a place, and perhaps a transaction.
      socket.setKeepAlive(true);
    } catch {
      // Reset by the client before it was accepted; the first read will say so.
    }
    const connection = this.#place(socket);
    if (connection === undefined) return socket.close();
    this.#connections.add(connection);
    void connection.run().then(() => {
      this.#connections.delete(connection);
      this.#places.leave(connection);
      this.#signalIfEmpty();
    });
  }

  #place(socket: Deno.TcpConn): ServedConnection | undefined {
    const { hostname } = socket.remoteAddr;
    const { tls, open, refuse } = this.#options;
    if (!this.#places.makeSpaceFor(hostname)) return tls === undefined ? refuse?.(socket) : undefined;
    const connection = tls === undefined
      ? open(socket, hostname)
      : new TlsConnection(socket, hostname, tls, this.#options);
    this.#places.take(connection, hostname);
    return connection;
  }

  #sweep(): void {
    const { clock, onTick } = this.#options;
    const nowMs = clock.nowMs();
    onTick?.(nowMs);
    for (const connection of this.#connections) connection.expire(nowMs);
    this.#cancelTick = clock.after(TICK_MS, () => this.#sweep());
  }

  #untilEmpty(): Promise<void> {
    return new Promise((resolve) => {
      this.#onEmpty = resolve;
      this.#signalIfEmpty();
    });
  }

  #signalIfEmpty(): void {
    if (this.#connections.size === 0) this.#onEmpty?.();
  }
}
