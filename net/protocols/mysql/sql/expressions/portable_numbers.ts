/**
 * Computes and rounds numbers exactly in built-in SQL. Decimals are computed as 64-bit integers. If one overflows, SQLite
 * continues with a double, so a single guard at the end detects any lost digit.
 */
import type { MysqlFailure } from "../../failure.ts";
import { decimalOf, digitsOf } from "../../values/decimals.ts";
import { DOUBLE, type MysqlType, scaleOf } from "../../values/types.ts";
import { guarded, inexact } from "./guards.ts";
import { builtIn, type Context, operand, type Units, type Value } from "./value.ts";

/** A double holds every decimal with this many digits. */
const DOUBLE_DIGITS = 15;
const INTEGER_DIGITS = 18;
/** A larger scale, as in DECIMAL(65,30), leaves no digits for a result. Such an operand may use `NARROW_SCALE` places. */
const SCALE_MAX = 9;
const NARROW_SCALE = 6;

const tooManyDigits = (): MysqlFailure => inexact("Decimal arithmetic with this many digits");

/** Whether `calculated` and `roundedTo` apply. Without guards, they would silently drop the digits of a wide operand. */
export function hasUnits(context: Context, ...values: readonly Value[]): boolean {
  return context.isPortable && !context.isKey &&
    values.every((value) =>
      /decimal|integer/.test(value.type.kind) && (context.guards !== undefined || !isWide(value))
    );
}

function isWide({ type, units }: Value): boolean {
  return units === undefined && scaleOf(type) > SCALE_MAX;
}

function unitsOf(context: Context, value: Value): Units {
  const { type, constant, units } = value;
  if (units !== undefined) return units;
  if (type.kind === "integer") {
    return { sql: operand(value), scale: 0, digits: Math.ceil(type.bits * Math.log10(2)) };
  }
  if (constant !== undefined && constant !== null) {
    const digits = String(BigInt(digitsOf(decimalOf(constant), scaleOf(type)).replace(".", "")));
    return { sql: `(${digits})`, scale: scaleOf(type), digits: digits.length };
  }
  const scale = isWide(value) ? NARROW_SCALE : scaleOf(type);
  const digits = type.kind === "decimal" && !isWide(value) ? type.precision ?? Infinity : Infinity;
  const whole = { sql: `CAST(round(${operand(value)} * 1e${scale}) AS INTEGER)`, type };
  if (digits <= DOUBLE_DIGITS) return { sql: whole.sql, scale, digits };
  const isLong = `abs(${value.sql}) >= 1e${DOUBLE_DIGITS - scale}` +
    (isWide(value) ? ` OR ${whole.sql} / 1e${scale} <> ${operand(value)}` : "");
  return { sql: guarded(context, whole, isLong, tooManyDigits()).sql, scale, digits: DOUBLE_DIGITS };
}

/** Returns the integer for another scale. It drops any further digits. */
function truncated(units: Units, scale: number): Units {
  const more = scale - units.scale;
  const factor = `1${"0".repeat(Math.abs(more))}`;
  const steps = [more > 0 && `* ${factor}`, units.divisor && `/ ${units.divisor}`, more < 0 && `/ ${factor}`];
  if (!steps.some(Boolean)) return units;
  // The digits do not decrease, so that an earlier overflow is still tested for.
  return {
    sql: `(${units.sql} ${steps.filter(Boolean).join(" ")})`,
    scale,
    digits: units.digits + Math.max(more, 0),
  };
}

function product(...factors: readonly (string | undefined)[]): string | undefined {
  const given = factors.filter((each) => each !== undefined);
  return given.length < 2 ? given[0] : `(${given.join(" * ")})`;
}

/** Returns the condition that a fraction ends within nine more places, and so within those that MySQL computes. */
function terminates({ sql, divisor }: Units): string {
  return `${sql} % ${divisor} * 1000000000 % ${divisor} = 0`;
}

/**
 * Rejects a result that is on a boundary, such as a whole number or half a cent, although MySQL has truncated a quotient
 * in it. MySQL's result is then slightly to one side, as `1.0 / 3.0 * 3` is less than 1.
 */
function offBoundary(context: Context, value: Value, units: Units, ...more: readonly string[]): Value {
  if (units.isTruncated === undefined) return value;
  const failure = inexact(
    "A result that depends on the last digit of a quotient (divide last, or use ROUND)",
  );
  return guarded(
    context,
    value,
    [...more, terminates(units), `(${units.isTruncated})`].join(" AND "),
    failure,
  );
}

/** @param places the scale at which MySQL truncates a quotient */
function combined(a: Units, sign: string, b: Units, places: number): Units {
  const tests = [a, b].filter(({ divisor }) => divisor !== undefined)
    .flatMap((units) => [units.isTruncated ?? [], `NOT ${terminates(units)}`].flat());
  return { ...exactly(a, sign, b, places), isTruncated: tests.length === 0 ? undefined : tests.join(" OR ") };
}

