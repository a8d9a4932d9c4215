/**
 * Assembles the SIMD code that computes vector distances directly in a SQLite instance's memory. It only
 * reads that memory and keeps no state, so it serves whichever session occupies the instance.
 *
 * Like libSQL, it sums 32-bit floats. It keeps four partial sums, so the last digits can differ from libSQL's
 * for more than four dimensions. WebAssembly arithmetic is deterministic, so all nodes get the same result.
 */
import type { VectorMetric } from "../vectors/vector_values.ts";
import { addProduct, F32, get, NO_RESULT, Op, set, Simd, simdModule, total, V128 } from "./simd_code.ts";
import { body, type Bytes, I32, type } from "./wasm_binary.ts";

/** Each function takes the addresses of two vectors and their common size, which must be a multiple of 4. */
type VectorKernel = Readonly<Record<VectorMetric, (a: number, b: number, bytes: number) => number>>;

/** The three parameters, the current elements of both vectors, and the sums of their products. */
const Local = { a: 0, b: 1, bytes: 2, x: 3, y: 4, xy: 5, xx: 6, yy: 7 } as const;
const LOCAL_TYPES = [V128, V128, V128, V128, V128];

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

/** Returns the kernel for one instance's memory. Never store it: a session can move to another instance. */
export const kernelFor = simdModule<VectorKernel>(() => {
  const signature = type([I32, I32, I32], [F32]);
  return { cosine: [signature, body(LOCAL_TYPES, cosine())], l2: [signature, body(LOCAL_TYPES, l2())] };
});
