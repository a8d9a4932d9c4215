/**
 * The LZ4 block format (https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md). A block is a series of
 * sequences. Each sequence has literal bytes, followed by a match that repeats earlier output. A sequence
 * starts with a token byte, which stores the literal length and the match length in four bits each. A length
 * of 15 means that more length bytes follow.
 */

const MATCH_LENGTH_MIN = 4;
/** The format requires a block to end with at least 5 literal bytes. No match may start in the last 12 bytes. */
const LAST_LITERALS = 5;
const MATCH_BEGIN_END = 12;
const LENGTH_IN_TOKEN_MAX = 15;
const HASH_BITS = 12;
/** Up to this length, a byte loop is faster than a bulk copy call. */
const SHORT_COPY = 32;

/** Returns the worst-case compressed size, which occurs when the input is all literals. */
export function blockBytesMax(length: number): number {
  return length + Math.ceil(length / 255) + 16;
}

/** The last position of each four-byte sequence, indexed by its hash. The table is reused across calls. */
const seenAt = new Uint16Array(1 << HASH_BITS);

/**
 * Compresses at most 64 KiB into one block.
 * @param out must have `blockBytesMax` bytes of space from `start`
 * @returns the offset in `out` at which the block ends
 */
export function packBlock(input: Uint8Array, out: Uint8Array, start: number): number {
  const { length } = input;
  const view = new DataView(input.buffer, input.byteOffset, length);
  const matchEnd = length - LAST_LITERALS;
  const beginEnd = length - MATCH_BEGIN_END;
  let end = start;
  let literalsFrom = 0;
  seenAt.fill(0);
  // Position 0 means "not seen", so a match never points there.
  for (let at = 1; at < beginEnd;) {
    const four = view.getInt32(at, true);
    const slot = Math.imul(four, 0x9e37_79b1) >>> (32 - HASH_BITS);
    const from = seenAt[slot] as number;
    seenAt[slot] = at;
    if (from === 0 || view.getInt32(from, true) !== four) {
      // Take increasingly large steps through incompressible data.
      at += 1 + ((at - literalsFrom) >> 6);
      continue;
    }
    const distance = at - from;
    const to = matchedTo(view, at, distance, matchEnd);
    const matchLength = to - at - MATCH_LENGTH_MIN;
    end = putLiterals(input, literalsFrom, at, Math.min(matchLength, LENGTH_IN_TOKEN_MAX), out, end);
    out[end++] = distance;
    out[end++] = distance >> 8;
    if (matchLength >= LENGTH_IN_TOKEN_MAX) end = putLength(matchLength, out, end);
    at = literalsFrom = to;
  }
  return putLiterals(input, literalsFrom, length, 0, out, end);
}

/** Returns the offset at which a match ends. The caller has already compared the first four bytes. */
function matchedTo(view: DataView, at: number, distance: number, end: number): number {
  let to = at + MATCH_LENGTH_MIN;
  while (to + 4 <= end) {
    const difference = view.getInt32(to, true) ^ view.getInt32(to - distance, true);
    if (difference !== 0) return to + ((31 - Math.clz32(difference & -difference)) >> 3);
    to += 4;
  }
  while (to < end && view.getUint8(to) === view.getUint8(to - distance)) to++;
  return to;
}

/** Writes a token and its literals. */
function putLiterals(
  input: Uint8Array,
  from: number,
  to: number,
  matchBits: number,
  out: Uint8Array,
  end: number,
): number {
  const length = to - from;
  out[end++] = (Math.min(length, LENGTH_IN_TOKEN_MAX) << 4) | matchBits;
  if (length >= LENGTH_IN_TOKEN_MAX) end = putLength(length, out, end);
  if (length > SHORT_COPY) out.set(input.subarray(from, to), end);
  else for (let i = 0; i < length; i++) out[end + i] = input[from + i] as number;
  return end + length;
}

/** Writes the part of a length that does not fit in the token. */
function putLength(length: number, out: Uint8Array, end: number): number {
  let rest = length - LENGTH_IN_TOKEN_MAX;
  for (; rest >= 255; rest -= 255) out[end++] = 255;
  out[end++] = rest;
  return end;
}

/**
 * Decompresses a block into `into`.
 * @returns false if the block is corrupt or does not fill `into` exactly
 */
export function unpackBlock(block: Uint8Array, into: Uint8Array): boolean {
  const lengths = { at: 0 };
  let end = 0;
  for (;;) {
    const token = block[lengths.at++];
    if (token === undefined) return false;
    const literals = readLength(block, lengths, token >> 4);
    const literalsEnd = lengths.at + literals;
    if (literalsEnd > block.length || end + literals > into.length) return false;
    copyLiterals(block, lengths.at, into, end, literals);
    end += literals;
    // The last sequence has no match.
    if (literalsEnd === block.length) return end === into.length;
    if (literalsEnd + 2 > block.length) return false;
    const distance = (block[literalsEnd] as number) | ((block[literalsEnd + 1] as number) << 8);
    lengths.at = literalsEnd + 2;
    const matched = readLength(block, lengths, token & 15) + MATCH_LENGTH_MIN;
    if (distance === 0 || distance > end || end + matched > into.length) return false;
    copyMatch(into, end, distance, matched);
    end += matched;
  }
}

/**
 * Reads an extended length. If the block is truncated, reading stops at its end, and the caller's bounds
 * checks reject the block.
 */
function readLength(block: Uint8Array, position: { at: number }, inToken: number): number {
  let length = inToken;
  if (inToken < LENGTH_IN_TOKEN_MAX) return length;
  for (;;) {
    const more = block[position.at++] ?? 0;
    length += more;
    if (more < 255) return length;
  }
}

function copyLiterals(block: Uint8Array, from: number, into: Uint8Array, to: number, length: number): void {
  if (length > SHORT_COPY) into.set(block.subarray(from, from + length), to);
  else for (let i = 0; i < length; i++) into[to + i] = block[from + i] as number;
}

/** Copies a match, which may overlap its own output. */
function copyMatch(into: Uint8Array, to: number, distance: number, length: number): void {
  const from = to - distance;
  if (distance >= length && length > SHORT_COPY) into.copyWithin(to, from, from + length);
  else if (distance === 1) into.fill(into[from] as number, to, to + length);
  else for (let i = 0; i < length; i++) into[to + i] = into[from + i] as number;
}
