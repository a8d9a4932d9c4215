import type { Milliseconds } from "../../core/base/ids.ts";
import type { PeerAddress } from "../../core/base/ports.ts";
import { messageOf } from "../../core/base/thrown.ts";
import { ReplacementGrace } from "./replacement_grace.ts";
import type { Frame } from "./wire/frame.ts";
import { HandshakeRejected } from "./wire/handshake.ts";
import type { Channel } from "./wire/hello.ts";
import { type CloseReason, Connection } from "./connection.ts";
import type { TransportContext } from "./context.ts";
import { dialOpened, type Opened } from "./dial.ts";
import { backoffMs } from "./reconnect.ts";
import type { SendQueue } from "./send_queue.ts";
import { closeSocket } from "../common/tcp/byte_stream.ts";

export interface DialledChannelOptions extends Omit<TransportContext, "member" | "serveBefore" | "bounds"> {
  readonly peer: PeerAddress;
  readonly channel: Channel;
  /**
   * The queue outlives individual connections. Frames queued while dialing are sent once the connection is
   * established.
   */
  readonly queue: SendQueue;
  readonly onFrame: (frame: Frame) => void;
  /** Called when a connection is established. */
  readonly onUp: (version: number) => void;
  /**
   * Called when a connection is lost or an attempt to connect fails, after the queued frames have been
   * discarded. `close()` does not trigger this callback.
   */
  readonly onDown: () => void;
}

type State =
  | { readonly kind: "dialling"; readonly abort: AbortController }
  | {
    readonly kind: "open";
    readonly connection: Connection;
    readonly version: number;
    readonly sinceMs: number;
  }
  | { readonly kind: "waiting"; readonly cancel: () => void }
  | { readonly kind: "closed" };

/** Maintains one outgoing connection to a peer, and reconnects when it is lost. */
export class DialledChannel {
  readonly #options: DialledChannelOptions;
  #state: State = { kind: "closed" };
  /** The number of consecutive failed attempts. A short-lived connection counts as a failure. */
  #failures = 0;
  /** The last error that was logged. The same error is not logged again until a connection has succeeded. */
  #reportedTrouble = "";
  #hasOtherSecret = false;
  readonly #grace = new ReplacementGrace();

  /** Starts dialing immediately. */
  constructor(options: DialledChannelOptions) {
    this.#options = options;
    this.#dial();
  }

  /** The negotiated protocol version, or undefined while disconnected. */
  get version(): number | undefined {
    return this.#state.kind === "open" ? this.#state.version : undefined;
  }

  /** See `Transport.roundTripMs`. */
  get roundTripMs(): Milliseconds {
    return this.#state.kind === "open" ? this.#state.connection.roundTripMs : 0;
  }

  /** See `Transport.hasOtherSecret`. */
  get hasOtherSecret(): boolean {
    return this.#hasOtherSecret;
  }

  /** Whether queued frames may be sent soon. This is false during the backoff between attempts. */
  get isDiallingOrOpen(): boolean {
    return this.#state.kind === "dialling" || this.#state.kind === "open";
  }

  /** Schedules a write of the queued frames. */
  flush(): void {
    if (this.#state.kind === "open") this.#state.connection.flush();
  }

  /** See `Connection.doubt`. */
  doubt(): void {
    if (this.#state.kind === "open") this.#state.connection.doubt();
  }

  /** Skips the rest of the backoff delay. Call it when the peer is known to be alive. */
  hurry(): void {
    if (this.#state.kind !== "waiting") return;
    this.#state.cancel();
    this.#dial();
  }

  close(): void {
    const state = this.#state;
    this.#state = { kind: "closed" };
    if (state.kind === "dialling") state.abort.abort();
    else if (state.kind === "open") state.connection.close();
    else if (state.kind === "waiting") state.cancel();
    this.#options.queue.clear();
  }

  #dial(): void {
    const abort = new AbortController();
    this.#state = { kind: "dialling", abort };
    void this.#attempt(abort.signal);
  }

  async #attempt(signal: AbortSignal): Promise<void> {
    const { id: targetId, raftAddress: address } = this.#options.peer;
    let opened: Opened;
    try {
      opened = await dialOpened({ ...this.#options, targetId, address, signal });
    } catch (error) {
      if (!signal.aborted) this.#onFailed(error);
      return;
    }
    if (signal.aborted) closeSocket(opened.socket);
    else this.#onOpen(opened);
  }

  #onOpen({ socket, opening: { version, keys } }: Opened): void {
    const { peer, channel, queue, clock, timing, traffic, events, onFrame, onUp } = this.#options;
    this.#reportedTrouble = "";
    this.#hasOtherSecret = false;
    events.event("peer_connected", { peer: peer.id, channel });
    const onClosed = (reason: CloseReason) => this.#onClosed(reason);
    const common = { socket, keys, queue, clock, timing, traffic };
    const connection = new Connection({ ...common, isDialler: true, onFrame, onClosed });
    this.#state = { kind: "open", connection, version, sinceMs: clock.nowMs() };
    onUp(version);
  }

  #onClosed(reason: CloseReason): void {
    const state = this.#state;
    if (state.kind !== "open") return;
    const { peer, channel, clock, timing, events } = this.#options;
    const text = reason.kind === "closed" ? "" : reason.text;
    events.event("peer_connection_lost", { peer: peer.id, channel, kind: reason.kind, text });
    const lastedMs = clock.nowMs() - state.sinceMs;
    this.#failures = lastedMs >= timing.stableMs ? 1 : this.#failures + 1;
    this.#wait();
  }

  #onFailed(error: unknown): void {
    const { peer, channel, clock, events } = this.#options;
    this.#hasOtherSecret = error instanceof HandshakeRejected && error.code === "secret";
    const text = messageOf(error);
    if (!this.#grace.excuses(error, clock.nowMs()) && text !== this.#reportedTrouble) {
      this.#reportedTrouble = text;
      const facts = { peer: peer.id, channel, address: peer.raftAddress, text };
      if (error instanceof HandshakeRejected) {
        events.event("peer_refused", { ...facts, code: error.code, byPeer: error.byPeer });
      } else events.event("peer_unreachable", facts);
    }
    this.#failures += 1;
    this.#wait();
  }

  #wait(): void {
    const { clock, random, timing, queue, onDown } = this.#options;
    const cancel = clock.after(backoffMs(this.#failures, timing, random), () => this.#dial());
    this.#state = { kind: "waiting", cancel };
    queue.clear();
    onDown();
  }
}
