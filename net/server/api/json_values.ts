/**
 * The JSON encoding of SQL values. A value that JSON cannot represent exactly is a tagged object with one key:
 *
 * - integers outside ±(2^53−1): `{"int64":"-9223372036854775808"}`
 * - blobs: `{"base64":"AAEC"}` (RFC 4648 section 4, with padding)
 * - infinities: `{"real":"Infinity"}`, `{"real":"-Infinity"}` (SQLite stores NaN as NULL)
 *
 * An integral REAL is written with a fraction (`3.0`, `-0.0`), so that a parser that preserves number literals can distinguish it
 * from an INTEGER. Parameters accept the same forms, and also `{"real":3}` for encoders that cannot control the literal.
 */

export const INT64_MIN = -(2n ** 63n);
export const INT64_MAX = 2n ** 63n - 1n;

const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);

/** Returns a number if the value is a safe integer, and otherwise the bigint. */
export function narrowInteger(value: bigint): number | bigint {
  return value >= -SAFE_MAX && value <= SAFE_MAX ? Number(value) : value;
}

/** Decodes strict base64: the standard alphabet, with padding and without whitespace. Throws SyntaxError. */
export function decodeBase64(text: string): Uint8Array {
  if (/\s/.test(text)) throw new SyntaxError("base64 contains white space");
  return Uint8Array.fromBase64(text, { lastChunkHandling: "strict" });
}
