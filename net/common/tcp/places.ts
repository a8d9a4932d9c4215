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
  readonly #countMax: number;
  readonly #countOfSourceMax: number;
  /** Maps each connection to its source address, in order of arrival. */
  readonly #taken = new Map<Placed, string>();
  readonly #countBySource = new Map<string, number>();

  constructor(countMax: number) {
    this.#countMax = countMax;
    this.#countOfSourceMax = Math.ceil(countMax * SOURCE_SHARE_MAX);
  }

  get taken(): number {
    return this.#taken.size;
  }

  /** Returns whether a slot is available for this address, evicting another connection if necessary. */
  makeSpaceFor(address: string): boolean {
    const source = sourceOf(address);
    const isShareTaken = (this.#countBySource.get(source) ?? 0) >= this.#countOfSourceMax;
    if (!isShareTaken && this.#taken.size < this.#countMax) return true;
    for (const [connection, other] of this.#taken) {
      if (!connection.isEvictable || isShareTaken && other !== source) continue;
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
