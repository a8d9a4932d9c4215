import { MsgpackEncoder } from "../../../core/sql/results/msgpack_encoder.ts";

/** Returns the header for a map with `count` keys. `count` must be less than 65,536. */
export function msgpackMapHeader(count: number): Uint8Array {
  return count < 16 ? Uint8Array.of(0x80 | count) : Uint8Array.of(0xde, count >> 8, count & 0xff);
}

/** Encodes an object's keys and values without the map header, omitting undefined values. */
export function msgpackFields(fields: object): Uint8Array {
  const encoder = new MsgpackEncoder();
  writeFields(encoder, fields);
  return encoder.view();
}

/** Counts the keys that `msgpackFields` writes. */
export function countFields(fields: object): number {
  let count = 0;
  for (const value of Object.values(fields)) if (value !== undefined) count++;
  return count;
}

/**
 * Encodes null, booleans, numbers, bigints, strings, bytes, and arrays and plain objects of these. Safe
 * integers use their shortest form and other numbers use float64. Undefined fields are omitted. A bigint
 * beyond 64 bits is written as `{ int64: "…" }`, as in tagged JSON. Throws TypeError for any other type.
 */
export function encodeMsgpack(value: unknown): Uint8Array {
  const encoder = new MsgpackEncoder();
  write(encoder, value);
  return encoder.view();
}

function writeFields(encoder: MsgpackEncoder, fields: object): void {
  for (const [key, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    encoder.key(key);
    write(encoder, value);
  }
}

function write(encoder: MsgpackEncoder, value: unknown): void {
  if (value === null) encoder.null();
  else if (typeof value === "boolean") encoder.boolean(value);
  else if (typeof value === "number") writeNumber(encoder, value);
  else if (typeof value === "bigint") writeBigint(encoder, value);
  else if (typeof value === "string") encoder.string(value);
  else if (value instanceof Uint8Array) encoder.blob(value);
  else if (Array.isArray(value)) {
    encoder.beginArray(value.length);
    for (const item of value) write(encoder, item);
  } else {
    if (typeof value !== "object") throw new TypeError(`Cannot write a ${typeof value} as msgpack`);
    encoder.beginMap(countFields(value));
    writeFields(encoder, value);
  }
}

function writeNumber(encoder: MsgpackEncoder, value: number): void {
  if (!Number.isSafeInteger(value) || Object.is(value, -0)) encoder.real(value);
  else if (value < 2 ** 32) encoder.integer(value);
  else encoder.uint64(BigInt(value));
}

function writeBigint(encoder: MsgpackEncoder, value: bigint): void {
  if (value < -(2n ** 63n) || value >= 2n ** 64n) write(encoder, { int64: String(value) });
  else if (value < 0n) encoder.integer(value);
  else encoder.uint64(value);
}
