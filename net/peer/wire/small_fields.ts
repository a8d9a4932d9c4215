/**
 * Encodes and decodes control parts that hold at most 15 booleans and 32-bit unsigned integers, as nearly all
 * Raft messages do. The bytes equal the MessagePack library's, whose setup costs more than such a message.
 */
import { pooledBytes } from "../../../core/base/collections/byte_pool.ts";

const FIELD_COUNT_MAX = 15;
const ARRAY = 0x90;
const FALSE = 0xc2;
const TRUE = 0xc3;
/** The tags of integers with two and four bytes follow this one. */
const UINT8 = 0xcc;

/** The number of bytes after an integer's tag. */
function widthOf(value: number): number {
  return value < 0x80 ? 0 : value < 0x100 ? 1 : value < 0x1_0000 ? 2 : 4;
}

/** Returns undefined if the fields need the library. */
export function encodeSmallFields(fields: readonly unknown[]): Uint8Array | undefined {
  if (fields.length > FIELD_COUNT_MAX) return undefined;
  let length = 1 + fields.length;
  for (const field of fields) {
    if (typeof field === "number" && field >>> 0 === field) length += widthOf(field);
    else if (typeof field !== "boolean") return undefined;
  }
  const bytes = pooledBytes(length);
  let at = 0;
  bytes[at++] = ARRAY + fields.length;
  for (const field of fields) {
    if (typeof field !== "number") {
      bytes[at++] = field ? TRUE : FALSE;
      continue;
    }
    let width = widthOf(field);
    bytes[at++] = width === 0 ? field : UINT8 + (width >> 1);
    while (width-- > 0) bytes[at++] = field >>> 8 * width;
  }
  return bytes;
}

/** Returns undefined if the bytes need the library, which includes all malformed input. */
export function decodeSmallFields(bytes: Uint8Array): unknown[] | undefined {
  const fields: unknown[] = [];
  for (let at = 1; at < bytes.length;) {
    if (fields.length === FIELD_COUNT_MAX) return undefined;
    const tag = bytes[at++]!;
    if (tag < 0x80) fields.push(tag);
    else if (tag === FALSE || tag === TRUE) fields.push(tag === TRUE);
    else {
      const end = at + (1 << tag - UINT8);
      if (tag < UINT8 || tag > UINT8 + 2 || end > bytes.length) return undefined;
      let value = 0;
      while (at < end) value = value * 256 + bytes[at++]!;
      fields.push(value);
    }
  }
  return bytes[0] === ARRAY + fields.length ? fields : undefined;
}
