/** Assembles the SIMD code that rounds vectors to 8-bit codes and multiplies codes by a query. */
import { addProduct, F32, get, NO_RESULT, Op, set, Simd, simdModule, total, V128 } from "./simd_code.ts";
import { body, type Bytes, I32, type } from "./wasm_binary.ts";

/** The number of elements in every vector, code and query must be a positive multiple of this. */
export const CODE_STEP = 16;

/** The arguments are addresses, except `scale`. The first two delimit the input. */
export interface CodeKernel {
  /** Returns the largest magnitude among 32-bit floats. */
  largest(vector: number, end: number): number;
  /** Returns the sum of their squares. */
  squares(vector: number, end: number): number;
  /** Writes the nearest multiples of `scale` to `code`, and returns the sum of the squared rounding errors. */
  round(vector: number, end: number, code: number, scale: number): number;
  /** Returns the dot product of 8-bit and 16-bit integers. */
  dot(code: number, end: number, query: number): number;
}

const [INPUT, END, OTHER] = [0, 1, 2];

function advance(local: number, bytes: number): Bytes {
  return set(local, [...get(local), Op.i32Const, bytes, Op.i32Add]);
}

/** Runs `step` for every 16 bytes of the input. */
function forInput(step: Bytes): Bytes {
  const hasMore = [...get(INPUT), ...get(END), Op.i32LessUnsigned];
  return [Op.loop, NO_RESULT, ...step, ...advance(INPUT, 16), ...hasMore, Op.branchIf, 0, Op.end];
}

const loadInput: Bytes = [...get(INPUT), ...Simd.loadFour];

function largest(): Bytes {
  const most = 2;
  const step = set(most, [...get(most), ...loadInput, ...Simd.magnitude, ...Simd.greater]);
  return body([V128], [...forInput(step), ...total(most, Op.f32Max)]);
}

function squares(): Bytes {
  const [x, sum] = [2, 3];
  return body([V128, V128], [...forInput([...set(x, loadInput), ...addProduct(sum, x, x)]), ...total(sum)]);
}

function round(): Bytes {
  const [scale, scales, rounded, x, sum] = [3, 4, 5, 6, 7];
  const narrow = (op: Bytes): Bytes => set(rounded, [...get(rounded), ...get(rounded), ...op]);
  const step = [
    ...set(rounded, [...loadInput, ...get(scales), ...Simd.divide, ...Simd.nearest]),
    ...set(x, [...loadInput, ...get(rounded), ...get(scales), ...Simd.multiply, ...Simd.subtract]),
    ...addProduct(sum, x, x),
    ...set(rounded, [...get(rounded), ...Simd.toIntegers]),
    ...narrow(Simd.narrowTo16),
    ...narrow(Simd.narrowTo8),
    ...[...get(OTHER), ...get(rounded), ...Simd.storeFourBytes],
    ...advance(OTHER, 4),
  ];
  const start = set(scales, [...get(scale), ...Simd.repeat]);
  return body([V128, V128, V128, V128], [...start, ...forInput(step), ...total(sum)]);
}

function dot(): Bytes {
  const sum = 3;
  const withOffset = (load: Bytes, offset: number): Bytes => load.with(-1, offset);
  const eight = (first: number): Bytes => [
    ...[...get(INPUT), ...withOffset(Simd.loadEightBytes, first)],
    ...[...get(OTHER), ...withOffset(Simd.loadFour, 2 * first)],
    ...[...Simd.dotPairs, ...Simd.addIntegers],
  ];
  const step = [...set(sum, [...get(sum), ...eight(0), ...eight(8)]), ...advance(OTHER, 32)];
  return body([V128], [...forInput(step), ...total(sum, Op.i32Add, Simd.extractInteger)]);
}

export const codeKernelFor = simdModule<CodeKernel>(() => ({
  largest: [type([I32, I32], [F32]), largest()],
  squares: [type([I32, I32], [F32]), squares()],
  round: [type([I32, I32, I32, F32], [F32]), round()],
  dot: [type([I32, I32, I32], [I32]), dot()],
}));
