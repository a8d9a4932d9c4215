/** A map whose keys can also be gone through in their order. They are sorted when that is first asked for, and kept so from then on. */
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

  /** Ascending, from the first key that is not before `first`. The map must not change meanwhile. */
  *keysFrom(first: string): IterableIterator<string> {
    const sorted = this.#sorted ??= [...this.keys()].sort();
    for (let at = positionOf(sorted, first); at < sorted.length; at++) yield sorted[at] as string;
  }
}

/** How many keys are before this one. */
function positionOf(sorted: readonly string[], key: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
