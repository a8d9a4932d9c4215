/** A connection that takes up one of the places of a listener. */
export interface Placed {
  /** Nobody would miss it: who opened it has not shown that he may be served, and no request is under way. */
  readonly givesWay: boolean;
  close(): void;
}

/** Part of all places that one address may take: the rest is for others, however many connections it opens. */
const SHARE_OF_ONE_SOURCE = 3 / 4;

/** The connections of one listener up to a limit, where the oldest that gives way makes room for a new one. */
export class Places {
  readonly #countMax: number;
  readonly #countOfSourceMax: number;
  /** In the order of their arrival, each with its source. */
  readonly #taken = new Map<Placed, string>();
  readonly #countBySource = new Map<string, number>();

  constructor(countMax: number) {
    this.#countMax = countMax;
    this.#countOfSourceMax = Math.ceil(countMax * SHARE_OF_ONE_SOURCE);
  }

  get taken(): number {
    return this.#taken.size;
  }

  /** Whether a connection from this address has a place now; another one may have been closed for it. */
  makeSpaceFor(address: string): boolean {
    const source = sourceOf(address);
    const isShareTaken = (this.#countBySource.get(source) ?? 0) >= this.#countOfSourceMax;
    if (!isShareTaken && this.#taken.size < this.#countMax) return true;
    for (const [connection, other] of this.#taken) {
      if (!connection.givesWay || isShareTaken && other !== source) continue;
      this.leave(connection);
      connection.close();
      return true;
    }
    return false;
  }

  /** Closes all; each leaves when it has ended. */
  close(): void {
    for (const connection of this.#taken.keys()) connection.close();
  }

  take(connection: Placed, address: string): void {
    const source = sourceOf(address);
    this.#taken.set(connection, source);
    this.#countBySource.set(source, (this.#countBySource.get(source) ?? 0) + 1);
  }

  /** Again is no error: a connection that was closed to make room ends a moment later. */
  leave(connection: Placed): void {
    const source = this.#taken.get(connection);
    if (source === undefined) return;
    this.#taken.delete(connection);
    const count = (this.#countBySource.get(source) ?? 0) - 1;
    if (count > 0) this.#countBySource.set(source, count);
    else this.#countBySource.delete(source);
  }
}

/** The address, of IPv6 the network: whoever has one address there has 2^64. */
function sourceOf(address: string): string {
  if (address.includes(".")) return address;
  return address.replace(/::.*/, "").split(":", 4).join(":");
}
