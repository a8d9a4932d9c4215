/** Decides when to open the socket to one node. A call never waits for it, and uses HTTP until it is open. */
import type { HttpReason } from "../call_trace.ts";
import { type CallSocket, IDLE_MS } from "./call_socket.ts";

export interface Opened {
  readonly socket: CallSocket;
  /** Whether the handshake passed through an HTTP proxy. */
  readonly isProxied: boolean;
}

/** A short script, or an application with a call every few seconds, gains nothing from a socket. */
const CALLS_BEFORE_OPENING = 4;
/** The minimum interval between handshakes. A node that is moving its clients closes each new socket again. */
const REOPEN_MS = 100;
/** The pause after a failed handshake doubles, because a proxy may reject every one. */
const PAUSE_MS = { min: 1_000, max: 60_000 } as const;
/**
 * A proxy that reloads cuts its old connections after a grace period, so the first call after this age opens a
 * successor. The old socket takes calls until then, and closes when they have ended.
 */
export const AGE_MS_MAX = 4_000;

/** @template Route how connections are made. A socket serves only the calls that have its route. */
export class SocketOpener<Route> {
  /** The number of clients that have used this opener, and have not been closed. */
  userCount = 0;
  #socket: CallSocket | undefined;
  /** When the socket's handshake began. */
  #socketMs = -Infinity;
  #route: Route | undefined;
  #isProxied = false;
  #isOpening = false;
  #failureCount = 0;
  #openedMs = -Infinity;
  #missedCount = 0;
  #missedMs = -Infinity;

  /** Returns the open socket, or why there is none. */
  current(route: Route, isForced: boolean): CallSocket | HttpReason {
    if (route !== this.#route) {
      this.close();
      [this.#route, this.#isProxied, this.#failureCount] = [route, false, 0];
    }
    if (this.#isProxied && !isForced) return "proxy";
    if (this.#socket?.isUsable()) return this.#socket;
    return this.#failureCount > 0 ? "rejected" : "connecting";
  }

  /** Whether the socket needs a successor. */
  isAging(nowMs: number): boolean {
    return nowMs - this.#socketMs >= AGE_MS_MAX;
  }

  /** Records a call for which `current` had no socket or an aging one, and opens a socket if that is due. */
  onMissed(nowMs: number, isForced: boolean, open: () => Promise<Opened>): void {
    this.#missedCount = nowMs - this.#missedMs < IDLE_MS ? this.#missedCount + 1 : 1;
    this.#missedMs = nowMs;
    const isOpen = this.#socket?.isUsable();
    if (this.#isOpening || (isOpen && !this.isAging(nowMs))) return;
    if (!isForced && !isOpen && this.#missedCount < CALLS_BEFORE_OPENING) return;
    if (nowMs - this.#openedMs < this.#pauseMs(isForced)) return;
    this.#openedMs = nowMs;
    void this.#open(open, isForced);
  }

  close(): void {
    this.#socket?.retire();
    this.#socket = undefined;
  }

  #pauseMs(isForced: boolean): number {
    if (this.#isProxied && !isForced) return PAUSE_MS.max;
    if (this.#failureCount === 0) return REOPEN_MS;
    return Math.min(PAUSE_MS.max, PAUSE_MS.min * 2 ** (this.#failureCount - 1));
  }

  async #open(open: () => Promise<Opened>, isForced: boolean): Promise<void> {
    const route = this.#route;
    this.#isOpening = true;
    const opened = await open().catch(() => undefined);
    this.#isOpening = false;
    if (route !== this.#route || this.userCount === 0) return opened?.socket.retire();
    this.#failureCount = opened === undefined ? this.#failureCount + 1 : 0;
    // A reloaded proxy may reject sockets, and will still cut the old one.
    if (opened !== undefined || this.#isProxied) this.close();
    if (opened === undefined) return;
    this.#missedCount = 0;
    this.#socket = opened.socket;
    this.#socketMs = this.#openedMs;
    this.#isProxied = opened.isProxied;
    if (opened.isProxied && !isForced) this.close();
  }
}
