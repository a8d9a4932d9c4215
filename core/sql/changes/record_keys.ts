/** Decodes keys from SQLite records, and orders them as SQLite does. */
import { Buffer } from "node:buffer";
import { compareTexts } from "../diff/cell_order.ts";
import type { KeyColumn } from "../diff/compared_database.ts";
import { type BtreeFile, type Cell, narrowed, type TextEncoding, Varints } from "./btree_file.ts";

/** Text keeps its stored bytes, which may be invalid in the database's encoding. */
export type StoredValue = null | number | bigint | { readonly text: Uint8Array } | Uint8Array;

/** The sizes of the serial types below 12. Type 7 is a REAL, and types 8 and 9 are the integers 0 and 1. */
const FIXED_BYTES = [0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0];

/** A value's serial type, and its range in the record. */
interface Field {
  readonly type: number;
  readonly from: number;
  readonly to: number;
}

/** Returns a record's fields through position `last`. A row that is older than a column lacks its field. */
export function fieldsOf(file: BtreeFile, cell: Cell, last: number): Field[] {
  const start = new Varints(cell.local, 0);
  const headerBytes = Math.min(start.next(), cell.size);
  const header = new Varints(file.record(cell, headerBytes), start.at);
  const fields: Field[] = [];
  let end = headerBytes;
  while (header.at < headerBytes && fields.length <= last) {
    const type = header.next();
    fields.push({ type, from: end, to: end += type < 12 ? FIXED_BYTES[type]! : Math.floor((type - 12) / 2) });
  }
  return fields;
}

/** Returns the record's values at the given positions. A missing value is NULL. */
export function storedValues(file: BtreeFile, cell: Cell, positions: readonly number[]): StoredValue[] {
  const fields = fieldsOf(file, cell, positions.reduce((a, b) => Math.max(a, b), 0));
  const record = file.record(cell, fields.at(-1)?.to ?? 0);
  return positions.map((position) => {
    const field = fields[position];
    if (field === undefined || field.to > record.length) return null;
    return decode(field.type, record.subarray(field.from, field.to));
  });
}

function decode(type: number, bytes: Uint8Array): StoredValue {
  if (type >= 12) return type % 2 === 0 ? bytes : { text: bytes };
  if (bytes.length === 0) return type === 8 || type === 9 ? type - 8 : null;
  if (bytes.length < 8) return bytes.reduce((sum, byte) => sum * 256 + byte, bytes[0]! < 0x80 ? 0 : -1);
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  return type === 7 ? view.getFloat64(0) : narrowed(view.getBigInt64(0));
}

export function compareKeys(
  a: readonly StoredValue[],
  b: readonly StoredValue[],
  columns: readonly KeyColumn[],
  encoding: TextEncoding,
): number {
  for (let i = 0; i < columns.length; i++) {
    const { collation, isDescending } = columns[i]!;
    const order = compareValues(a[i]!, b[i]!, collation, encoding);
    if (order !== 0) return isDescending ? -order : order;
  }
  return 0;
}

function compareValues(a: StoredValue, b: StoredValue, collation: string, encoding: TextEncoding): number {
  if (a === null || b === null || rank(a) !== rank(b)) return rank(a) - rank(b);
  if (typeof a !== "object" || typeof b !== "object") return a < b ? -1 : a > b ? 1 : 0;
  if (!("text" in a && "text" in b)) return Buffer.compare(a as Uint8Array, b as Uint8Array);
  // BINARY compares the stored bytes, whereas the other collations always compare UTF-8.
  if (encoding === "utf-8" || collation === "BINARY") return compareTexts(a.text, b.text, collation);
  const utf8 = (text: Uint8Array) => Buffer.from(new TextDecoder(encoding, { ignoreBOM: true }).decode(text));
  return compareTexts(utf8(a.text), utf8(b.text), collation);
}

function rank(value: StoredValue): number {
  return value === null ? 0 : typeof value !== "object" ? 1 : "text" in value ? 2 : 3;
}
