import { addressLimitOf, type Placed, Places } from "./places.ts";
import type { ReachedLimit } from "./reached_limit.ts";

export interface SlotLimits {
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

/** Without spare slots, this share of the ordinary ones is kept available. */
const AVAILABLE_SHARE = 1 / 100;

/**
 * Decides which connections of a port have a slot. If connections may wait, they take one only for their first request,
 * so none is evicted before that request has been read.
 */
export class Slots {
  readonly places: Places;
  readonly #limits: SlotLimits;
  readonly #waiting = new Set<Placed>();

  constructor(limits: SlotLimits) {
    this.#limits = limits;
    this.places = new Places(limits.connectionCountMax, this.#waiting);
  }

  get mayWait(): boolean {
    return this.#waiting.size < (this.#limits.waitingCountMax ?? 0);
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
    const waits = this.mayWait;
    if (!waits && !this.#makeSpaceFor(address)) return undefined;
    let isEstablished = false;
    const slot = {
      isHeld: !waits,
      take: (): ReachedLimit | undefined => {
        if (slot.isHeld) return undefined;
        if (!this.#makeSpaceFor(address)) return this.reachedLimit;
        slot.isHeld = this.#waiting.delete(connection);
        if (slot.isHeld) this.places.take(connection, address);
        isEstablished = !this.isCrowded(address);
        return undefined;
      },
      afterResponse: (mayWait: boolean): boolean => {
        if (!slot.isHeld || (isEstablished ||= !this.isCrowded(address))) return true;
        if (!mayWait || !this.mayWait) return false;
        this.places.leave(connection);
        this.#waiting.add(connection);
        slot.isHeld = false;
        return true;
      },
    };
    const connection = open(slot);
    if (waits) this.#waiting.add(connection);
    else this.places.take(connection, address);
    return connection;
  }

  /** Call when a connection has ended. */
  leave(connection: Placed): void {
    this.#waiting.delete(connection);
    this.places.leave(connection);
  }

  #makeSpaceFor(address: string): boolean {
    const { connectionCountMax, spareCount = 0, onFull } = this.#limits;
    if (this.places.isFullAt(connectionCountMax - spareCount, address)) onFull?.();
    return this.places.makeSpaceFor(address);
  }
}
