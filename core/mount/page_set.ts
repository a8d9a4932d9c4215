import type { PageNumber } from "../base/ids.ts";

const WORD_BITS = 32;

/** A set of pages as a sparse bitmap. A `Set` would need tens of megabytes for each gigabyte of pages. */
export class PageSet {
  readonly #words = new Map<number, number>();

  get isEmpty(): boolean {
    return this.#words.size === 0;
  }

  has(page: PageNumber): boolean {
    return (this.#wordOf(page) & bitOf(page)) !== 0;
  }

  add(page: PageNumber): void {
    this.#words.set(keyOf(page), this.#wordOf(page) | bitOf(page));
  }

  delete(page: PageNumber): void {
    const word = this.#wordOf(page) & ~bitOf(page);
    if (word === 0) this.#words.delete(keyOf(page));
    else this.#words.set(keyOf(page), word);
  }

  clear(): void {
    this.#words.clear();
  }

  *ascending(): Generator<PageNumber> {
    for (const key of Uint32Array.from(this.#words.keys()).sort()) {
      for (let page = key * WORD_BITS; page < (key + 1) * WORD_BITS; page++) {
        if (this.has(page)) yield page;
      }
    }
  }

  #wordOf(page: PageNumber): number {
    return this.#words.get(keyOf(page)) ?? 0;
  }
}

function keyOf(page: PageNumber): number {
  return Math.floor(page / WORD_BITS);
}

function bitOf(page: PageNumber): number {
  return 1 << page % WORD_BITS;
}
