/**
 * Assembles a collation that compares ASCII text in WebAssembly. A sort compares each row many times, and a call
 * into JavaScript costs more than the comparison.
 */
import { get, MEMORY_IMPORT, NO_RESULT, Op, set } from "./simd_code.ts";
import { body, type Bytes, FUNCTION_KIND, HEADER, I32, Section, section, text, type } from "./wasm_binary.ts";

/**
 * The parameters of a SQLite collation, and then the local variables. `TABLE` is the address of a byte with the
 * collation's index in `ConnectionCallbacks.collations`, which is followed by its `asciiRanks`.
 */
const [TABLE, A_LENGTH, A, B_LENGTH, B, AT, LEFT, RIGHT, DIFFERENCE] = [0, 1, 2, 3, 4, 5, 6, 7, 8];
const FALLBACK_FUNCTION = 0;
const OWN_FUNCTION = 1;
/** The kernel counts no steps, so JavaScript compares longer strings. */
const LONG_BYTES_LOG2 = 8;

const loadByte = (address: Bytes, offset = 0): Bytes => [...address, Op.i32LoadByte, 0, offset];
const apply = (op: number, left: number, right: number): Bytes => [...get(left), ...get(right), op];
const when = (condition: Bytes, code: Bytes): Bytes => [...condition, Op.if, NO_RESULT, ...code, Op.end];
const rankOf = (byte: number): Bytes => loadByte(apply(Op.i32Add, TABLE, byte), 1);

function compare(): Bytes {
  const isNotAscii = [...apply(Op.i32Or, LEFT, RIGHT), Op.i32Const, 7, Op.i32ShiftRight];
  const fallBack = [
    ...loadByte(get(TABLE)),
    ...[A_LENGTH, A, B_LENGTH, B].flatMap(get),
    Op.call,
    FALLBACK_FUNCTION,
  ];
  const hasMore = [
    ...apply(Op.i32LessUnsigned, AT, A_LENGTH),
    ...apply(Op.i32LessUnsigned, AT, B_LENGTH),
    Op.i32And,
  ];
  const step = [
    ...set(LEFT, loadByte(apply(Op.i32Add, A, AT))),
    ...set(RIGHT, loadByte(apply(Op.i32Add, B, AT))),
    ...when(apply(Op.i32NotEqual, LEFT, RIGHT), [
      ...when(isNotAscii, [...fallBack, Op.return]),
      ...set(DIFFERENCE, [...rankOf(LEFT), ...rankOf(RIGHT), Op.i32Subtract]),
      ...when(get(DIFFERENCE), [...get(DIFFERENCE), Op.return]),
    ]),
    ...set(AT, [...get(AT), Op.i32Const, 1, Op.i32Add]),
  ];
  const loop = [Op.loop, NO_RESULT, ...when(hasMore, [...step, Op.branch, 1]), Op.end];
  const isLong = [...get(A_LENGTH), Op.i32Const, LONG_BYTES_LOG2, Op.i32ShiftRight];
  const start = when(isLong, [...fallBack, Op.return]);
  return body([I32, I32, I32, I32], [...start, ...loop, ...apply(Op.i32Subtract, A_LENGTH, B_LENGTH)]);
}

/**
 * Compiles the kernel, which exports `collateAscii`. It imports `host.memory`, and `host.collate` for strings that
 * are long or differ in a byte outside ASCII.
 */
export function compileCollationKernel(): WebAssembly.Module {
  return new WebAssembly.Module(Uint8Array.from([
    ...HEADER,
    ...section(Section.types, [type([I32, I32, I32, I32, I32], [I32])]),
    ...section(Section.imports, [MEMORY_IMPORT, [...text("host"), ...text("collate"), FUNCTION_KIND, 0]]),
    ...section(Section.functions, [[0]]),
    ...section(Section.exports, [[...text("collateAscii"), FUNCTION_KIND, OWN_FUNCTION]]),
    ...section(Section.code, [compare()]),
  ]));
}
