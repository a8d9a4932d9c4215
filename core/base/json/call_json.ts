/**
 * Converts between a caller's JSON and tagged JSON (see `json_tags.ts`). Modules and the built-in tables use
 * tagged JSON. The conversion runs in the node rather than in the module, so it also works for modules that
 * were deployed with an earlier version.
 */
import type { ProcedureCall } from "../../sql_text/call_statement.ts";
import { NodeError } from "../errors.ts";
import { type JsonFields, type JsonTag, tagName, toPlainText, validTag } from "./json_tags.ts";
import { LIMITS } from "../limits.ts";

/** The input of a call as tagged JSON. */
export interface CallInput {
  readonly value: unknown;
  readonly text: string;
}

interface Conversion {
  /** Whether objects that look like tags are ordinary data. */
  readonly isPlain: boolean;
  /** Whether to wrap malformed tags in `{"object":…}`. Older modules and clients cannot read them unwrapped. */
  readonly escapes: boolean;
  /** Whether `{"object":{…}}` is always a wrapper. In an input, it is one only if its content looks like a tag. */
  readonly isStored: boolean;
  isChanged: boolean;
}

/** A quick test for numbers that may not fit in a double. It can match text that has no such number. */
const LONG_NUMBER = /[\d.]{16}|\d[eE][+-]?\d{3}/;
/** The maximum precision of `toExponential`. */
const DIGITS_MAX = 100;
/** Integer length is capped because parsing a bigint takes superlinear time. */
const INTEGER_DIGITS_MAX = 10_000;

/**
 * @param isForModule false for a built-in procedure, which stores malformed tags as they were sent
 * @throws NodeError bad_request
 */
export function readCallInput(call: ProcedureCall, text: string, isForModule: boolean): CallInput {
  const isPlain = call.isPlain === true;
  const conversion = { isPlain, escapes: isPlain || isForModule, isStored: false, isChanged: false };
  try {
    const reviver = (_key: string, value: unknown, context?: { readonly source?: string }): unknown =>
      typeof value === "number" ? readNumber(value, context?.source ?? String(value), isPlain) : value;
    const value = convert(JSON.parse(text, LONG_NUMBER.test(text) ? reviver : undefined), conversion, 0);
    return { value, text: conversion.isChanged ? JSON.stringify(value) : text };
  } catch (error) {
    const start = `Cannot call ${call.module}.${call.procedure}: its input`;
    if (error instanceof NodeError) {
      throw new NodeError(error.code, `${start} ${error.message}`, error.details);
    }
    if (error instanceof SyntaxError) throw new NodeError("bad_request", `${start} is not valid JSON`);
    // Any other error is a stack overflow in the reviver, which runs before the depth is checked.
    const { message, details } = tooDeep();
    throw new NodeError("bad_request", `${start} ${message}`, details, { cause: error });
  }
}

/** Converts a tagged result to the caller's mode. Bytes, NaN and infinities keep their tags, because plain JSON has no form for them. */
export function writeCallResult({ isPlain }: ProcedureCall, text: string): string {
  return isPlain === true ? toPlainText(JSON.parse(text), JSON.stringify) : text;
}

/**
 * Parses stored tagged JSON.
 * @param escapes whether to wrap malformed tags in `{"object":…}` so that earlier versions can read them
 * @throws NodeError if the value is nested too deeply
 */
export function readStoredJson(text: string, escapes: boolean): unknown {
  return convert(JSON.parse(text), { isPlain: false, escapes, isStored: true, isChanged: false }, 0);
}

/**
 * @returns the number, or a bigint if the value is an integer that a double cannot hold exactly
 * @throws NodeError
 */
function readNumber(value: number, source: string, isPlain: boolean): number | bigint {
  if (/^-?\d+$/.test(source)) {
    if (source.length > INTEGER_DIGITS_MAX) {
      throw new NodeError(
        "bad_request",
        `contains an integer of more than ${INTEGER_DIGITS_MAX} digits; send it as a string`,
      );
    }
    // JavaScript serializes large doubles without an exponent, so they look like integers. In tagged mode,
    // keep them as numbers.
    const isDouble = Number.isSafeInteger(value) ||
      (!isPlain && digitsOf(String(value)) === digitsOf(source));
    return isDouble ? value : BigInt(source);
  }
  if (!isPlain) return value;
  const digits = digitsOf(source);
  if (digits === digitsOf(String(value))) return value;
  const hasDigits = Number.isFinite(value) && digits.length <= DIGITS_MAX &&
    digits === digitsOf(value.toExponential(digits.length - 1));
  if (hasDigits) return value;
  const message = `contains the number ${
    source.slice(0, DIGITS_MAX)
  }, which a 64-bit float would change to ${value}`;
  throw new NodeError("bad_request", `${message}; send it as a string`);
}

/** Returns the significant digits of a number. */
function digitsOf(number: string): string {
  const digits = number.replace(/[eE].*|[-.]/g, "").replace(/^0+/, "");
  let end = digits.length;
  while (digits[end - 1] === "0") end--;
  return digits.slice(0, end);
}

/** Applies the conversion recursively, modifying `value` in place. */
function convert(value: unknown, conversion: Conversion, depth: number): unknown {
  const changed = (tag: object): object => {
    conversion.isChanged = true;
    return tag;
  };
  if (typeof value === "bigint") return changed({ int64: String(value) });
  if (value === Infinity || value === -Infinity) return changed({ real: String(value) });
  if (Object.is(value, -0) && conversion.escapes) return changed({ real: "-0.0" });
  if (typeof value !== "object" || value === null) return value;
  const tag = tagOf(value, conversion);
  const content = tag === undefined ? value : (value as JsonFields)[tag];
  if (typeof content === "bigint") return changed({ real: String(content) });
  if (tag !== undefined && tag !== "object") return value;
  if (depth > LIMITS.jsonDepthMax) throw tooDeep();
  const fields = content as JsonFields;
  for (const name of Object.keys(fields)) fields[name] = convert(fields[name], conversion, depth + 1);
  if (tag !== undefined || tagName(fields) === undefined) return value;
  // Converting the object's fields can turn a malformed tag into a valid one.
  return conversion.escapes || validTag(fields) !== undefined ? changed({ object: fields }) : value;
}

function tagOf(value: object, { isPlain, isStored }: Conversion): JsonTag | undefined {
  const tag = isPlain ? undefined : validTag(value);
  if (tag !== "object" || isStored) return tag;
  return tagName((value as JsonFields).object as object) === undefined ? undefined : tag;
}

function tooDeep(): NodeError {
  const limit = { name: "json_depth", value: LIMITS.jsonDepthMax };
  const message = `is nested more than ${limit.value} levels deep; flatten it, or send it as a string`;
  return new NodeError("bad_request", message, { limit });
}
