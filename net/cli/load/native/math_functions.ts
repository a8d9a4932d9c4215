/** SQLite's optional math and percentile functions. Nodes have them, but Deno's native SQLite does not. */
import type { SqliteValue } from "./native_sqlite.ts";

/** The driver takes the number of arguments from the function's `length`. */
type Scalar = (...values: SqliteValue[]) => SqliteValue;

/** Returns NaN for a value that is not numeric. SQLite turns a NaN result into NULL. */
function numeric(value: SqliteValue): number | bigint {
  if (typeof value === "number" || typeof value === "bigint") return value;
  if (typeof value !== "string") return NaN;
  if (/^\s*[+-]?\d+\s*$/.test(value) && BigInt.asIntN(64, BigInt(value)) === BigInt(value)) {
    return BigInt(value);
  }
  return /^\s*[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?\s*$/i.test(value) ? Number(value) : NaN;
}

const unary = (compute: (x: number) => number): Scalar => (x) => compute(Number(numeric(x)));
const logarithm = (compute: (x: number) => number): Scalar => unary((x) => x > 0 ? compute(x) : NaN);

const binary = (compute: (x: number, y: number) => number): Scalar => (left, right) => {
  const [x, y] = [Number(numeric(left)), Number(numeric(right))];
  return Number.isNaN(x) || Number.isNaN(y) ? null : compute(x, y);
};

const rounding = (round: (x: number) => number): Scalar => (value) => {
  const x = numeric(value);
  return typeof x === "bigint" ? x : round(x);
};

const SAME_AS_IN_JAVASCRIPT = "acos acosh asin asinh atan atanh cos cosh exp sin sinh sqrt tan tanh";

export const MATH_FUNCTIONS: readonly (readonly [name: string, compute: Scalar])[] = [
  ...SAME_AS_IN_JAVASCRIPT.split(" ").map((name) => [name, unary(Reflect.get(Math, name))] as const),
  ["atan2", binary(Math.atan2)],
  ["ceil", rounding(Math.ceil)],
  ["ceiling", rounding(Math.ceil)],
  ["degrees", unary((x) => x * (180 / Math.PI))],
  ["floor", rounding(Math.floor)],
  ["ln", logarithm(Math.log)],
  ["log", logarithm(Math.log10)],
  ["log", binary((base, x) => base > 0 && base !== 1 && x > 0 ? Math.log(x) / Math.log(base) : NaN)],
  ["log10", logarithm(Math.log10)],
  ["log2", logarithm(Math.log2)],
  ["mod", binary((x, y) => x % y)],
  ["pi", () => Math.PI],
  ["pow", binary(Math.pow)],
  ["power", binary(Math.pow)],
  ["radians", unary((x) => x * (Math.PI / 180))],
  ["trunc", rounding(Math.trunc)],
];

export const PERCENTILE_FUNCTIONS: readonly string[] = [
  "median",
  "percentile",
  "percentile_cont",
  "percentile_disc",
];

/** The arguments that a percentile function received for one row. `median` has no fraction. */
export type PercentileRow = readonly [value: SqliteValue, fraction?: SqliteValue];

/** Computes one of `PERCENTILE_FUNCTIONS`, and throws if its arguments are invalid. */
export function percentile(name: string, rows: readonly PercentileRow[]): number | null {
  const scale = name === "percentile" ? 100 : 1;
  const fractions = rows.map(([, given = 0.5]) => Number(numeric(given)) / scale);
  if (!fractions.every((each) => each >= 0 && each <= 1 && each === fractions[0])) {
    throw new Error(
      `the fraction argument to ${name}() must be from 0 to ${scale}, and the same for all rows`,
    );
  }
  const values = rows.map(([value]) => value).filter((value) => value !== null);
  if (!values.every((value) => typeof value === "bigint" || Number.isFinite(value))) {
    throw new Error(`input to ${name}() is not a finite number`);
  }
  if (values.length === 0) return null;
  const sorted = Float64Array.from(values, Number).sort();
  const position = fractions[0]! * (sorted.length - 1);
  const [below, above] = [sorted[Math.floor(position)]!, sorted[Math.ceil(position)]!];
  return name === "percentile_disc" ? below : below + (above - below) * (position % 1);
}
