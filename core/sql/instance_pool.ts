/** Lets many small sessions take turns in a few WebAssembly instances. See "Shared instances" in README.md. */

/** The resident memory of a SQLite instance, apart from its heap. */
export const INSTANCE_BYTES = 512 * 1024;
/**
 * A session whose heap has outgrown this keeps its instance, which then leaves the pool. Swapping such a heap
 * takes about 0.3 ms, and a new instance 3 ms. One merge of a full-text index can use half of this heap.
 */
export const SWAPPED_HEAP_BYTES_MAX = 1024 * 1024;
/**
 * Swaps reuse one instance, whose memory is therefore in the CPU cache, and leave the sessions in the others
 * alone. After this many swaps, the next instance takes that role, so that busy sessions displace idle ones.
 */
const SWAPS_PER_TURN = 64;

export interface PooledInstance {
  /** Whether no session occupies the instance. */
  readonly isVacant: boolean;
  /** Whether the occupant would need the instance back in a moment. */
  readonly isBusy: boolean;
  /** Saves and removes the occupant's state. Returns false if the instance cannot be reused. */
  vacate(): boolean;
}

/**
 * The instances that the sessions of one thread share. Up to `instanceCountMax` sessions each have an instance
 * to themselves, and pay nothing for sharing.
 */
export class InstancePool {
  #instanceCountMax: number;
  readonly #instances: { readonly instance: PooledInstance; readonly heapBytesMax: number }[] = [];
  #turn = 0;
  /** The number of times that a session had to leave its instance. */
  swapCount = 0;

  /** @param instanceCountMax each instance takes `INSTANCE_BYTES`, which no session reports as its own */
  constructor(instanceCountMax: number) {
    this.#instanceCountMax = Math.max(1, instanceCountMax);
  }

  get instanceCount(): number {
    return this.#instances.length;
  }

  /** Changes the limit, which may swap sessions out. No statement may be running. */
  limit(instanceCountMax: number): void {
    this.#instanceCountMax = instanceCountMax;
    for (const { instance } of this.#instances.splice(instanceCountMax)) instance.vacate();
  }

  /** Returns a vacant instance with this heap limit. Only one SQLite build may call this method. */
  acquire<T extends PooledInstance>(heapBytesMax: number, create: () => T): T {
    const instances = this.#instances;
    let at = instances.findIndex((each) => each.instance.isVacant && each.heapBytesMax === heapBytesMax);
    if (at >= 0) return instances[at]!.instance as T;
    at = instances.length;
    if (at === this.#instanceCountMax) {
      if (++this.swapCount % SWAPS_PER_TURN === 0) this.#turn++;
      const inTurn = (): number => this.#turn % instances.length;
      for (let left = instances.length; left > 1 && instances[inTurn()]!.instance.isBusy; left--) {
        this.#turn++;
      }
      at = inTurn();
      const taken = instances[at]!;
      if (taken.instance.vacate() && taken.heapBytesMax === heapBytesMax) return taken.instance as T;
    }
    const instance = create();
    instances[at] = { instance, heapBytesMax };
    return instance;
  }

  /** Forgets an instance, so that it is never reused and its memory can be collected. */
  remove(instance: PooledInstance): void {
    const at = this.#instances.findIndex((each) => each.instance === instance);
    if (at >= 0) this.#instances.splice(at, 1);
  }
}
