/** SQLite's order of values (https://sqlite.org/datatype3.html#sort_order), between the rows of two connections. */
import { type EngineStatement, StorageClass } from "../engine.ts";

const RANKS: Readonly<Record<number, number>> = {
  [StorageClass.null]: 0,
  [StorageClass.integer]: 1,
  [StorageClass.real]: 1,
  [StorageClass.text]: 2,
  [StorageClass.blob]: 3,
};

const SPACE = 0x20;

/** Negative when the value of `a` comes first. @param collation one of SQLite's own three: no query runs with another */
export function compareCells(
  a: EngineStatement,
  b: EngineStatement,
  column: number,
  collation: string,
): number {
  const typeA = a.columnType(column);
  const typeB = b.columnType(column);
  return RANKS[typeA]! - RANKS[typeB]! || compareOfRank(a, typeA, b, typeB, column, collation);
}

/** The same type and the same value: 1 is not 1.0, and 'a' is not 'A' in any collation. */
export function isSameCell(a: EngineStatement, b: EngineStatement, column: number): boolean {
  const type = a.columnType(column);
  return type === b.columnType(column) && compareOfRank(a, type, b, type, column, "BINARY") === 0;
}

function compareOfRank(
  a: EngineStatement,
  typeA: number,
  b: EngineStatement,
  typeB: number,
  column: number,
  collation: string,
): number {
  if (typeA === StorageClass.null) return 0;
  if (typeA === StorageClass.blob) return compareBytes(a.columnBlob(column), b.columnBlob(column));
  if (typeA === StorageClass.text) return compareTexts(a.columnText(column), b.columnText(column), collation);
  // JavaScript compares a bigint with a number exactly.
  const x = typeA === StorageClass.integer ? a.columnInteger(column) : a.columnReal(column);
  const y = typeB === StorageClass.integer ? b.columnInteger(column) : b.columnReal(column);
  return x < y ? -1 : x > y ? 1 : 0;
}

function compareTexts(a: Uint8Array, b: Uint8Array, collation: string): number {
  if (collation === "NOCASE") return compareWithoutCase(a, b);
  return collation === "RTRIM" ? compareBytes(trimmed(a), trimmed(b)) : compareBytes(a, b);
}

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    if (a[i] !== b[i]) return a[i]! - b[i]!;
  }
  return a.length - b.length;
}

/** Behind a NUL that both have, SQLite looks at the lengths only. */
function compareWithoutCase(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const difference = lower(a[i]!) - lower(b[i]!);
    if (difference !== 0) return difference;
    if (a[i] === 0) break;
  }
  return a.length - b.length;
}

function lower(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte;
}

function trimmed(text: Uint8Array): Uint8Array {
  return text.subarray(0, text.findLastIndex((byte) => byte !== SPACE) + 1);
}
