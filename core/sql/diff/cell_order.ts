/** Compares values from two connections in SQLite's sort order (https://sqlite.org/datatype3.html#sort_order). */
import { type EngineStatement, StorageClass } from "../engine.ts";

const RANKS: Readonly<Record<number, number>> = {
  [StorageClass.null]: 0,
  [StorageClass.integer]: 1,
  [StorageClass.real]: 1,
  [StorageClass.text]: 2,
  [StorageClass.blob]: 3,
};

/** SQLite's built-in collations. */
export const COLLATIONS: ReadonlySet<string> = new Set(["BINARY", "NOCASE", "RTRIM"]);

const SPACE = 0x20;

/**
 * Returns a negative number if the value in `a` sorts first.
 *
 * @param collation one of SQLite's three built-in collations; queries cannot use any other
 */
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

/**
 * Whether both type and value are identical: 1 differs from 1.0, and 'a' differs from 'A' regardless of
 * collation.
 */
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
  // Comparing a bigint with a number is exact in JavaScript.
  const x = typeA === StorageClass.integer ? a.columnInteger(column) : a.columnReal(column);
  const y = typeB === StorageClass.integer ? b.columnInteger(column) : b.columnReal(column);
  return x < y ? -1 : x > y ? 1 : 0;
}

/** @param collation one of `COLLATIONS` */
export function compareTexts(a: Uint8Array, b: Uint8Array, collation: string): number {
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

/**
 * Implements the NOCASE collation. As in SQLite, a NUL at the same position in both strings ends the
 * comparison. The string lengths then decide the order.
 */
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
