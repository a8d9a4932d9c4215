import type { PageNumber } from "../base/ids.ts";

/**
 * A direct-mapped cache: each page has one possible slot in one buffer. The kernel keeps the pages that are read
 * often, so this cache needs to hold only the pages that were recently fetched or committed.
 */
export class PageCache {
  readonly #pageSize: number;
  readonly #bytes: Uint8Array;
  /** The page in each slot, or 0. */
  readonly #numbers: Uint32Array;

  constructor(pageSize: number, bytesMax: number) {
    this.#pageSize = pageSize;
    this.#numbers = new Uint32Array(Math.max(1, Math.floor(bytesMax / pageSize)));
    this.#bytes = new Uint8Array(this.capacity * pageSize);
  }

  get capacity(): number {
    return this.#numbers.length;
  }

  has(page: PageNumber): boolean {
    return page > 0 && this.#numbers[page % this.capacity] === page;
  }

  /** The result is valid only until the cache changes. */
  get(page: PageNumber): Uint8Array | undefined {
    if (!this.has(page)) return undefined;
    const start = page % this.capacity * this.#pageSize;
    return this.#bytes.subarray(start, start + this.#pageSize);
  }

  /** Stores the page at position `index` of `pages`. */
  set(page: PageNumber, pages: Uint8Array, index: number): void {
    const slot = page % this.capacity;
    const start = index * this.#pageSize;
    this.#numbers[slot] = page;
    this.#bytes.set(pages.subarray(start, start + this.#pageSize), slot * this.#pageSize);
  }

  delete(page: PageNumber): void {
    if (this.has(page)) this.#numbers[page % this.capacity] = 0;
  }
}
