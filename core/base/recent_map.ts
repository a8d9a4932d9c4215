import { assert } from "./assert.ts";

interface Entry<V> {
  value: V;
  isUsed: boolean;
}

/**
 * A bounded map with second-chance eviction. Entries are evicted from the front of a queue. An entry that was
 * used while in the queue moves to the back instead. Unlike in a strict LRU cache, lookups do not reorder
 * entries.
 */
export class RecentMap<K, V> {
  readonly #countMax: number;
  /** Entries in eviction order. */
  readonly #entries = new Map<K, Entry<V>>();

  constructor(countMax: number) {
    assert(countMax >= 1, () => `RecentMap needs a capacity of at least 1, got ${countMax}`);
    this.#countMax = countMax;
  }

  get(key: K): V | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    entry.isUsed = true;
    return entry.value;
  }

  /** @returns the value that was replaced or evicted, if any */
  set(key: K, value: V): V | undefined {
    const known = this.#entries.get(key);
    if (known !== undefined) {
      const { value: before } = known;
      known.value = value;
      known.isUsed = true;
      return before;
    }
    const gone = this.#entries.size === this.#countMax ? this.#forgetOne() : undefined;
    this.#entries.set(key, { value, isUsed: false });
    return gone;
  }

  /** @returns whether the key was present */
  delete(key: K): boolean {
    return this.#entries.delete(key);
  }

  values(): V[] {
    return Array.from(this.#entries.values(), ({ value }) => value);
  }

  clear(): void {
    this.#entries.clear();
  }

  #forgetOne(): V {
    // The loop terminates because it revisits a requeued entry at most once.
    for (const [key, entry] of this.#entries) {
      this.#entries.delete(key);
      if (!entry.isUsed) return entry.value;
      entry.isUsed = false;
      this.#entries.set(key, entry);
    }
    throw new Error("RecentMap found no entry to evict");
  }
}
