/**
 * A map that can also iterate over its keys in sorted order. The keys are sorted on first use and kept sorted
 * afterward.
 */
export class SortedMap<V> extends Map<string, V> {
  #sorted: string[] | undefined;

  override set(key: string, value: V): this {
    if (!this.has(key)) this.#sorted?.splice(positionOf(this.#sorted, key), 0, key);
    return super.set(key, value);
  }

  override delete(key: string): boolean {
    if (this.has(key)) this.#sorted?.splice(positionOf(this.#sorted, key), 1);
    return super.delete(key);
  }

  override clear(): void {
    this.#sorted = undefined;
    super.clear();
  }

  /**
   * Yields the keys that are greater than or equal to `first`, in ascending order. The map must not change
   * during iteration.
   */
  *keysFrom(first: string): IterableIterator<string> {
    const sorted = this.#sorted ??= [...this.keys()].sort();
    for (let at = positionOf(sorted, first); at < sorted.length; at++) yield sorted[at] as string;
  }
}

/** Returns the number of keys less than `key`. */
function positionOf(sorted: readonly string[], key: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
