/** Encodes the parts of a WebAssembly module (https://webassembly.github.io/spec/core/binary/). */

export type Bytes = readonly number[];

/** The magic number and the format version. */
export const HEADER: Bytes = [0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00];
export const I32 = 0x7f;
export const FUNCTION_KIND = 0x00;
export const Section = { types: 1, imports: 2, functions: 3, globals: 6, exports: 7, code: 10 } as const;
const FUNCTION_TYPE = 0x60;
const END = 0x0b;

/** @param locals the type of each local variable */
export function body(locals: Bytes, code: Bytes): Bytes {
  const content = [...unsigned(locals.length), ...locals.flatMap((local) => [1, local]), ...code, END];
  return [...unsigned(content.length), ...content];
}

export function type(parameters: Bytes, results: Bytes): Bytes {
  return [FUNCTION_TYPE, ...unsigned(parameters.length), ...parameters, results.length, ...results];
}

export function section(id: number, items: readonly Bytes[]): Bytes {
  const content = [...unsigned(items.length), ...items.flat()];
  return [id, ...unsigned(content.length), ...content];
}

export function text(value: string): Bytes {
  return [...unsigned(value.length), ...new TextEncoder().encode(value)];
}

/** Encodes a value as unsigned LEB128. */
export function unsigned(value: number): Bytes {
  return value < 0x80 ? [value] : [value & 0x7f | 0x80, ...unsigned(value >>> 7)];
}
