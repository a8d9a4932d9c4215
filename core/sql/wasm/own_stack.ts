/**
 * Gives an instance a stack that cannot overflow into its data.
 *
 * In both builds, the 512 KiB C stack sits directly above SQLite's static data and has no overflow check, so
 * a chain of 600 triggers can overwrite that data. V8 does check its own stack, and every C call uses part of
 * that as well. The C stack is therefore made large enough that V8's stack always overflows first. The
 * resulting RangeError kills the instance (promise 7).
 */
import { assert } from "../../base/assert.ts";

/**
 * In measurements, the C stack had never grown beyond 1 MiB by the time V8's stack overflowed. Allocating
 * eight times as much leaves a margin for code with smaller V8 frames. Untouched pages use no memory.
 */
export const STACK_BYTES = 8 * 1024 * 1024;
const STACK_ALIGNMENT = 16;
const STACK_POINTER = "walraft_stack_pointer";

const HEADER_BYTES = 8;
const GLOBAL_SECTION = 6;
const EXPORT_SECTION = 7;
const GLOBAL_KIND = 3;
const I32 = 0x7f;
const MUTABLE = 1;

/**
 * Returns a copy of the module that also exports its first global, which LLVM always uses as the stack
 * pointer.
 *
 * @throws Error if the module has a different layout
 */
export function exposeStackPointer(wasm: Uint8Array): Uint8Array<ArrayBuffer> {
  let position = HEADER_BYTES;
  let hasStackPointer = false;
  while (position < wasm.length) {
    const start = position;
    const id = wasm[position]!;
    const size = readUnsigned(wasm, position + 1);
    const end = size.next + size.value;
    if (id === GLOBAL_SECTION) {
      const content = readUnsigned(wasm, size.next).next;
      hasStackPointer = wasm[content] === I32 && wasm[content + 1] === MUTABLE;
    }
    if (id === EXPORT_SECTION) {
      assert(hasStackPointer, "The first global of this SQLite build is not a stack pointer");
      const count = readUnsigned(wasm, size.next);
      const name = new TextEncoder().encode(STACK_POINTER);
      const content = [...unsigned(count.value + 1), ...wasm.subarray(count.next, end)];
      content.push(name.length, ...name, GLOBAL_KIND, 0);
      const section = [id, ...unsigned(content.length), ...content];
      const result = new Uint8Array(wasm.length + section.length - (end - start));
      result.set(wasm.subarray(0, start));
      result.set(section, start);
      result.set(wasm.subarray(end), start + section.length);
      return result;
    }
    position = end;
  }
  throw new Error("This SQLite build exports nothing");
}

/** Must be called before any other code runs in the instance. */
export function moveStack(exports: WebAssembly.Exports, allocate: (bytes: number) => number): void {
  const bottom = allocate(STACK_BYTES);
  assert(bottom !== 0, "Cannot allocate SQLite's stack: out of memory");
  const top = bottom + STACK_BYTES;
  (exports[STACK_POINTER] as WebAssembly.Global).value = top - top % STACK_ALIGNMENT;
}

function readUnsigned(bytes: Uint8Array, position: number): { value: number; next: number } {
  let value = 0;
  for (let [next, shift] = [position, 0];; next += 1, shift += 7) {
    const byte = bytes[next] ?? 0;
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return { value, next: next + 1 };
  }
}

/** Encodes a value as unsigned LEB128. */
function unsigned(value: number): readonly number[] {
  return value < 0x80 ? [value] : [value & 0x7f | 0x80, ...unsigned(value >>> 7)];
}
