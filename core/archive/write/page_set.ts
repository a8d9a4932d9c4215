import type { PageNumber } from "../../base/ids.ts";

const BYTES_MIN = 16;

/** A bitmap of page numbers. It takes 32 KiB for a 1 GiB database. */
export class PageSet {
  #bits = new Uint8Array(0);

  get isEmpty(): boolean {
    return this.#bits.length === 0;
  }

  add(pageNumber: PageNumber): void {
    const at = pageNumber >>> 3;
    if (at >= this.#bits.length) this.#grow(at + 1);
    this.#bits[at] = (this.#bits[at] as number) | (1 << (pageNumber & 7));
  }

  /** Adds an inclusive range of pages. */
  addRange(from: PageNumber, to: PageNumber): void {
    let pageNumber = from;
    for (; pageNumber <= to && (pageNumber & 7) !== 0; pageNumber++) this.add(pageNumber);
    const bytes = (to + 1 >>> 3) - (pageNumber >>> 3);
    if (bytes > 0) {
      this.#grow((pageNumber >>> 3) + bytes);
      this.#bits.fill(0xff, pageNumber >>> 3, (pageNumber >>> 3) + bytes);
      pageNumber += 8 * bytes;
    }
    for (; pageNumber <= to; pageNumber++) this.add(pageNumber);
  }

  addAll({ bits }: { readonly bits: Uint8Array }): void {
    this.#grow(bits.length);
    for (let at = 0; at < bits.length; at++) {
      if (bits[at] !== 0) this.#bits[at] = (this.#bits[at] as number) | (bits[at] as number);
    }
  }

  get bits(): Uint8Array {
    return this.#bits;
  }

  #grow(length: number): void {
    if (length <= this.#bits.length) return;
    const grown = new Uint8Array(Math.max(BYTES_MIN, 2 * this.#bits.length, length));
    grown.set(this.#bits);
    this.#bits = grown;
  }

  /** Yields the page numbers up to and including `last`, ascending, in chunks of at most `countMax`. */
  *chunks(last: PageNumber, countMax: number): Generator<Uint32Array> {
    let chunk = new Uint32Array(countMax);
    let count = 0;
    for (let at = 0; at < this.#bits.length && 8 * at <= last; at++) {
      for (let byte = this.#bits[at] as number; byte !== 0; byte &= byte - 1) {
        const pageNumber = 8 * at + 31 - Math.clz32(byte & -byte);
        if (pageNumber > last) break;
        chunk[count++] = pageNumber;
        if (count < countMax) continue;
        yield chunk;
        chunk = new Uint32Array(countMax);
        count = 0;
      }
    }
    if (count > 0) yield chunk.subarray(0, count);
  }
}
