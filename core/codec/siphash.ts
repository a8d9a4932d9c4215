/** SipHash-2-4, a keyed pseudorandom function for short inputs (Aumasson and Bernstein, 2012). */

export const SIPHASH_KEY_BYTES = 16;

function wordAt(bytes: Uint8Array, at: number): number {
  return bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24;
}

/** Returns the carry of a 32-bit addition, without a branch. */
function carry(a: number, b: number): number {
  return (a & b | (a | b) & ~(a + b)) >>> 31;
}

/**
 * Hashes the first `length` bytes, and returns the low 53 bits. BigInt arithmetic is slow, so each of the four
 * 64-bit state words is held as a high and a low half.
 */
// deno-fmt-ignore
export function sipHash53(key: Uint8Array, bytes: Uint8Array, length: number): number {
  let h0 = wordAt(key, 4) ^ 0x736f6d65, l0 = wordAt(key, 0) ^ 0x70736575;
  let h1 = wordAt(key, 12) ^ 0x646f7261, l1 = wordAt(key, 8) ^ 0x6e646f6d;
  let h2 = wordAt(key, 4) ^ 0x6c796765, l2 = wordAt(key, 0) ^ 0x6e657261;
  let h3 = wordAt(key, 12) ^ 0x74656462, l3 = wordAt(key, 8) ^ 0x79746573;
  // The whole blocks are followed by a padded block, and then by the finalization.
  for (let at = 0; at <= length + 8; at += 8) {
    let high = 0, low = 0;
    if (at + 8 <= length) {
      high = wordAt(bytes, at + 4); low = wordAt(bytes, at);
    } else if (at <= length) {
      for (let i = length - 1; i >= at; i--) {
        high = high << 8 | low >>> 24; low = low << 8 | bytes[i]!;
      }
      high |= length << 24;
    } else l2 ^= 0xff;
    h3 ^= high; l3 ^= low;
    for (let rounds = at <= length ? 2 : 4, old = 0; rounds > 0; rounds--) {
      h0 = h0 + h1 + carry(l0, l1) | 0; l0 = l0 + l1 | 0;
      old = h1; h1 = (h1 << 13 | l1 >>> 19) ^ h0; l1 = (l1 << 13 | old >>> 19) ^ l0;
      old = h0; h0 = l0; l0 = old;
      h2 = h2 + h3 + carry(l2, l3) | 0; l2 = l2 + l3 | 0;
      old = h3; h3 = (h3 << 16 | l3 >>> 16) ^ h2; l3 = (l3 << 16 | old >>> 16) ^ l2;
      h0 = h0 + h3 + carry(l0, l3) | 0; l0 = l0 + l3 | 0;
      old = h3; h3 = (h3 << 21 | l3 >>> 11) ^ h0; l3 = (l3 << 21 | old >>> 11) ^ l0;
      h2 = h2 + h1 + carry(l2, l1) | 0; l2 = l2 + l1 | 0;
      old = h1; h1 = (h1 << 17 | l1 >>> 15) ^ h2; l1 = (l1 << 17 | old >>> 15) ^ l2;
      old = h2; h2 = l2; l2 = old;
    }
    h0 ^= high; l0 ^= low;
  }
  return ((h0 ^ h1 ^ h2 ^ h3) & 0x1fffff) * 2 ** 32 + ((l0 ^ l1 ^ l2 ^ l3) >>> 0);
}
