/** Gives literals their MySQL types. */
import { Buffer } from "node:buffer";
import { decimalOf, digitsOf, fitsNumber, isInt64, numberOfDigits } from "../../values/decimals.ts";
import {
  ASCII_TEXT,
  BINARY,
  BOOLEAN,
  DECIMAL_SCALE_MAX,
  digitsType,
  DOUBLE,
  type MysqlType,
  NULL,
  suitsNocase,
  TEXT,
  UNKNOWN,
} from "../../values/types.ts";
import { bytesOfBinary, toText } from "../literals.ts";
import { settingOf } from "../setting_effects.ts";
import { constant, type Context, type Value } from "./value.ts";

const NUMBER = /^\d*(?:\.(\d*))?(e[+-]?\d+)?$/i;

export function numberLiteral(context: Context, text: string): Value {
  if (text[1] === "b" && /^0b[01]{1,63}$/.test(text)) return numberLiteral(context, String(BigInt(text)));
  const { 0: isNumber, 1: fraction, 2: exponent } = NUMBER.exec(text) ?? [];
  const value = numberOfDigits(text);
  // SQLite reports the error, or accepts a form of its own such as 1_000.
  if (isNumber === undefined || !Number.isFinite(Number(value))) return { sql: text, type: UNKNOWN };
  if (exponent !== undefined) return { sql: text, type: DOUBLE, constant: value };
  if (fraction === undefined && (text.length < 19 || isInt64(BigInt(text)))) {
    const bits = Math.min(Math.ceil(Math.log2(Number(value) + 1)), 63);
    return { sql: text, type: { kind: "integer", bits, isUnsigned: false }, constant: value };
  }
  const scale = Math.min(fraction?.length ?? 0, DECIMAL_SCALE_MAX);
  if (!fitsNumber(text)) return constant(context, digitsOf(decimalOf(text), scale), digitsType(scale));
  // SQLite would read 12345678901234567.00 as a double and change its last digit.
  return {
    sql: typeof value === "bigint" ? String(value) : text,
    type: { kind: "decimal", scale },
    constant: value,
  };
}

/** @param binary the unescaped literal as a binary string */
export function stringLiteral(context: Context, binary: string): Value {
  if (suitsNocase(binary)) return constant(context, binary, inConnectionCollation(context, ASCII_TEXT));
  const text = toText(binary);
  // Some clients send binary data in a string literal.
  return text === undefined
    ? constant(context, bytesOfBinary(binary), BINARY)
    : constant(context, text, inConnectionCollation(context, TEXT));
}

/** Applies `collation_connection` to the type of a value that the client supplies. */
export function inConnectionCollation(context: Context, type: MysqlType): MysqlType {
  if (type.kind !== "text") return type;
  const changes = context.connectionCollation;
  return changes === null ? type : { ...type, ...changes };
}

/** See `Context.connectionCollation`. */
export function connectionCollationOf(facts: Context["facts"]): Context["connectionCollation"] {
  if (settingOf(facts, "collation_connection") !== undefined) return { collation: "sensitive" };
  return /_as_ci$/i.test(String(facts.variable("collation_connection"))) ? { order: "accents" } : null;
}

export function hexLiteral(context: Context, digits: string): Value {
  return { ...constant(context, Buffer.from(digits, "hex"), BINARY), isHex: true };
}

/** TRUE and FALSE are written as numbers, because `a IS TRUE` in SQLite tests for truth instead of comparing with 1. */
export function keywordLiteral(context: Context, keyword: string): Value {
  return keyword === "NULL"
    ? constant(context, null, NULL)
    : constant(context, keyword === "TRUE" ? 1 : 0, BOOLEAN);
}
