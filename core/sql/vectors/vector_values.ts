/**
 * libSQL's vector values. A float32 vector is a blob of little-endian floats, or text such as `[1,2.5]`. The
 * error messages are libSQL's, because frameworks match on them.
 */
import type { SqlValue } from "../values.ts";

export type VectorMetric = "cosine" | "l2";

export const ELEMENT_BYTES = 4;
/** libSQL's limit. It also bounds the time of one function call, which SQLite cannot interrupt. */
export const DIMENSIONS_MAX = 65_536;
export const VECTOR_BYTES_MAX = DIMENSIONS_MAX * ELEMENT_BYTES;
export const NUMBER_LENGTH_MAX = 1_024;
const NUMBER = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const SIGNIFICANT_DIGITS = 6;

/** A blob of odd length ends with a byte that gives its element type. */
const FLOAT32_TYPE = 1;
const OTHER_TYPES: Readonly<Record<number, string>> = {
  2: "float64",
  3: "1-bit",
  4: "float8",
  5: "float16",
  6: "bfloat16",
};

/** An invalid argument of a vector function. The message becomes the statement's error. */
export class VectorError extends Error {
  override name = "VectorError";
}

/**
 * Returns the elements of a vector as a plain float32 blob.
 * @throws VectorError
 */
export function toVector(value: SqlValue): Uint8Array {
  if (typeof value === "string") return parseText(value);
  if (value instanceof Uint8Array) return checkBlob(value);
  const isInteger = typeof value === "bigint" || Number.isSafeInteger(value);
  const type = value === null ? "NULL" : isInteger ? "INTEGER" : "FLOAT";
  throw invalid(`unexpected value type: got ${type}, expected TEXT or BLOB`);
}

function checkBlob(blob: Uint8Array): Uint8Array {
  const hasType = blob.length % 2 === 1;
  const type = hasType ? blob.at(-1)! : FLOAT32_TYPE;
  if (type in OTHER_TYPES) {
    throw invalid(`${OTHER_TYPES[type]} vectors are not supported; store float32 vectors`);
  }
  if (type !== FLOAT32_TYPE) throw invalid(`unexpected binary type: ${type}`);
  const elements = hasType ? blob.subarray(0, -1) : blob;
  if (elements.length % ELEMENT_BYTES !== 0) {
    throw invalid(
      `float32 vector blob length must be divisible by 4 (excluding optional 'type'-byte): length=${elements.length}`,
    );
  }
  if (elements.length <= VECTOR_BYTES_MAX) return elements;
  throw invalid(`max size exceeded: ${elements.length / ELEMENT_BYTES} > ${DIMENSIONS_MAX}`);
}

/** Like libSQL, this stops at a NUL character and ignores all whitespace, even inside a number. */
function parseText(value: string): Uint8Array {
  const text = value.split("\0", 1)[0]!.replace(/[\t-\r ]+/g, "");
  if (!text.startsWith("[")) throw invalid("must start with '['");
  const end = text.indexOf("]");
  const numbers = end === 1 ? [] : text.slice(1, end < 0 ? undefined : end).split(",", DIMENSIONS_MAX + 1);
  if (numbers.length > DIMENSIONS_MAX) throw invalid(`max size exceeded ${DIMENSIONS_MAX}`);
  // The last number of an unterminated vector may be incomplete.
  if (end < 0) numbers.pop();
  const vector = new DataView(new ArrayBuffer(numbers.length * ELEMENT_BYTES));
  numbers.forEach((number, position) => {
    if (number.length > NUMBER_LENGTH_MAX) {
      throw invalid(`float string length exceeded ${NUMBER_LENGTH_MAX} characters at position ${position}`);
    }
    if (!NUMBER.test(number)) throw invalid(`invalid float at position ${position}: '${number}'`);
    vector.setFloat32(position * ELEMENT_BYTES, Number(number), true);
  });
  if (end < 0) throw invalid("must end with ']'");
  if (end < text.length - 1) throw invalid("non-space symbols after closing ']' are forbidden");
  return new Uint8Array(vector.buffer);
}

/** Formats the result of `toVector` as text. Like libSQL, it keeps only six significant digits. */
export function formatVector(vector: Uint8Array): string {
  const view = new DataView(vector.buffer, vector.byteOffset, vector.length);
  const elements = Array.from(
    { length: vector.length / ELEMENT_BYTES },
    (_, position) => formatElement(view.getFloat32(position * ELEMENT_BYTES, true)),
  );
  return `[${elements.join(",")}]`;
}

/** Equivalent to `%g` in SQLite's `printf`. */
function formatElement(value: number): string {
  if (!Number.isFinite(value)) return String(value).replace("Infinity", "Inf");
  const rounded = value.toExponential(SIGNIFICANT_DIGITS - 1);
  const [digits, exponent] = rounded.split("e").map(Number) as [number, number];
  if (exponent >= -4 && exponent < SIGNIFICANT_DIGITS) return String(Number(rounded));
  return `${digits}e${exponent < 0 ? "-" : "+"}${String(Math.abs(exponent)).padStart(2, "0")}`;
}

/** The error of a distance function whose operands have these sizes. */
export function differentLengths(aBytes: number, bBytes: number): VectorError {
  const lengths = `${aBytes / ELEMENT_BYTES} != ${bBytes / ELEMENT_BYTES}`;
  return new VectorError(`vector_distance: vectors must have the same length: ${lengths}`);
}

function invalid(reason: string): VectorError {
  return new VectorError(`vector: ${reason}`);
}
