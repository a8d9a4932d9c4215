/**
 * Reads `sqlite3_value` structs straight from SQLite's memory, because the API takes up to three calls into
 * WebAssembly for each value. The layout is private to SQLite (`struct sqlite3_value` in `vdbeInt.h`), so
 * `checkRowLayout` compares it with the API.
 */
import { assert } from "../../base/assert.ts";
import { StorageClass } from "../engine.ts";
import type { ValueSink } from "../results/result_writer.ts";
import { toInteger } from "./int64.ts";
import { type SqliteModule, UTF8_ENCODING } from "./sqlite_module.ts";

/** The size of the struct. The values of a row are adjacent. */
export const VALUE_BYTES = 40;
/** The positions of the fields, in 32-bit words. `flags` has 16 bits, and the next byte is the text encoding. */
const Field = { low: 0, high: 1, address: 2, length: 3, flags: 4 } as const;
const Flag = { null: 0x01, text: 0x02, integer: 0x04, real: 0x08, blob: 0x10 } as const;
/** All of `Flag`, a real that is stored as an integer (0x20), and a blob with implied trailing zeros (0x400). */
const TYPE_FLAGS = 0x43f;

/** Encoding a longer value takes enough time to count toward a `WorkLimit`. */
const LONG_BYTES = 64 * 1024;
const REAL = new Float64Array(1);
const REAL_HALVES = new Int32Array(REAL.buffer);

/**
 * Passes the value at `address` to the sink.
 * @returns false, without using the sink, if SQLite must first convert the value, or if it is long
 */
export function writeValue(module: SqliteModule, address: number, sink: ValueSink): boolean {
  const words = module.HEAP32;
  const at = address >>> 2;
  const flags = words[at + Field.flags]!;
  switch (flags & TYPE_FLAGS) {
    case Flag.integer:
      sink.integer(toInteger(words[at + Field.low]!, words[at + Field.high]!));
      return true;
    case Flag.text:
      if ((flags >> 16 & 0xff) !== UTF8_ENCODING || words[at + Field.length]! > LONG_BYTES) return false;
      if (sink.textAt === undefined) sink.text(contents(words, at));
      else {
        const start = words[at + Field.address]! >>> 0;
        sink.textAt(module.HEAPU8, start, start + words[at + Field.length]!);
      }
      return true;
    case Flag.real:
      REAL_HALVES[0] = words[at + Field.low]!;
      REAL_HALVES[1] = words[at + Field.high]!;
      sink.real(REAL[0]!);
      return true;
    case Flag.blob:
      if (words[at + Field.length]! > LONG_BYTES) return false;
      sink.blob(contents(words, at));
      return true;
    case Flag.null:
      sink.null();
      return true;
    default:
      return false;
  }
}

function contents(words: Int32Array, at: number): Uint8Array {
  // The constructor is faster than `subarray`.
  return new Uint8Array(words.buffer, words[at + Field.address]! >>> 0, words[at + Field.length]!);
}

/**
 * Compares the structs of a statement's current row with the results of the API.
 * @throws AssertionError if the build has another layout
 */
export function checkRowLayout(module: SqliteModule, statement: number): void {
  const first = module._sqlite3_column_value(statement, 0);
  for (let column = 0; column < module._sqlite3_column_count(statement); column += 1) {
    const address = first + column * VALUE_BYTES;
    const expect = (type: number, isEqual: () => boolean): void =>
      checkLayout(module._sqlite3_value_type(address) === type && isEqual());
    const number = (type: number) => (value: number | bigint): void =>
      expect(type, () => Object.is(module._sqlite3_value_double(address), Number(value)));
    const bytes = (type: number) => ({ length, byteOffset }: Uint8Array): void =>
      expect(
        type,
        () =>
          module._sqlite3_value_bytes(address) === length &&
          (length === 0 || module._sqlite3_value_blob(address) >>> 0 === byteOffset),
      );
    checkLayout(module._sqlite3_column_value(statement, column) === address);
    writeValue(module, address, {
      null: () => expect(StorageClass.null, () => true),
      integer: number(StorageClass.integer),
      real: number(StorageClass.real),
      text: bytes(StorageClass.text),
      blob: bytes(StorageClass.blob),
    });
  }
}

function checkLayout(isAsExpected: boolean): void {
  assert(isAsExpected, "This SQLite build has an unknown layout of sqlite3_value; update value_struct.ts");
}
