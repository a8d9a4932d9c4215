/**
 * Assembles the SIMD code that computes vector distances directly in a SQLite instance's memory. It only
 * reads that memory and keeps no state, so it serves whichever session occupies the instance.
 *
 * Like libSQL, it sums 32-bit floats. It keeps four partial sums, so the last digits can differ from libSQL's
 * for more than four dimensions. WebAssembly arithmetic is deterministic, so all nodes get the same result.
 */
import type { VectorMetric } from "../vectors/vector_values.ts";
import { body, type Bytes, FUNCTION_KIND, HEADER, I32, Section, section, text, type } from "./wasm_binary.ts";

/** Each function takes the addresses of two vectors and their common size, which must be a multiple of 4. */
type VectorKernel = Readonly<Record<VectorMetric, (a: number, b: number, bytes: number) => number>>;

const [F32, V128] = [0x7d, 0x7b];
const MEMORY_KIND = 0x02;
const NO_RESULT = 0x40;
const SIMD = 0xfd;
const Op = {
  block: 0x02,
  loop: 0x03,
  end: 0x0b,
  branch: 0x0c,
  branchIf: 0x0d,
  localGet: 0x20,
  localSet: 0x21,
  i32Const: 0x41,
  i32LessUnsigned: 0x49,
  i32Add: 0x6a,
  i32Subtract: 0x6b,
  f32Sqrt: 0x91,
  f32Add: 0x92,
  f32Multiply: 0x94,
  f64Sqrt: 0x9f,
  f64Subtract: 0xa1,
  f64Divide: 0xa3,
  f32FromF64: 0xb6,
  f64FromI32: 0xb7,
  f64FromF32: 0xbb,
} as const;
/** The loads assume no alignment, because a blob can start anywhere in a page. */
const Simd = {
  loadFour: [SIMD, 0x00, 0, 0],
  loadOneAndZeros: [SIMD, 0x5c, 0, 0],
  extractLane: [SIMD, 0x1f],
  add: [SIMD, 0xe4, 0x01],
  subtract: [SIMD, 0xe5, 0x01],
  multiply: [SIMD, 0xe6, 0x01],
} as const;
/** The three parameters, the current elements of both vectors, and the sums of their products. */
const Local = { a: 0, b: 1, bytes: 2, x: 3, y: 4, xy: 5, xx: 6, yy: 7 } as const;
const LOCAL_TYPES = [V128, V128, V128, V128, V128];

const get = (local: number): Bytes => [Op.localGet, local];
const set = (local: number, value: Bytes): Bytes => [...value, Op.localSet, local];

/** `sum += left * right` */
function addProduct(sum: number, left: number, right: number): Bytes {
  return set(sum, [...get(sum), ...get(left), ...get(right), ...Simd.multiply, ...Simd.add]);
}

/** Adds up the four lanes of `sum`. */
function total(sum: number): Bytes {
  const lane = (index: number): Bytes => [...get(sum), ...Simd.extractLane, index];
  return [...lane(0), ...[1, 2, 3].flatMap((index) => [...lane(index), Op.f32Add])];
}

/** Loads `x` and `y` and runs `step`, for as long as `stepBytes` remain. */
function loop(stepBytes: number, load: Bytes, step: Bytes): Bytes {
  const advance = (local: number, op: number): Bytes =>
    set(local, [...get(local), Op.i32Const, stepBytes, op]);
  return [
    ...[Op.block, NO_RESULT, Op.loop, NO_RESULT],
    ...[...get(Local.bytes), Op.i32Const, stepBytes, Op.i32LessUnsigned, Op.branchIf, 1],
    ...set(Local.x, [...get(Local.a), ...load]),
    ...set(Local.y, [...get(Local.b), ...load]),
    ...step,
    ...advance(Local.a, Op.i32Add),
    ...advance(Local.b, Op.i32Add),
    ...advance(Local.bytes, Op.i32Subtract),
    ...[Op.branch, 0, Op.end, Op.end],
  ];
}

/** Runs `step` on four elements at a time, and then on each remaining element. */
function forAllElements(step: Bytes): Bytes {
  return [...loop(16, Simd.loadFour, step), ...loop(4, Simd.loadOneAndZeros, step)];
}

/** `1 - xy / sqrt(xx * yy)`, with libSQL's precision at each step. */
function cosine(): Bytes {
  const { x, y, xy, xx, yy } = Local;
  return [
    ...forAllElements([...addProduct(xy, x, y), ...addProduct(xx, x, x), ...addProduct(yy, y, y)]),
    ...[Op.i32Const, 1, Op.f64FromI32],
    ...[...total(xy), Op.f64FromF32],
    ...[...total(xx), ...total(yy), Op.f32Multiply, Op.f64FromF32, Op.f64Sqrt],
    ...[Op.f64Divide, Op.f64Subtract, Op.f32FromF64],
  ];
}

/** The square root of the sum of `(x - y)²`. */
function l2(): Bytes {
  const { x, y, xx } = Local;
  const difference = set(x, [...get(x), ...get(y), ...Simd.subtract]);
  return [...forAllElements([...difference, ...addProduct(xx, x, x)]), ...total(xx), Op.f32Sqrt];
}

function assemble(): Bytes {
  const anySize = [0, 0];
  return [
    ...HEADER,
    ...section(Section.types, [type([I32, I32, I32], [F32])]),
    ...section(Section.imports, [[...text("sqlite"), ...text("memory"), MEMORY_KIND, ...anySize]]),
    ...section(Section.functions, [[0], [0]]),
    ...section(Section.exports, [[...text("cosine"), FUNCTION_KIND, 0], [...text("l2"), FUNCTION_KIND, 1]]),
    ...section(Section.code, [body(LOCAL_TYPES, cosine()), body(LOCAL_TYPES, l2())]),
  ];
}

let compiled: WebAssembly.Module | undefined;
const kernels = new WeakMap<WebAssembly.Memory, VectorKernel>();

/** Returns the kernel for one instance's memory. Never store it: a session can move to another instance. */
export function kernelFor(memory: WebAssembly.Memory): VectorKernel {
  let kernel = kernels.get(memory);
  if (kernel === undefined) {
    compiled ??= new WebAssembly.Module(Uint8Array.from(assemble()));
    kernel = { ...new WebAssembly.Instance(compiled, { sqlite: { memory } }).exports } as VectorKernel;
    kernels.set(memory, kernel);
  }
  return kernel;
}
