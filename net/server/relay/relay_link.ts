import { fromErrorRecord } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal, Clock } from "../../../core/base/ports.ts";
import { decodeExactly } from "../../../core/node/calls/peer_calls.ts";
import {
  LINK_STATES,
  type LinkState,
  type OwnerMessage,
  type RelayCall,
  type RelayMessage,
  type RelayMethod,
  type RelayMethods,
} from "./relay_protocol.ts";
import { RelaySocket, type RelayStream } from "./relay_socket.ts";

/** A call got no result. The message is the reason. */
export class LinkFailure extends Error {
  /** After `unserved` and `rejected`, the call is known not to have run. Only `rejected` holds for every node. */
  readonly outcome: "unknown" | "unserved" | "rejected";

  constructor(outcome: LinkFailure["outcome"], reason: string) {
    super(reason);
    this.outcome = outcome;
  }
}

interface Waiting extends Omit<PromiseWithResolvers<never>, "promise"> {
  readonly untilMs: Milliseconds;
}

/** A link that is unused for this long has no transaction left. */
const IDLE_MS_MAX = LIMITS.transactionAloneMsMax + LIMITS.requestMsDefault;
/** A node that has missed a heartbeat gets new calls only if no other node is available. */
const SUSPECT_TICKS = 3;
const ID_MAX = 2 ** 32 - 1;

/** The relaying node's end of a link to one node of another cluster. */
export class RelayLink {
  /** Resolves when the other node has reported its state, or the link has closed. */
  readonly opened: Promise<void>;
  readonly #socket: RelaySocket;
  readonly #clock: Clock;
  readonly #waiting = new Map<number, Waiting>();
  #state: LinkState = "unready";
  #lastId = 0;
  #idleSince: { readonly id: number; readonly ms: Milliseconds };

  constructor(stream: RelayStream, clock: Clock) {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.opened = promise;
    this.#clock = clock;
    this.#idleSince = { id: 0, ms: clock.nowMs() };
    this.#socket = new RelaySocket(stream, {
      clock,
      onFrame: (id, body) => {
        this.#receive(id, decodeExactly(body) as OwnerMessage);
        resolve();
      },
      onTick: () => this.#tick(),
      onClose: (reason) => {
        const failure = new LinkFailure(this.#state === "closed" ? "unserved" : "unknown", reason);
        for (const { reject } of this.#waiting.values()) reject(failure);
        this.#waiting.clear();
        resolve();
      },
    });
  }

  get isClosed(): boolean {
    return this.#socket.isClosed;
  }

  /** The link with the lowest rank gets new calls. Infinity means that this one takes none. */
  get rank(): number {
    if (this.isClosed || this.#state === "stopping") return Infinity;
    return this.#socket.silentTicks >= SUSPECT_TICKS ? LINK_STATES.length : LINK_STATES.indexOf(this.#state);
  }

  /** Rejects with a LinkFailure, or with the owner's NodeError. */
  call<M extends RelayMethod>(
    call: RelayCall<M>,
    signal?: CancelSignal,
  ): Promise<RelayMethods[M]["response"]> {
    if (this.isClosed) return Promise.reject(new LinkFailure("unserved", "the connection was closed"));
    const id = this.#lastId = this.#lastId % ID_MAX + 1;
    // The owner enforces the timeout. It may wait for a move, and then start a statement again.
    const untilMs = this.#clock.nowMs() + 2 * (call.timeoutMs + LIMITS.moveHoldMsMax);
    const response = new Promise<never>((resolve, reject) => {
      this.#send(id, call);
      this.#waiting.set(id, { resolve, reject, untilMs });
    });
    if (signal === undefined) return response;
    const abort = (): void => this.#send(id, "abort");
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    return response.finally(() => signal.removeEventListener("abort", abort));
  }

  close(): void {
    this.#socket.close("this node closed the connection");
  }

  #send(id: number, message: RelayMessage): void {
    this.#socket.send(id, message);
  }

  #receive(id: number, message: OwnerMessage): void {
    if (message[0] === "state") {
      this.#state = message[1];
      if (this.#state === "closed") this.#socket.close("it is stopping");
      return;
    }
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (message[0] === "result") waiting?.resolve(message[1] as never);
    else if (message[0] === "error") waiting?.reject(fromErrorRecord(message[1]));
    else if (message[0] === "rejected") waiting?.reject(new LinkFailure("rejected", message[1]));
    else if (message[0] === "unserved") waiting?.reject(new LinkFailure("unserved", "it is stopping"));
    else waiting?.reject(new LinkFailure("unknown", "it sent an unknown kind of response"));
  }

  #tick(): void {
    const nowMs = this.#clock.nowMs();
    if (this.#waiting.size > 0 || this.#idleSince.id !== this.#lastId) {
      this.#idleSince = { id: this.#lastId, ms: nowMs };
    }
    for (const [id, { untilMs, reject }] of this.#waiting) {
      if (nowMs < untilMs) continue;
      this.#waiting.delete(id);
      reject(new LinkFailure("unknown", "it did not respond in time"));
    }
    if (nowMs - this.#idleSince.ms > IDLE_MS_MAX) this.close();
    else this.#send(0, null);
  }
}
