import { assert, assertDefined } from "../assert.ts";

interface Entry<V> {
  value: V;
  isUsed: boolean;
  readonly weight: number;
}

/**
 * A bounded map with second-chance eviction. Entries are evicted from the front of a queue. An entry that was
 * used while in the queue moves to the back instead. Unlike in a strict LRU cache, lookups do not reorder
 * entries.
 */
export class RecentMap<K, V> {
  readonly #capacity: number;
  #weight = 0;
  /** Entries in eviction order. */
  readonly #entries = new Map<K, Entry<V>>();
  /**
   * Points to the oldest entry. A new iterator would have to skip the slots of all recently evicted entries, which in a
   * large map takes far longer than the eviction.
   */
  #front: MapIterator<[K, Entry<V>]> | undefined;

  /** @param capacity the maximum total weight, which by default is the number of entries */
  constructor(capacity: number) {
    assert(capacity >= 1, () => `RecentMap needs a capacity of at least 1, got ${capacity}`);
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: K): V | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    entry.isUsed = true;
    return entry.value;
  }

  /**
   * @param weight at most the capacity; an existing key keeps its weight
   * @returns the value that was replaced or last evicted, if any
   */
  set(key: K, value: V, weight = 1): V | undefined {
    const known = this.#entries.get(key);
    if (known !== undefined) {
      const { value: before } = known;
      known.value = value;
      known.isUsed = true;
      return before;
    }
    let gone: V | undefined;
    this.#weight += weight;
    while (this.#weight > this.#capacity) {
      const evicted = this.#forgetOne();
      this.#weight -= evicted.weight;
      gone = evicted.value;
    }
    this.#entries.set(key, { value, isUsed: false, weight });
    return gone;
  }

  /** @returns whether the key was present */
  delete(key: K): boolean {
    // An iterator that does not advance keeps every hash table that the map has replaced since.
    this.#front = undefined;
    this.#weight -= this.#entries.get(key)?.weight ?? 0;
    return this.#entries.delete(key);
  }

  values(): V[] {
    return Array.from(this.#entries.values(), ({ value }) => value);
  }

  clear(): void {
    this.#front = undefined;
    this.#entries.clear();
    this.#weight = 0;
  }

  #forgetOne(): Entry<V> {
    // The loop terminates because it revisits a requeued entry at most once.
    for (const front = this.#front ??= this.#entries.entries();;) {
      const [key, entry] = assertDefined(front.next().value, "an entry to evict");
      this.#entries.delete(key);
      if (!entry.isUsed) return entry;
      entry.isUsed = false;
      this.#entries.set(key, entry);
    }
  }
}
