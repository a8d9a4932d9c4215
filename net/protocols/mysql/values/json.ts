/**
 * Parses, prints and compares JSON as MySQL does. SQLite holds a JSON value as its printed form, or as a number if
 * a column's affinity converted that form.
 */
import { Buffer } from "node:buffer";
import { MysqlFailure } from "../failure.ts";
import { type Given, textOf } from "../functions/arguments.ts";
import { decimalOf, doubleText } from "./decimals.ts";

/** A number other than a small integer. It keeps its printed form, so `1.0` stays a double and `1.50` a decimal. */
class JsonNumber {
  constructor(readonly text: string) {}
}

export type Json = null | boolean | number | JsonNumber | string | readonly Json[] | JsonObject;
type JsonObject = { readonly [key: string]: Json };

/** MySQL's limit on nested arrays and objects. It also bounds the recursion in this file. */
const DEPTH_MAX = 100;
/** Matches text that may contain a number that `JSON.parse` would change. */
const INEXACT = /\d[.e]|\d{16}/i;
const INTEGER = /^-?\d{1,20}$/;
const DECIMAL = /^-?\d{1,81}(?:\.\d{1,30})?$/;

export function isArray(value: Json | undefined): value is readonly Json[] {
  return Array.isArray(value);
}

export function isNumber(value: Json | undefined): value is number | JsonNumber {
  return typeof value === "number" || value instanceof JsonNumber;
}

export function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === "object" && value !== null && !isArray(value) && !isNumber(value);
}

/**
 * @param isText whether the value is a string from a client, in which every fraction is a double. Otherwise it is
 * a printed JSON value, which may contain decimals.
 * @throws MysqlFailure
 */
export function parseJson(given: Given, isText = false): Json {
  const text = typeof given === "number" && !Number.isSafeInteger(given) ? jsonDouble(given) : textOf(given);
  const exact = (_: string, value: unknown, context?: { source: string }): unknown =>
    typeof value === "number" ? numberOf(value, context!.source, isText) : value;
  let value: Json;
  try {
    value = JSON.parse(text, INEXACT.test(text) ? exact : undefined) as Json;
  } catch (error) {
    if (error instanceof RangeError) throw tooDeep();
    throw new MysqlFailure(3141, "22032", `Invalid JSON text: ${(error as Error).message.slice(0, 200)}`);
  }
  depthOf(value);
  return value;
}

function numberOf(value: number, source: string, isText: boolean): Json {
  const isInteger = INTEGER.test(source);
  if (isInteger && Number.isSafeInteger(value)) return value;
  const isExact = isText
    ? isInteger && BigInt(source) >= -(2n ** 63n) && BigInt(source) < 2n ** 64n
    : DECIMAL.test(source);
  if (!Number.isFinite(value)) throw new SyntaxError("A number is too big to be stored in a double");
  return new JsonNumber(isExact ? source : jsonDouble(value));
}

export function jsonDouble(value: number): string {
  const text = Object.is(value, -0) ? "-0" : doubleText(value);
  return /[.e]/.test(text) ? text : `${text}.0`;
}

function tooDeep(): MysqlFailure {
  return new MysqlFailure(3157, "22032", `The JSON document exceeds the maximum depth of ${DEPTH_MAX}`);
}

/** @throws MysqlFailure if the value is nested too deeply */
export function depthOf(value: Json, above = 0): number {
  if (!isArray(value) && !isObject(value)) return 1;
  if (above >= DEPTH_MAX) throw tooDeep();
  return 1 + Object.values(value).reduce<number>((most, each) => Math.max(most, depthOf(each, above + 1)), 0);
}

/** Returns the number of items or members, and 1 for a scalar. */
export function sizeOf(value: Json): number {
  return isArray(value) ? value.length : isObject(value) ? Object.keys(value).length : 1;
}

function compareBytes(a: string, b: string): number {
  // JavaScript's order differs from UTF-8's only for surrogate pairs.
  if (/[\ud800-\udfff]/.test(a + b)) return Buffer.compare(Buffer.from(a), Buffer.from(b));
  return a < b ? -1 : a > b ? 1 : 0;
}

function compareKeys(a: string, b: string): number {
  return Buffer.byteLength(a) - Buffer.byteLength(b) || compareBytes(a, b);
}

/** Returns an object's keys in MySQL's order, which puts shorter keys first. */
export function keysOf(object: JsonObject): readonly string[] {
  return Object.keys(object).sort(compareKeys);
}

/** @param margin a line break and the indentation of the value, to print one item per line */
export function printJson(value: Json, margin = ""): string {
  if (value instanceof JsonNumber) return value.text;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const inner = margin && `${margin}  `;
  const items = isArray(value)
    ? value.map((item) => printJson(item, inner))
    : keysOf(value).map((key) => `${JSON.stringify(key)}: ${printJson(value[key]!, inner)}`);
  const body = items.length === 0 ? "" : inner + items.join(`,${inner || " "}`) + margin;
  return isArray(value) ? `[${body}]` : `{${body}}`;
}

/**
 * Returns the form in which MySQL stores and prints JSON. See `parseJson` for the parameters.
 * @throws MysqlFailure
 */
export function normalizedJson(given: Given, isText = false): string {
  return printJson(parseJson(given, isText));
}

/** The order of values that have different types. */
export const Rank = { null: 0, number: 1, string: 2, object: 3, array: 4, boolean: 5 } as const;

export function rankOf(value: Json): number {
  if (value === null) return Rank.null;
  return isNumber(value) ? Rank.number : isArray(value) ? Rank.array : Rank[typeof value as "object"];
}

export function compareJson(a: Json, b: Json): number {
  if (isNumber(a) && isNumber(b)) {
    if (typeof a === "number" && typeof b === "number") return a - b;
    return decimalOf(printJson(a)).comparedTo(decimalOf(printJson(b)));
  }
  if (typeof a === "string" && typeof b === "string") return compareBytes(a, b);
  let order = 0;
  if (isArray(a) && isArray(b)) {
    for (let at = 0; order === 0 && at < Math.min(a.length, b.length); at++) {
      order = compareJson(a[at]!, b[at]!);
    }
    return order || a.length - b.length;
  }
  if (!isObject(a) || !isObject(b)) return rankOf(a) - rankOf(b) || Number(a) - Number(b);
  const [left, right] = [keysOf(a), keysOf(b)];
  order = left.length - right.length;
  for (let at = 0; order === 0 && at < left.length; at++) {
    order = compareBytes(left[at]!, right[at]!) || compareJson(a[left[at]!]!, b[right[at]!]!);
  }
  return order;
}

/** Compares printed values. A collation cannot fail, so invalid JSON sorts last. */
export function comparePrintedJson(a: Uint8Array, b: Uint8Array): number {
  const order = Buffer.compare(a, b);
  if (order === 0) return 0;
  const [left, right] = [a, b].map((text) => {
    try {
      return parseJson(text);
    } catch {
      return undefined;
    }
  });
  if (left !== undefined && right !== undefined) return Math.sign(compareJson(left, right));
  return Number(left === undefined) - Number(right === undefined) || order;
}
