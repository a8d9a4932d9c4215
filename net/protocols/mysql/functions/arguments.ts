/** Values as MySQL's functions read them, and how a function is written down. */
import { Buffer } from "node:buffer";
import type { AddedFunction } from "../../../../core/sql/engine.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";

export type Given = NonNullable<SqlValue>;
/** A function's name in small letters, and what it is. */
export type Functions = Readonly<Record<string, AddedFunction>>;

interface Written {
  /** 0, 1 or more; the last one stands for all behind it where it is Infinity. */
  readonly count: number | readonly [least: number, most: number];
  readonly isDeterministic?: boolean;
}

/** NULL among its arguments makes it NULL. */
export function strict(
  count: Written["count"],
  run: (values: readonly Given[], shouldStop: () => boolean) => SqlValue,
): AddedFunction {
  return lenient(
    count,
    (values, shouldStop) => values.includes(null) ? null : run(values as readonly Given[], shouldStop),
  );
}

/** It sees NULL. */
export function lenient(count: Written["count"], run: AddedFunction["run"]): AddedFunction {
  const [least, most] = typeof count === "number" ? [count, count] : count;
  return {
    isDeterministic: true,
    run: (values, shouldStop) => {
      if (values.length < least || values.length > most) throw wrongCount();
      return run(values, shouldStop);
    },
  };
}

export function wrongCount(): MysqlFailure {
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

/** Of a text what it begins with counts. */
export function numberOf(value: SqlValue | undefined): number {
  if (typeof value === "number") return value;
  if (typeof value === "bigint") return Number(value);
  return Number(/^\s*[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?/i.exec(textOf(value))?.[0] ?? 0);
}

/** Rounded; away from zero at a half. */
export function wholeOf(value: SqlValue | undefined): number {
  const number = numberOf(value);
  return Math.sign(number) * Math.round(Math.abs(number));
}

const UNSIGNED_BITS = 64;

/** As 64 bits without a sign. */
export function bitsOf(value: Given): bigint {
  if (typeof value === "bigint") return BigInt.asUintN(UNSIGNED_BITS, value);
  if (typeof value === "number") return BigInt.asUintN(UNSIGNED_BITS, BigInt(wholeOf(value)));
  return BigInt.asUintN(UNSIGNED_BITS, BigInt(/^\s*[+-]?\d+/.exec(textOf(value))?.[0]?.trim() ?? 0));
}

/** SQLite has no whole numbers beyond 64 bits with a sign: larger ones lose digits. */
export function unsigned(bits: bigint): number | bigint {
  return bits < 2n ** 63n ? bits : Number(bits);
}

export function flag(is: boolean): number {
  return is ? 1 : 0;
}
