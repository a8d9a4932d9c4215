export interface HeapUsage {
  /** Array buffers and long strings. */
  readonly largeBytes: number;
  readonly smallBytes: number;
}

/** A larger heap of small objects takes too long to collect in one pause on the thread that sends heartbeats. */
const HEAP_BYTES_MAX = 96 * 1024 * 1024;

/** Decides when buffers have piled up that V8 will not free soon. A forced collection stalls a busy process. */
export class GarbageGauge {
  readonly #garbageBytes: number;
  /** The lowest usage since the last collection. */
  #live = { largeBytes: 0, smallBytes: Infinity };
  #lastSmallBytes = 0;

  /** @param garbageBytes the growth in large objects that starts a collection */
  constructor(garbageBytes: number) {
    this.#garbageBytes = garbageBytes;
  }

  isDue(usage: HeapUsage): boolean {
    const { largeBytes, smallBytes } = usage;
    // V8 has just collected the heap, and is still freeing its buffers in the background.
    if (smallBytes < this.#lastSmallBytes - this.#garbageBytes) this.collected(usage);
    this.#lastSmallBytes = smallBytes;
    const live = this.#live;
    live.largeBytes = Math.min(live.largeBytes, largeBytes);
    live.smallBytes = Math.min(live.smallBytes, smallBytes);
    // If small objects pile up faster, V8 soon collects everything in small steps.
    const thresholdBytes = Math.max(this.#garbageBytes, smallBytes - live.smallBytes);
    return largeBytes - live.largeBytes > thresholdBytes && smallBytes < HEAP_BYTES_MAX;
  }

  collected(usage: HeapUsage): void {
    this.#live = { ...usage };
  }
}
