import { PLACES_BLOCK } from "../../common/tcp/places.ts";

/** Divides the HTTP port's connection limit among the processes that share the port. */
export class PlacePool {
  readonly #countMax: number;
  readonly #granted = new Map<object, number>();
  /** Called when a process gets fewer slots than its connections need. */
  onFull: (() => void) | undefined;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /**
   * Replaces a process's share and returns it. A process always gets one block, even beyond the limit, because
   * it can evict only its own connections. With no slots, it would reject every client that reaches it.
   */
  borrow(process: object, wanted: number): number {
    this.release(process);
    const free = this.#granted.values().reduce((left, count) => left - count, this.#countMax);
    const granted = Math.min(wanted, Math.max(free, Math.min(PLACES_BLOCK, this.#countMax)));
    this.#granted.set(process, granted);
    if (granted < wanted - PLACES_BLOCK) this.onFull?.();
    return granted;
  }

  release(process: object): void {
    this.#granted.delete(process);
  }
}
