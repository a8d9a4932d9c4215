/**
 * Validates statement parameters and stops at the first invalid parameter. This module avoids zod, which
 * would check every value and build an error for each member of the union. At 40 µs per invalid value, a
 * single body could take 27 s to validate.
 */
import { LIMITS } from "../../../core/base/limits.ts";
import type { SqlParameter, SqlParameters } from "../../../core/sql/values.ts";
import { RealLiteral } from "./json_body.ts";
import { decodeBase64, INT64_MAX, INT64_MIN, narrowInteger } from "./json_values.ts";

/** An invalid parameter, with its path relative to `params`. */
export class ParameterRejected extends Error {
  constructor(readonly path: PropertyKey[], expectation: string) {
    super(expectation);
  }
}

/** Converts the parameters of a decoded body to bindable values. Throws ParameterRejected. */
export function toSqlParameters(params: unknown): SqlParameters {
  // Go encodes an empty slice as null.
  if (params === null) return [];
  if (Array.isArray(params)) {
    checkCount(params.length);
    return params.map((value, position) => toParameter(value, position));
  }
  if (!isPlainObject(params)) {
    throw new ParameterRejected([], "must be an array (by position) or an object (by name)");
  }
  const entries = Object.entries(params);
  checkCount(entries.length);
  const named: Record<string, SqlParameter> = {};
  for (const [name, value] of entries) {
    // The codec between nodes rejects the key `__proto__`. Use `:__proto__`, which names the same SQL
    // parameter.
    named[name === "__proto__" ? ":__proto__" : name] = toParameter(value, name);
  }
  return named;
}

function checkCount(count: number): void {
  const max = LIMITS.parametersPerStatementMax;
  if (count > max) throw new ParameterRejected([], `must have at most ${max} items`);
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  return !(value instanceof Uint8Array || value instanceof RealLiteral);
}

function toParameter(value: unknown, at: PropertyKey): SqlParameter {
  switch (typeof value) {
    case "string":
      if (value.isWellFormed()) return value;
      throw new ParameterRejected([at], "must be well-formed Unicode: it contains an unpaired surrogate");
    case "number":
      // Reject NaN, which SQLite would store as NULL.
      if (!Number.isNaN(value)) return value;
      break;
    case "boolean":
      return value;
    case "bigint":
      if (value >= INT64_MIN && value <= INT64_MAX) return value;
      throw new ParameterRejected([at], 'must fit into 64 bits; write {"real": …} for a REAL');
    case "object":
      if (value === null || value instanceof Uint8Array) return value;
      if (value instanceof RealLiteral) return toReal(value.value);
      if (!Array.isArray(value)) return fromTagged(value as Record<string, unknown>, at);
  }
  throw unknownForm(at);
}

/** Decodes an `{"int64"}`, `{"real"}` or `{"base64"}` object. */
function fromTagged(tagged: Record<string, unknown>, at: PropertyKey): SqlParameter {
  const tags = Object.keys(tagged);
  const tag = tags[0];
  if (tag === undefined || tags.length > 1) throw unknownForm(at);
  const value = tagged[tag];
  if (tag === "int64") {
    if (typeof value === "string" && /^(0|-?[1-9][0-9]{0,18})$/.test(value)) {
      const integer = BigInt(value);
      if (integer >= INT64_MIN && integer <= INT64_MAX) return narrowInteger(integer);
    }
    throw new ParameterRejected([at, tag], "must be the decimal digits of a 64-bit integer");
  }
  if (tag === "real") {
    const isNumber = typeof value === "number" && !Number.isNaN(value) || typeof value === "bigint";
    if (isNumber || value === "Infinity" || value === "-Infinity" || value === "-0.0") {
      return toReal(Number(value));
    }
    if (value instanceof RealLiteral) return toReal(value.value);
    throw new ParameterRejected([at, tag], 'must be a number, "Infinity", "-Infinity" or "-0.0"');
  }
  if (tag !== "base64") throw unknownForm(at);
  try {
    if (typeof value === "string") return decodeBase64(value);
  } catch {
    // Fall through to the error below.
  }
  throw new ParameterRejected([at, tag], "must be base64 with padding");
}

/**
 * Wraps a whole number in `{ real }`, so that it binds as a REAL. -0 and the infinities need no wrapper,
 * because they always bind as REAL.
 */
function toReal(value: number): SqlParameter {
  return Number.isInteger(value) && !Object.is(value, -0) ? { real: value } : value;
}

function unknownForm(at: PropertyKey): ParameterRejected {
  const forms = 'null, a boolean, a number, a string, {"int64"}, {"real"} or {"base64"}';
  return new ParameterRejected([at], `must be ${forms}`);
}
