import { RENAMINGS } from "./canonical_text.ts";

/** Each part has one 64-bit hash for each permutation of node IDs. A hash is stored as two 32-bit halves. */
const WIDTH = 2 * RENAMINGS.length;

/**
 * The hashes of the interned parts of cluster states. A state's hash is the sum of its parts' hashes. The sum
 * ignores the order of the parts, but nodes stay distinguishable because each node's serialization includes
 * its ID.
 */
export class PartHashes {
  #values = new Int32Array(WIDTH * 64);
  #count = 0;

  /** @param textOf returns the part's serialization under a given permutation of node IDs */
  push(textOf: (renaming: readonly number[]) => string): void {
    const start = this.#count++ * WIDTH;
    if (start === this.#values.length) {
      const values = new Int32Array(this.#values.length * 2);
      values.set(this.#values);
      this.#values = values;
    }
    for (const [at, renaming] of RENAMINGS.entries()) {
      const text = textOf(renaming);
      this.#values[start + 2 * at] = hashOf(text, 0x9747_b28c);
      this.#values[start + 2 * at + 1] = hashOf(text, 0x3c6e_f372);
    }
  }

  addTo(sums: Int32Array, id: number): void {
    const values = this.#values;
    const start = id * WIDTH;
    for (let at = 0; at < WIDTH; at++) sums[at]! += values[start + at]!;
  }
}

export function newSums(): Int32Array {
  return new Int32Array(WIDTH);
}

/** Hashes the text's UTF-16 code units with Murmur3's mixing function. */
function hashOf(text: string, seed: number): number {
  let hash = seed;
  for (let at = 0; at < text.length; at++) {
    let unit = Math.imul(text.charCodeAt(at), 0xcc9e_2d51);
    unit = (unit << 15) | (unit >>> 17);
    hash ^= Math.imul(unit, 0x1b87_3593);
    hash = (hash << 13) | (hash >>> 19);
    hash = Math.imul(hash, 5) + 0xe654_6b64 | 0;
  }
  hash ^= text.length;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return hash ^ (hash >>> 16);
}
