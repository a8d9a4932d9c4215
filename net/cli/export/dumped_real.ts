import { sqlLiteral } from "../../common/value_text.ts";

/** Older versions of SQLite misread some smaller numbers, however many digits they have. */
const READABLE_MIN = 1e-280;
const SCALE = 2 ** 200;
const DIGITS = 21;

/**
 * Returns a SQL expression for a REAL that older versions of SQLite, such as 3.40, also read exactly. They round
 * twice, so they can misread the shortest form of a number if that is almost halfway to the next number.
 */
export function dumpedReal(value: number): string {
  if (value === 0 || !Number.isFinite(value)) return sqlLiteral(value);
  const size = Math.abs(value);
  if (size < READABLE_MIN) return `${dumpedReal(value * SCALE)}/${dumpedReal(SCALE)}`;
  if (isFarFromHalfway(size)) return sqlLiteral(value);
  const [mantissa = "", exponent] = size.toExponential().split("e");
  const digits = BigInt(mantissa.replace(".", "").padEnd(DIGITS, "0"));
  const error = digits / 10n ** 18n;
  const isSafe = [digits - error, digits + error]
    .every((near) => Number(`${near}e${Number(exponent) - DIGITS + 1}`) === size);
  if (isSafe) return sqlLiteral(value);
  return value.toPrecision(18).replace(/^-?\d+$/, "$&.0");
}

/** A quick test for numbers with a short decimal form, such as prices. It may return false for a safe number. */
function isFarFromHalfway(size: number): boolean {
  for (let scale = 1; scale <= 1e8 && size * scale < 1e15; scale *= 100) {
    const digits = Math.round(size * scale);
    if (digits / scale !== size) continue;
    // Splitting `size` into halves of 26 bits makes both products exact, and so gives the decimal's exact distance.
    const spread = size * (2 ** 27 + 1);
    const high = spread - (spread - size);
    const distance = (digits - high * scale - (size - high) * scale) / scale;
    return size + distance * 1.05 === size;
  }
  return false;
}
