/**
 * Gives a SQLite instance a C stack that cannot overflow into the instance's data.
 *
 * In both builds, the default 512 KiB C stack sits directly above SQLite's static data and has no overflow
 * check. A chain of 600 triggers can overwrite that data.
 *
 * Every C call also uses V8's native stack, which does have an overflow check. The new C stack is so large
 * that V8's stack always overflows first. V8 then throws a RangeError, which kills the instance (promise 7).
 */
import { assert } from "../../base/assert.ts";
import { I32, unsigned } from "./wasm_binary.ts";

/**
 * The size of the C stack. In measurements, V8's stack always overflowed before the C stack exceeded 1 MiB.
 * Eight times that size leaves a margin for code that uses less of V8's stack per call. Untouched pages use
 * no memory.
 */
export const STACK_BYTES = 8 * 1024 * 1024;
const STACK_ALIGNMENT = 16;
const STACK_POINTER = "walraft_stack_pointer";

export const HEADER_BYTES = 8;
const GLOBAL_SECTION = 6;
const EXPORT_SECTION = 7;
const GLOBAL_KIND = 3;
const MUTABLE = 1;

/**
 * Returns a copy of the module that also exports the stack pointer. LLVM always stores the stack pointer in
 * the first global.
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
  stackPointerOf(exports).value = top - top % STACK_ALIGNMENT;
}

export function stackPointerOf(exports: WebAssembly.Exports): WebAssembly.Global {
  return exports[STACK_POINTER] as WebAssembly.Global;
}

/** Decodes the unsigned LEB128 number at `position`, and returns the position after it. */
export function readUnsigned(bytes: Uint8Array, position: number): { value: number; next: number } {
  let value = 0;
  for (let [next, shift] = [position, 0];; next += 1, shift += 7) {
    const byte = bytes[next] ?? 0;
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return { value, next: next + 1 };
  }
}
