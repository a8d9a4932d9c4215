import { assert } from "../../core/base/assert.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { EventName } from "../../core/base/monitoring/log_events.ts";
import { messageOf } from "../../core/base/thrown.ts";
import { ReplacementGrace } from "./replacement_grace.ts";
import { HandshakeRejected, ListenerHandshake, type Opening } from "./wire/handshake.ts";
import { acceptNext } from "../common/tcp/accept_next.ts";
import { listen } from "../common/tcp/listen.ts";
import { type ByteStream, closeSocket } from "../common/tcp/byte_stream.ts";
import { type Placed, Places } from "../common/tcp/places.ts";
import { parseAddress } from "./address.ts";
import type { TransportContext } from "./context.ts";
import { openConnection } from "./open_connection.ts";
import { inTime } from "./socket.ts";

/**
 * The delay after a failed accept. Such a failure means that the process is out of file descriptors, so an
 * immediate retry would only waste CPU.
 */
const ACCEPT_PAUSE_MS = 100;
/** The delay after evicting a socket. It lets pending handshakes make progress before more sockets are evicted. */
const CROWDED_PAUSE_MS = 1;
/**
 * The minimum interval between log events about unauthenticated connections. The interval prevents these
 * events from flooding the server log.
 */
const REPORT_MS = 1_000;
const REPORT_REJECTION_MS = 60_000;

interface ListenerOptions {
  readonly context: TransportContext;
  /** Returns the number of established connections. */
  readonly openedCount: () => number;
  readonly onOpened: (socket: ByteStream, opening: Opening) => void;
}

/** An accepted socket whose handshake has not finished. */
interface Unopened extends Placed {
  readonly tcp: Deno.TcpConn;
  handshake?: ListenerHandshake;
}

/** Accepts sockets and runs their handshakes. Pending handshakes are limited in number, size and duration. */
export class Listener {
  readonly #options: ListenerOptions;
  readonly #unopened: Places;
  readonly #grace = new ReplacementGrace();
  #listener: Deno.TcpListener | undefined;
  #acceptLoop: Promise<void> = Promise.resolve();
  #isClosed = false;
  #isCrowded = false;
  #endPause = () => {};
  #reportedMs = -Infinity;
  #reportedRejectionMs = -Infinity;

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#unopened = new Places(options.context.bounds.unopenedConnectionsMax);
  }

  /**
   * @returns the bound port, which the system chooses if `address` has port 0
   * @throws NodeError bad_request if the address is malformed or cannot be bound
   */
  listen(address: string): number {
    assert(this.#listener === undefined, "Cannot listen twice");
    const { hostname, port } = parseAddress(address);
    this.#listener = listen(hostname, port, "--raft");
    this.#acceptLoop = this.#accept(this.#listener);
    return this.#listener.addr.port;
  }

  async close(): Promise<void> {
    if (!this.#isClosed) {
      this.#isClosed = true;
      this.#listener?.close();
      this.#endPause();
      this.#unopened.close();
    }
    await this.#acceptLoop;
  }

  async #accept(listener: Deno.TcpListener): Promise<void> {
    while (!this.#isClosed) {
      let socket: Deno.TcpConn;
      try {
        socket = await acceptNext(listener);
      } catch (error) {
        const text = messageOf(error);
        if (!this.#isClosed) this.#report("peer_accept_failed", { text });
        await this.#pause(ACCEPT_PAUSE_MS);
        continue;
      }
      if (this.#isClosed) return closeSocket(socket);
      this.#admit(socket);
      if (this.#isCrowded) await this.#pause(CROWDED_PAUSE_MS);
      this.#isCrowded = false;
    }
  }

  /**
   * If too many handshakes are pending, evicts the oldest socket that has not sent hello, so that
   * unauthenticated clients cannot lock out members.
   */
  #admit(socket: Deno.TcpConn): void {
    const { context: { bounds }, openedCount } = this.#options;
    const { hostname } = socket.remoteAddr;
    const close = (): void => {
      closeSocket(socket);
      this.#isCrowded = true;
      if (!this.#isClosed) {
        this.#report("peer_listener_full", { unopened: this.#unopened.taken, opened: openedCount() });
      }
    };
    if (openedCount() >= bounds.connectionsMax || !this.#unopened.makeSpaceFor(hostname)) return close();
    const unopened: Unopened = {
      tcp: socket,
      close,
      get isEvictable() {
        return this.handshake?.hasHello !== true;
      },
    };
    this.#unopened.take(unopened, hostname);
    void this.#open(unopened).then(() => this.#unopened.leave(unopened));
  }

  async #open(unopened: Unopened): Promise<void> {
    const { context, onOpened } = this.#options;
    const { identity, secrets, tls, noPeersReason, onForeignCall, clock, timing } = context;
    const { tcp } = unopened;
    let socket: ByteStream = tcp;
    let opening: Opening;
    try {
      tcp.setNoDelay(true);
      const accepted = tls === undefined
        ? { socket, secrets }
        : await inTime(tcp, clock, timing, tls.accept(tcp, secrets));
      socket = accepted.socket;
      unopened.handshake = new ListenerHandshake({ identity, noPeersReason, onForeignCall, ...accepted });
      opening = await openConnection(socket, unopened.handshake, clock, timing);
    } catch (error) {
      // The later steps close the socket when they fail, but `setNoDelay` does not.
      if (socket === tcp) closeSocket(tcp);
      if (!this.#isClosed) this.#reportFailed(error, tcp.remoteAddr.hostname);
      return;
    }
    if (this.#isClosed) closeSocket(socket);
    else onOpened(socket, opening);
  }

  #pause(ms: Milliseconds): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const cancel = this.#options.context.clock.after(ms, resolve);
      this.#endPause = () => {
        cancel();
        resolve();
      };
    });
  }

  #reportFailed(error: unknown, from: string): void {
    const { clock, events, tls, secrets } = this.#options.context;
    const text = messageOf(error);
    const code = error instanceof HandshakeRejected ? error.code : undefined;
    // A final rejection is one that the dialer cannot overcome by retrying. If this node uses only secrets,
    // the dialer may still succeed with another secret.
    const isFinal = code === "secret" && (tls !== undefined || secrets.length === 0) &&
      !this.#grace.excuses(error, clock.nowMs());
    // Operators need to see final rejections. The event is rate-limited because a rejected peer may retry
    // indefinitely.
    if (isFinal && clock.nowMs() - this.#reportedRejectionMs >= REPORT_REJECTION_MS) {
      this.#reportedRejectionMs = clock.nowMs();
      events.event("access_refused", { from, text });
    } else this.#report("peer_not_accepted", { ...(code === undefined ? {} : { code }), text });
  }

  #report(name: EventName, facts: Record<string, unknown>): void {
    const { clock, events } = this.#options.context;
    const nowMs = clock.nowMs();
    if (nowMs - this.#reportedMs < REPORT_MS) return;
    this.#reportedMs = nowMs;
    events.event(name, facts);
  }
}
