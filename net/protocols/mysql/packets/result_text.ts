/** Examines the strings in an encoded result. */
import { Buffer, isAscii } from "node:buffer";
import { HEAD_BYTES, PACKET_BYTES_MAX } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";
import { BINARY_CHARSET, ColumnType } from "./protocol.ts";
import { NULL_VALUE } from "./result_writer.ts";

/** The sizes of the values that a binary row holds without a length. */
const FIXED_BYTES: Readonly<Partial<Record<number, number>>> = {
  [ColumnType.tiny]: 1,
  [ColumnType.short]: 2,
  [ColumnType.year]: 2,
  [ColumnType.middle]: 4,
  [ColumnType.long]: 4,
  [ColumnType.float]: 4,
  [ColumnType.longLong]: 8,
  [ColumnType.double]: 8,
};
/** A column definition starts with the catalog, the database and two table names. */
const NAMES_BEFORE_COLUMN = 4;

/**
 * Whether all column names and text values are ASCII.
 * @param bytes packets from `MysqlResultWriter`
 */
export function hasOnlyAscii(bytes: Uint8Array, isPrepared: boolean): boolean {
  const [head, ...payloads] = payloadsOf(bytes);
  const columns = payloads.slice(0, head!.count()).map((reader) => {
    for (let at = 0; at < NAMES_BEFORE_COLUMN; at += 1) reader.counted();
    const name = reader.counted();
    reader.counted();
    reader.skip(1);
    const charset = reader.u16();
    reader.skip(4);
    return { name, charset, type: reader.u8() };
  });
  const isAsciiRow = (row: PayloadReader): boolean => {
    const nulls = isPrepared ? row.bytes(1 + ((columns.length + 9) >> 3)).subarray(1) : undefined;
    return columns.every(({ charset, type }, at) => {
      if (nulls === undefined) {
        if (row.u8() === NULL_VALUE) return true;
        row.back(1);
      } else if ((nulls[(at + 2) >> 3]! & (1 << ((at + 2) & 7))) !== 0) return true;
      const size = isPrepared ? FIXED_BYTES[type] : undefined;
      const value = size === undefined ? row.counted() : row.bytes(size);
      return (charset === BINARY_CHARSET && type !== ColumnType.json) || isAscii(value);
    });
  };
  // The rows are between two EOF packets.
  return columns.every(({ name }) => isAscii(name)) &&
    payloads.slice(columns.length + 1, -1).every(isAsciiRow);
}

function* payloadsOf(bytes: Uint8Array): Iterable<PayloadReader> {
  const reader = new PayloadReader(bytes);
  const parts: Uint8Array[] = [];
  while (reader.left > 0) {
    const [low, middle, high] = reader.bytes(HEAD_BYTES);
    const part = reader.bytes(low! | (middle! << 8) | (high! << 16));
    if (part.length === PACKET_BYTES_MAX) parts.push(part);
    else yield new PayloadReader(parts.length === 0 ? part : Buffer.concat([...parts.splice(0), part]));
  }
}
