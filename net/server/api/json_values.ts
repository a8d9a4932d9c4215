/**
 * The JSON encoding of SQL values. If JSON cannot represent a value exactly, the value is written as an
 * object whose only key names the type:
 *
 * - integers outside ±(2^53−1): `{"int64":"-9223372036854775808"}`
 * - blobs: `{"base64":"AAEC"}` (RFC 4648 section 4, with padding)
 * - infinities: `{"real":"Infinity"}`, `{"real":"-Infinity"}` (SQLite stores NaN as NULL)
 *
 * If a REAL is a whole number, it is written with a decimal point (`3.0`, `-0.0`). A parser that preserves
 * number literals can then distinguish the REAL from an INTEGER. Parameters accept the same forms. They also
 * accept `{"real":3}`, because some encoders cannot write `3.0`.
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
