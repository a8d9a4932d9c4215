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
  const [mantissa = "", exponent] = size.toExponential().split("e");
  const digits = BigInt(mantissa.replace(".", "").padEnd(DIGITS, "0"));
  const error = digits / 10n ** 18n;
  const isSafe = [digits - error, digits + error]
    .every((near) => Number(`${near}e${Number(exponent) - DIGITS + 1}`) === size);
  if (isSafe) return sqlLiteral(value);
  return value.toPrecision(18).replace(/^-?\d+$/, "$&.0");
}
