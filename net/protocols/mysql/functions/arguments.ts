/** Helpers for defining MySQL functions and coercing their arguments as MySQL does. */
import { Buffer } from "node:buffer";
import type { AddedFunction } from "../../../../core/sql/engine.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";

export type Given = NonNullable<SqlValue>;
/** Function implementations, keyed by lowercase name. */
export type Functions = Readonly<Record<string, AddedFunction>>;

interface Written {
  /** The number of arguments, either exact or a range. The upper bound may be Infinity. */
  readonly count: number | readonly [least: number, most: number];
  readonly isDeterministic?: boolean;
}

/** Defines a function that returns NULL if any argument is NULL. */
export function strict(
  count: Written["count"],
  place: AddedFunction["place"],
  run: (values: readonly Given[], shouldStop: () => boolean) => SqlValue,
): AddedFunction {
  return lenient(
    count,
    place,
    (values, shouldStop) => values.includes(null) ? null : run(values as readonly Given[], shouldStop),
  );
}

/** Defines a function that handles NULL arguments itself. */
export function lenient(
  count: Written["count"],
  place: AddedFunction["place"],
  run: AddedFunction["run"],
): AddedFunction {
  const [least, most] = typeof count === "number" ? [count, count] : count;
  return {
    isDeterministic: true,
    place,
    run: (values, shouldStop) => {
      if (values.length < least || values.length > most) throw new Error(wrongCount().encoded);
      try {
        return run(values, shouldStop);
      } catch (error) {
        throw error instanceof MysqlFailure ? new Error(error.encoded) : error;
      }
    },
  };
}

function wrongCount(): MysqlFailure {
  return new MysqlFailure(1582, "42000", "Incorrect parameter count in the call to a native function");
}

export function textOf(value: SqlValue | undefined): string {
  if (typeof value === "string") return value;
  if (value instanceof Uint8Array) return Buffer.from(value).toString("utf8");
  return value === null || value === undefined ? "" : String(value);
}

export function bytesOf(value: Given): Uint8Array {
  return value instanceof Uint8Array ? value : Buffer.from(textOf(value), "utf8");
}

/** Converts a value to a number. For a string, only its numeric prefix is used. */
export function numberOf(value: SqlValue | undefined): number {
  if (typeof value === "number") return value;
  if (typeof value === "bigint") return Number(value);
  return Number(/^\s*[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?/i.exec(textOf(value))?.[0] ?? 0);
}

/** Converts a value to an integer, rounding halves away from zero. */
export function wholeOf(value: SqlValue | undefined): number {
  const number = numberOf(value);
  return Math.sign(number) * Math.round(Math.abs(number));
}

const UNSIGNED_BITS = 64;

/** Converts a value to an unsigned 64-bit integer. */
export function bitsOf(value: Given): bigint {
  if (typeof value === "bigint") return BigInt.asUintN(UNSIGNED_BITS, value);
  if (typeof value === "number") return BigInt.asUintN(UNSIGNED_BITS, BigInt(wholeOf(value)));
  return BigInt.asUintN(UNSIGNED_BITS, BigInt(/^\s*[+-]?\d+/.exec(textOf(value))?.[0]?.trim() ?? 0));
}

/**
 * Converts an unsigned 64-bit integer to a SQLite value. SQLite integers are signed, so values of 2^63 and
 * above become doubles and lose precision.
 */
export function unsigned(bits: bigint): number | bigint {
  return bits < 2n ** 63n ? bits : Number(bits);
}

export function flag(is: boolean): number {
  return is ? 1 : 0;
}
