/** A connection that occupies one of a listener's slots. */
export interface Placed {
  /**
   * Whether the connection may be evicted. This is true only if it is unauthenticated and has no request in
   * flight.
   */
  readonly isEvictable: boolean;
  close(): void;
}

/** The fraction of slots that one address may occupy. The rest is reserved for other clients. */
const SOURCE_SHARE_MAX = 3 / 4;

/** Limits a listener's connections. At the limit, the oldest evictable connection is closed to admit a new one. */
export class Places {
  /** The limit. It changes if the listener borrows its slots. */
  countMax: number;
  /** Maps each connection to its source address, in order of arrival. */
  readonly #taken = new Map<Placed, string>();
  readonly #countBySource = new Map<string, number>();
  readonly #waiting: Places | undefined;

  /** @param waiting the connections that may ask for a slot later */
  constructor(countMax: number, waiting?: Places) {
    this.#waiting = waiting;
    this.countMax = countMax;
  }

  get taken(): number {
    return this.#taken.size;
  }

  get hasWaiting(): boolean {
    return (this.#waiting?.taken ?? 0) > 0;
  }

  /** The smallest limit at which one more connection from any address needs no eviction. */
  get needed(): number {
    return Math.ceil((this.#taken.size + (this.#waiting?.taken ?? 0) + 1) / SOURCE_SHARE_MAX);
  }

  /** Whether a limit of `countMax` would leave no free slot for this address. */
  isFullAt(countMax: number, address: string): boolean {
    return this.taken >= countMax ||
      (this.#countBySource.get(sourceOf(address)) ?? 0) >= addressLimitOf(countMax);
  }

  /**
   * Returns whether a slot is available for this address, evicting another connection if necessary.
   * @param isSpared whether a connection must stay, although it is evictable
   */
  makeSpaceFor(address: string, isSpared?: (connection: Placed) => boolean): boolean {
    const source = sourceOf(address);
    const isShareTaken = (this.#countBySource.get(source) ?? 0) >= addressLimitOf(this.countMax);
    if (!isShareTaken && this.#taken.size < this.countMax) return true;
    for (const [connection, other] of this.#taken) {
      if (!connection.isEvictable || isSpared?.(connection) || isShareTaken && other !== source) continue;
      this.leave(connection);
      connection.close();
      return true;
    }
    return false;
  }

  /** Closes all connections. Each one frees its slot when it ends. */
  close(): void {
    for (const connection of this.#taken.keys()) connection.close();
  }

  take(connection: Placed, address: string): void {
    const source = sourceOf(address);
    this.#taken.set(connection, source);
    this.#countBySource.set(source, (this.#countBySource.get(source) ?? 0) + 1);
  }

  /**
   * Frees a connection's slot. This method must be idempotent, because it is called twice for an evicted
   * connection: on eviction and when the connection ends.
   */
  leave(connection: Placed): void {
    const source = this.#taken.get(connection);
    if (source === undefined) return;
    this.#taken.delete(connection);
    const count = (this.#countBySource.get(source) ?? 0) - 1;
    if (count > 0) this.#countBySource.set(source, count);
    else this.#countBySource.delete(source);
  }
}

/**
 * Returns the key for per-address limits. For IPv6, the key is the /64 network, since a single client usually
 * controls a whole /64.
 */
function sourceOf(address: string): string {
  if (address.includes(".")) return address;
  return address.replace(/::.*/, "").split(":", 4).join(":");
}

/** The number of slots that a listener borrows beyond its needs, so that most connections need no request. */
export const PLACES_BLOCK = 64;

/** Asks for a new limit, which replaces the previous one. Returns the limit granted. */
export type BorrowPlaces = (wanted: number) => number | Promise<number>;

/** Keeps the limit of a listener just above its needs, because it shares the node's limit with other processes. */
export class BorrowedPlaces {
  readonly #places: Places;
  readonly #borrow: BorrowPlaces;
  #borrowing: Promise<void> | undefined;

  constructor(places: Places, borrow: BorrowPlaces) {
    this.#places = places;
    this.#borrow = borrow;
    places.countMax = 0;
  }

  /** Borrows more slots if the next connection may need them. */
  async reserve(): Promise<void> {
    await this.#borrowing;
    if (this.#places.needed > this.#places.countMax) await this.#resize();
  }

  /** Returns slots if more than two blocks are unused, and borrows those that waiting connections lack. */
  trim(): void {
    const { needed, countMax } = this.#places;
    const isShort = this.#places.hasWaiting && needed > countMax;
    if (this.#borrowing === undefined && (isShort || countMax > needed + 2 * PLACES_BLOCK)) {
      void this.#resize();
    }
  }

  #resize(): Promise<void> {
    const wanted = this.#places.needed + PLACES_BLOCK;
    return this.#borrowing = Promise.try(this.#borrow, wanted)
      // If the lender has exited, this process is about to exit too.
      .then((granted) => void (this.#places.countMax = granted), () => {})
      .finally(() => this.#borrowing = undefined);
  }
}

/** Returns how many of `countMax` connections one address may have. */
export function addressLimitOf(countMax: number): number {
  return Math.ceil(countMax * SOURCE_SHARE_MAX);
}