function exactly(a: Units, sign: string, b: Units, places: number): Units {
  const isFraction = a.divisor !== undefined || b.divisor !== undefined ||
    (sign === "/" && places > SCALE_MAX);
  const numerator = (units: Units, scale: number): Units =>
    truncated({ ...units, divisor: undefined }, scale);
  if (sign === "/") {
    const { sql, digits } = numerator(a, (isFraction ? a.scale : places) + b.scale);
    if (!isFraction) return { sql: `(${sql} / ${b.sql})`, scale: places, digits };
    const divisor = product(a.divisor, `nullif(${b.sql}, 0)`);
    return { sql: product(sql, b.divisor)!, divisor, scale: a.scale, digits: Infinity };
  }
  const divisor = product(a.divisor, b.divisor);
  if (sign === "*") {
    return { sql: product(a.sql, b.sql)!, divisor, scale: a.scale + b.scale, digits: a.digits + b.digits };
  }
  const scale = Math.max(a.scale, b.scale);
  const [x, y] = [numerator(a, scale), numerator(b, scale)];
  const sql = `(${product(x.sql, b.divisor)} ${sign} ${product(y.sql, a.divisor)})`;
  return { sql, divisor, scale, digits: Math.max(x.digits, y.digits) + 1 };
}

function withoutOverflow(context: Context, value: Value, units: Units, ...more: readonly string[]): Value {
  const tests = units.digits > INTEGER_DIGITS
    ? [`typeof(${truncated(units, units.scale).sql}) = 'real'`, ...more]
    : more;
  return tests.length === 0 ? value : guarded(context, value, tests.join(" OR "), tooManyDigits());
}

/** Applies `+`, `-`, `*`, `/` or `%`. The result has the scale in which MySQL computes it. */
export function calculated(context: Context, left: Value, sign: string, right: Value, scale: number): Value {
  const type: MysqlType = { kind: "decimal", scale };
  let units = combined(unitsOf(context, left), sign, unitsOf(context, right), scale);
  const sql = `(${units.sql} / ${product(units.divisor, `1e${units.scale}`)})`;
  const value = withoutOverflow(context, offBoundary(context, { sql, type }, units), units);
  // Where the exact remainder is 0, MySQL's is almost the divisor.
  if (sign === "%") units = { ...units, sql: offBoundary(context, { sql: units.sql, type }, units).sql };
  return { ...value, units };
}

/** Translates DIV. */
export function wholeQuotient(context: Context, left: Value, right: Value, type: MysqlType): Value {
  const units = combined(unitsOf(context, left), "/", unitsOf(context, right), Infinity);
  return offBoundary(context, { sql: truncated(units, 0).sql, type }, units);
}

/** Rounds an exact number. Halves round away from zero. */
export function roundedTo(context: Context, value: Value, scale: number): Value {
  // Such a double is a wide column or a quotient, whose digits may not fit an integer.
  if (value.units === undefined && scaleOf(value.type) >= SCALE_MAX && scale < SCALE_MAX) {
    return roundedDouble(context, value, scale);
  }
  const given = unitsOf(context, value);
  const kept = Math.min(scale, given.divisor === undefined ? given.scale : Infinity);
  const isRounded = kept < given.scale || given.divisor !== undefined;
  const units = isRounded ? truncated(given, kept + 1) : given;
  const sql = `(${isRounded ? `round(${units.sql} / 10.0)` : units.sql} / 1e${kept})`;
  const isLong = given.digits - given.scale + kept > DOUBLE_DIGITS
    ? [`abs(${sql}) >= 1e${DOUBLE_DIGITS - kept}`]
    : [];
  const rounded = offBoundary(
    context,
    { sql, type: { kind: "decimal", scale } },
    given,
    `abs(${units.sql} % 10) = 5`,
  );
  return withoutOverflow(context, rounded, units, ...isLong);
}

/** Rounds a double or a string to a decimal. As in MySQL, a double that prints as a half, such as 1.005, counts as one. */
export function roundedDouble(context: Context, value: Value, scale: number): Value {
  const type: MysqlType = { kind: "decimal", scale };
  if (context.isKey || scale > SCALE_MAX) return builtIn(type, "round", value, scale);
  const [size, unit] = [`abs(${value.sql})`, `1e${scale}`];
  // Not every SQLite build has `floor`. Being off by one next to a whole number does not change the result.
  const below = `round(${size} * ${unit} - 0.5)`;
  const sql = `(sign(${
    operand(value)
  } + 0) * (${below} + (${size} >= (${below} + 0.5) / ${unit})) / ${unit} + 0)`;
  return guarded(context, { sql, type }, `${size} >= 1e${DOUBLE_DIGITS - scale}`, tooManyDigits());
}

/** Rounds a double. As in MySQL, halves round to even. */
export function roundedToEven(value: Value, scale: number): Value {
  const sql = scale === 0 ? operand(value) : `(${operand(value)} * 1e${scale})`;
  const whole = `iif(abs(${sql} - round(${sql})) = 0.5, 2 * round(${sql} / 2), round(${sql}))`;
  return { sql: scale === 0 ? whole : `(${whole} / 1e${scale})`, type: DOUBLE };
}
