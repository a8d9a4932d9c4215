import type { LogIndex } from "../base/ids.ts";

/**
 * Tracks the size of this term's uncommitted proposals, so that the log cannot grow without limit while the
 * leader lacks a quorum.
 */
export class Uncommitted {
  readonly #bytesMax: number;
  #indexes: number[] = [];
  #sizes: number[] = [];
  /**
   * The position of the first unreleased item. When half of the items have been released, the arrays are
   * compacted.
   */
  #head = 0;
  bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * If nothing is pending, a proposal of any size is accepted. Without this exception, a proposal larger than
   * the limit could never succeed.
   */
  accepts(size: number): boolean {
    return this.bytes === 0 || this.bytes + size <= this.#bytesMax;
  }

  add(index: LogIndex, size: number): void {
    if (size === 0) return;
    this.#indexes.push(index);
    this.#sizes.push(size);
    this.bytes += size;
  }

  committed(index: LogIndex): void {
    while (this.#head < this.#indexes.length && this.#indexes[this.#head]! <= index) {
      this.bytes -= this.#sizes[this.#head]!;
      this.#head++;
    }
    if (this.#head > 0 && this.#head * 2 >= this.#indexes.length) {
      this.#indexes.splice(0, this.#head);
      this.#sizes.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
