import { LIMITS } from "../../base/limits.ts";
import { type EngineStatement, type RowChange, StorageClass } from "../engine.ts";
import type { DiffValue, RowDiff } from "./diff_types.ts";

/** The estimated response size of each row and each value, excluding string and blob contents. */
const ROW_BYTES = 64;
const VALUE_BYTES = 16;

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Copies the rows for one response out of SQLite and tracks the remaining byte budget. */
export class RowCopies {
  #bytesLeft: number;

  constructor(bytesMax: number) {
    this.#bytesLeft = bytesMax;
  }

  get isFull(): boolean {
    return this.#bytesLeft <= 0;
  }

  copy(
    change: RowChange,
    from: EngineStatement,
    to: EngineStatement,
    columns: readonly number[],
    differs: readonly number[],
  ): RowDiff {
    this.#bytesLeft -= ROW_BYTES;
    const before = change === "added" ? null : columns.map((column) => this.#value(from, column));
    const after = change === "removed" ? null : columns.map((column) => this.#value(to, column));
    return { change, before, after, differs };
  }

  #value(row: EngineStatement, column: number): DiffValue {
    this.#bytesLeft -= VALUE_BYTES;
    switch (row.columnType(column)) {
      case StorageClass.integer:
        return row.columnInteger(column);
      case StorageClass.real: {
        const real = row.columnReal(column);
        return Number.isSafeInteger(real) ? { real } : real;
      }
      case StorageClass.text:
        return this.#cut(row.columnText(column), decode);
      case StorageClass.blob:
        return this.#cut(row.columnBlob(column), (bytes) => bytes.slice());
      default:
        return null;
    }
  }

  #cut(whole: Uint8Array, copy: (bytes: Uint8Array, isCut: boolean) => string | Uint8Array): DiffValue {
    const bytes = whole.subarray(0, LIMITS.diffValueBytesMax);
    this.#bytesLeft -= bytes.length;
    const isCut = bytes.length < whole.length;
    return isCut ? { begins: copy(bytes, true), bytes: whole.length } : copy(bytes, false);
  }
}

/** Decodes UTF-8. If truncation split the last character, that character is dropped. */
function decode(bytes: Uint8Array, isCut: boolean): string {
  const text = UTF8.decode(bytes);
  return isCut ? text.replace(/\ufffd$/, "") : text;
}
