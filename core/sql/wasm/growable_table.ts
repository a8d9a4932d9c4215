import { HEADER_BYTES, readUnsigned } from "./own_stack.ts";

const TABLE_SECTION = 4;
const HAS_MAXIMUM = 1;

/**
 * Raises the maximum size of a module's function table by patching the binary in place. wa-sqlite's table is
 * full, but each collation needs its own entry. The new maximum is the largest number that can be encoded in
 * as many bytes as the old maximum.
 */
export function letTableGrow<Bytes extends Uint8Array>(wasm: Bytes): Bytes {
  for (let position = HEADER_BYTES; position < wasm.length;) {
    const size = readUnsigned(wasm, position + 1);
    // The section holds the number of tables, the element type, the limit flags, the minimum and the maximum.
    if (wasm[position] === TABLE_SECTION && wasm[size.next + 2] === HAS_MAXIMUM) {
      const start = readUnsigned(wasm, size.next + 3).next;
      const end = readUnsigned(wasm, start).next;
      wasm.fill(0xff, start, end - 1).fill(0x7f, end - 1, end);
    }
    position = size.next + size.value;
  }
  return wasm;
}
