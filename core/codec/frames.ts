/**
 * Encodes a message as self-contained bytes, unlike `pipe/`, whose frames depend on earlier ones. The layout is
 * `[length of the rest][head length][part count][length of each part][head][parts]`, with 32-bit numbers. The
 * head is JSON, and each part is a typed array. A value that JSON cannot represent appears in the head as a
 * placeholder: an object whose only key is the empty string.
 */
import { Buffer } from "node:buffer";

const ARRAYS = { u: Uint32Array, f: Float64Array, b: Uint8Array } as const;
type ArrayType = keyof typeof ARRAYS;

/**
 * A placeholder in the head. It holds one of three things: the type and part index of a typed array, the text
 * of a number or bigint, or the entries of an object that has a special key or holds named SQL parameters.
 */
type Mark = [ArrayType, part: number] | ["number" | "bigint", digits: string] | [
  "record",
  entries: (readonly [string, unknown])[],
];

const LENGTH_BYTES = 4;

/** Encodes a message as a single buffer, which can be embedded in another message. */
export function toBytes(message: object): Uint8Array {
  const parts: Uint8Array[] = [];
  const head = Buffer.from(JSON.stringify(toJson(message, parts)));
  const total = parts.reduce(
    (sum, { length }) => sum + length,
    LENGTH_BYTES * (3 + parts.length) + head.length,
  );
  const frame = Buffer.allocUnsafe(total);
  let at = frame.writeUInt32LE(total - LENGTH_BYTES, 0);
  at = frame.writeUInt32LE(head.length, at);
  at = frame.writeUInt32LE(parts.length, at);
  for (const { length } of parts) at = frame.writeUInt32LE(length, at);
  for (const part of [head, ...parts]) {
    frame.set(part, at);
    at += part.length;
  }
  return frame;
}

/** @param bytes the output of `toBytes`; typed arrays in the result may share its memory */
export function fromBytes({ buffer, byteOffset, length }: Uint8Array): unknown {
  return decodeFrame(Buffer.from(buffer, byteOffset + LENGTH_BYTES, length - LENGTH_BYTES));
}

/** @param isParameters named parameters always use a placeholder, because nodes compare digests of their encoding */
function toJson(value: unknown, parts: Uint8Array[], isParameters = false): unknown {
  if (typeof value === "bigint") return mark(["bigint", String(value)]);
  if (typeof value === "number") {
    if (Number.isFinite(value) && !Object.is(value, -0)) return value;
    return mark(["number", Object.is(value, -0) ? "-0" : String(value)]);
  }
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => toJson(item, parts));
  if (ArrayBuffer.isView(value)) {
    parts.push(new Uint8Array(value.buffer as ArrayBuffer, value.byteOffset, value.byteLength));
    const type = value instanceof Uint32Array ? "u" : value instanceof Float64Array ? "f" : "b";
    return mark([type, parts.length - 1]);
  }
  // An empty key would look like a placeholder, and assigning to `__proto__` would not create a property.
  if (isParameters || Object.hasOwn(value, "") || Object.hasOwn(value, "__proto__")) {
    const entries = Object.entries(value).filter(([, item]) => isParameters || item !== undefined);
    return mark(["record", entries.map(([key, item]) => [key, toJson(item, parts)])]);
  }
  const plain: Record<string, unknown> = {};
  for (const [key, item] of Object.entries(value)) plain[key] = toJson(item, parts, key === "parameters");
  return plain;
}

function mark(what: Mark): { "": Mark } {
  return { "": what };
}

function decodeFrame(frame: Buffer): unknown {
  const headLength = frame.readUInt32LE(0);
  const count = frame.readUInt32LE(LENGTH_BYTES);
  let at = LENGTH_BYTES * (2 + count);
  const head = frame.toString("utf8", at, at += headLength);
  const parts: Buffer[] = [];
  for (let i = 0; i < count; i++) {
    parts.push(frame.subarray(at, at += frame.readUInt32LE(LENGTH_BYTES * (2 + i))));
  }
  return fromJson(JSON.parse(head), parts);
}

/** Replaces placeholders with their values, in place if possible. */
function fromJson(value: unknown, parts: readonly Buffer[]): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      if (typeof value[i] === "object") value[i] = fromJson(value[i], parts);
    }
    return value;
  }
  const record = value as Record<string, unknown>;
  if ("" in record) return fromMark(record[""] as Mark, parts);
  for (const key in record) {
    if (typeof record[key] === "object") record[key] = fromJson(record[key], parts);
  }
  return record;
}

function fromMark(mark: Mark, parts: readonly Buffer[]): unknown {
  switch (mark[0]) {
    case "bigint":
      return BigInt(mark[1]);
    case "number":
      return Number(mark[1]);
    case "record":
      return Object.fromEntries(fromJson(mark[1], parts) as [string, unknown][]);
  }
  const [type, part] = mark;
  const { buffer, byteOffset, length } = parts[part] as Buffer<ArrayBuffer>;
  if (type === "b") return new Uint8Array(buffer, byteOffset, length);
  // Copy the bytes, because a typed array with multi-byte elements must be aligned in its buffer.
  return new ARRAYS[type](buffer.slice(byteOffset, byteOffset + length));
}
