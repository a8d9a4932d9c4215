import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { addressLimitOf, type Placed, Places } from "./places.ts";
import type { ReachedLimit } from "./reached_limit.ts";

export interface SlotLimits {
  readonly clock: Clock;
  readonly connectionCountMax: number;
  /** The part of `connectionCountMax` that keeps the port open while `onFull` takes effect. */
  readonly spareCount?: number | undefined;
  /** How many connections may wait without a slot. If this is set, the protocol must use its `Slot`. */
  readonly waitingCountMax?: number | undefined;
  /** Called when a connection finds only spare slots, or none. */
  readonly onFull?: () => void;
}

/** A connection's claim to one of the port's slots. Without a slot, the connection must use little memory. */
export interface Slot {
  readonly isHeld: boolean;
  /** Call before serving a request. Returns the limit that was reached if there is no slot for it. */
  take(): ReachedLimit | undefined;
  /**
   * Call after a response. On a crowded port, a newcomer gives its slot back, so that idle connections cannot lock out
   * other clients. Established connections keep theirs, or every request would pay for a new connection.
   * @param mayWait whether the connection is small enough to wait without a slot
   * @returns false if the connection must close
   */
  afterResponse(mayWait: boolean): boolean;
}

/** A client sends its first request within this time, unless it is stalled or means to occupy the slot. */
const UNREAD_MS = 1_000;
/** Without spare slots, this share of the ordinary ones is kept available. */
const AVAILABLE_SHARE = 1 / 100;

/**
 * Decides which connections of a port have a slot. If connections may wait, they take one only for their first request,
 * so none is evicted before that request has been read.
 */
export class Slots {
  readonly places: Places;
  readonly #limits: SlotLimits;
  readonly #waiting: Places;
  /** The times at which connections got a slot without a request, because they could not wait. */
  readonly #unreadSinceMs = new WeakMap<Placed, Milliseconds>();

  constructor(limits: SlotLimits) {
    this.#limits = limits;
    this.#waiting = new Places(limits.waitingCountMax ?? 0);
    this.places = new Places(limits.connectionCountMax, this.#waiting);
  }

  mayWait(address: string): boolean {
    return !this.#waiting.isFullAt(this.#waiting.countMax, address);
  }

  /** The limit that a connection has reached if it found no slot. */
  get reachedLimit(): ReachedLimit {
    const { connectionCountMax } = this.#limits;
    return this.places.taken < this.places.countMax
      ? { name: "connections_per_address", value: addressLimitOf(connectionCountMax) }
      : { name: "connections", value: connectionCountMax };
  }

  /** Whether so few slots are left for this address that new connections should not keep theirs while idle. */
  isCrowded(address: string): boolean {
    const { connectionCountMax, spareCount = 0 } = this.#limits;
    const available = Math.floor(Math.max(spareCount / 2, connectionCountMax * AVAILABLE_SHARE));
    const countMax = connectionCountMax - available;
    // The second test avoids parsing the address for every response.
    return available > 0 && this.places.taken >= addressLimitOf(countMax) &&
      this.places.isFullAt(countMax, address);
  }

  /** Opens a connection, unless it can neither wait nor get a slot. */
  admit<Connection extends Placed>(
    address: string,
    open: (slot: Slot) => Connection,
  ): Connection | undefined {
    const waits = this.mayWait(address);
    if (!waits && !this.#makeSpaceFor(address)) return undefined;
    let isEstablished = false;
    const slot = {
      isHeld: !waits,
      take: (): ReachedLimit | undefined => {
        if (slot.isHeld) return undefined;
        if (!this.#makeSpaceFor(address, (other) => this.#isUnread(other))) return this.reachedLimit;
        this.#waiting.leave(connection);
        this.places.take(connection, address);
        slot.isHeld = true;
        isEstablished = !this.isCrowded(address);
        return undefined;
      },
      afterResponse: (mayWait: boolean): boolean => {
        if (!slot.isHeld || (isEstablished ||= !this.isCrowded(address))) return true;
        if (!mayWait || !this.mayWait(address)) return false;
        this.places.leave(connection);
        this.#waiting.take(connection, address);
        slot.isHeld = false;
        return true;
      },
    };
    const connection = open(slot);
    if (waits) this.#waiting.take(connection, address);
    else {
      this.places.take(connection, address);
      this.#unreadSinceMs.set(connection, this.#limits.clock.nowMs());
    }
    return connection;
  }

  /** Call when a connection has ended. */
  leave(connection: Placed): void {
    this.#waiting.leave(connection);
    this.places.leave(connection);
  }

  #isUnread(connection: Placed): boolean {
    return this.#limits.clock.nowMs() - (this.#unreadSinceMs.get(connection) ?? -Infinity) < UNREAD_MS;
  }

  #makeSpaceFor(address: string, isSpared?: (connection: Placed) => boolean): boolean {
    const { connectionCountMax, spareCount = 0, onFull } = this.#limits;
    if (this.places.isFullAt(connectionCountMax - spareCount, address)) onFull?.();
    return this.places.makeSpaceFor(address, isSpared);
  }
}
