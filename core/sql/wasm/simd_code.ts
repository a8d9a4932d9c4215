/** The instructions and the module layout of the kernels. */
import { type Bytes, FUNCTION_KIND, HEADER, Section, section, text } from "./wasm_binary.ts";

export const [F32, V128, NO_RESULT] = [0x7d, 0x7b, 0x40];
const MEMORY_KIND = 0x02;
const ANY_SIZE = [0, 0];
export const MEMORY_IMPORT: Bytes = [...text("host"), ...text("memory"), MEMORY_KIND, ...ANY_SIZE];
const SIMD = 0xfd;
export const Op = {
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  branch: 0x0c,
  branchIf: 0x0d,
  return: 0x0f,
  call: 0x10,
  localGet: 0x20,
  localSet: 0x21,
  i32LoadByte: 0x2d,
  i32Const: 0x41,
  i32NotEqual: 0x47,
  i32LessUnsigned: 0x49,
  i32Add: 0x6a,
  i32Subtract: 0x6b,
  i32And: 0x71,
  i32Or: 0x72,
  i32ShiftRight: 0x76,
  f32Sqrt: 0x91,
  f32Add: 0x92,
  f32Multiply: 0x94,
  f32Max: 0x97,
  f64Sqrt: 0x9f,
  f64Subtract: 0xa1,
  f64Divide: 0xa3,
  f32FromF64: 0xb6,
  f64FromI32: 0xb7,
  f64FromF32: 0xbb,
} as const;
/** A load ends with its offset. It assumes no alignment, because a blob can start anywhere in a page. */
export const Simd = {
  loadFour: [SIMD, 0x00, 0, 0],
  loadOneAndZeros: [SIMD, 0x5c, 0, 0],
  extractLane: [SIMD, 0x1f],
  add: [SIMD, 0xe4, 0x01],
  subtract: [SIMD, 0xe5, 0x01],
  multiply: [SIMD, 0xe6, 0x01],
  divide: [SIMD, 0xe7, 0x01],
  magnitude: [SIMD, 0xe0, 0x01], // f32x4.abs
  greater: [SIMD, 0xeb, 0x01], // f32x4.pmax
  nearest: [SIMD, 0x6a],
  repeat: [SIMD, 0x13], // f32x4.splat
  toIntegers: [SIMD, 0xf8, 0x01], // i32x4.trunc_sat_f32x4_s
  narrowTo16: [SIMD, 0x85, 0x01],
  narrowTo8: [SIMD, 0x65],
  storeFourBytes: [SIMD, 0x5a, 0, 0, 0], // v128.store32_lane
  loadEightBytes: [SIMD, 0x01, 0, 0], // v128.load8x8_s
  dotPairs: [SIMD, 0xba, 0x01], // i32x4.dot_i16x8_s
  addIntegers: [SIMD, 0xae, 0x01],
  extractInteger: [SIMD, 0x1b],
} as const;

export const get = (local: number): Bytes => [Op.localGet, local];
export const set = (local: number, value: Bytes): Bytes => [...value, Op.localSet, local];

/** `sum += left * right` */
export function addProduct(sum: number, left: number, right: number): Bytes {
  return set(sum, [...get(sum), ...get(left), ...get(right), ...Simd.multiply, ...Simd.add]);
}

/** Combines the four lanes of a local variable, by default into their sum as floats. */
export function total(local: number, op: number = Op.f32Add, extract: Bytes = Simd.extractLane): Bytes {
  const lane = (index: number): Bytes => [...get(local), ...extract, index];
  return [...lane(0), ...[1, 2, 3].flatMap((index) => [...lane(index), op])];
}

type Definition = readonly [type: Bytes, body: Bytes];

function assemble(definitions: Readonly<Record<string, Definition>>): Bytes {
  const functions = Object.values(definitions);
  return [
    ...HEADER,
    ...section(Section.types, functions.map(([type]) => type)),
    ...section(Section.imports, [MEMORY_IMPORT]),
    ...section(Section.functions, functions.map((_, at) => [at])),
    ...section(
      Section.exports,
      Object.keys(definitions).map((name, at) => [...text(name), FUNCTION_KIND, at]),
    ),
    ...section(Section.code, functions.map(([, body]) => body)),
  ];
}

/** Returns a function that binds the defined functions to a memory. They are compiled on first use. */
export function simdModule<Kernel>(
  define: () => Readonly<Record<keyof Kernel, Definition>>,
): (memory: WebAssembly.Memory) => Kernel {
  let compiled: WebAssembly.Module | undefined;
  const kernels = new WeakMap<WebAssembly.Memory, Kernel>();
  return (memory) => {
    let kernel = kernels.get(memory);
    if (kernel === undefined) {
      compiled ??= new WebAssembly.Module(Uint8Array.from(assemble(define())));
      kernel = { ...new WebAssembly.Instance(compiled, { host: { memory } }).exports } as Kernel;
      kernels.set(memory, kernel);
    }
    return kernel;
  };
}
