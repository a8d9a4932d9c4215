/** SQLite's WebAssembly build passes each 64-bit integer as two 32-bit halves. */

const TWO_POWER_32 = 0x1_0000_0000;

/** Splits a signed 64-bit integer into its low and high halves. */
export function toHalves(value: number | bigint): [low: number, high: number] {
  if (typeof value === "bigint") return [Number(value & 0xffff_ffffn), Number(value >> 32n)];
  return [value | 0, Math.floor(value / TWO_POWER_32)];
}

/** Joins the halves of a signed 64-bit integer. Returns a number if that is exact, and a bigint otherwise. */
export function toInteger(low: number, high: number): number | bigint {
  const value = high * TWO_POWER_32 + (low >>> 0);
  return Number.isSafeInteger(value) ? value : (BigInt(high) << 32n) | BigInt(low >>> 0);
}
