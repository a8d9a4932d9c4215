/**
 * Assembles a small WebAssembly adapter between JavaScript and a SQLite instance that uses native 64-bit
 * integers.
 *
 * JavaScript would receive these integers as BigInts, at the cost of one allocation per page read. The
 * adapter instead splits each integer into two 32-bit halves, low half first. It also gives JavaScript
 * functions a WebAssembly type, so that they can be stored in C's table of function pointers.
 */
import {
  body,
  type Bytes,
  FUNCTION_KIND,
  HEADER,
  I32,
  Section,
  section,
  text,
  type,
  unsigned,
} from "./wasm_binary.ts";

/**
 * Parameter types, a colon and an optional result type, where `i` is 32 bits and `I` is 64 bits. Examples:
 * `iiI:i`, `i:I`, `i:`.
 */
export type Signature = string;

interface AdaptedFunctions {
  /** C functions that JavaScript calls. */
  readonly calls: Readonly<Record<string, Signature>>;
  /** JavaScript functions that C calls. Their results must be 32 bits wide. */
  readonly callbacks: Readonly<Record<string, Signature>>;
}

interface FunctionPair {
  readonly group: "calls" | "callbacks";
  readonly name: string;
  readonly parameters: string;
  readonly result: string;
}

const I64 = 0x7e;
const Op = {
  end: 0x0b,
  call: 0x10,
  localGet: 0x20,
  localTee: 0x22,
  globalGet: 0x23,
  globalSet: 0x24,
  i32Const: 0x41,
  i64Const: 0x42,
  i64Or: 0x84,
  i64ShiftLeft: 0x86,
  i64ShiftRightSigned: 0x87,
  i32Wrap: 0xa7,
  i64ExtendSigned: 0xac,
  i64ExtendUnsigned: 0xad,
} as const;
const HALF_BITS = 32;

/**
 * Compiles the adapter, which must be instantiated with `{ calls, callbacks }`. The adapter exports a wrapper
 * for each function, under the same name and with the types that the caller uses. An extra export, `high`,
 * returns the high half of the last 64-bit result.
 */
export function compileInt64Adapter(functions: AdaptedFunctions): WebAssembly.Module {
  return new WebAssembly.Module(Uint8Array.from(assemble([
    ...pairs("calls", functions.calls),
    ...pairs("callbacks", functions.callbacks),
  ])));
}

function pairs(
  group: FunctionPair["group"],
  signatures: Readonly<Record<string, Signature>>,
): FunctionPair[] {
  return Object.entries(signatures).map(([name, signature]) => {
    const [parameters = "", result = ""] = signature.split(":");
    return { group, name, parameters, result };
  });
}

/**
 * Generates the adapter module. For function pair k, the C side has type index 2k and the JavaScript side has
 * type index 2k + 1. The pair's import has index k, and its wrapper is function `all.length + k`.
 */
function assemble(all: readonly FunctionPair[]): Bytes {
  const highType = 2 * all.length;
  const cSide = (position: number): Bytes => unsigned(2 * position);
  const jsSide = (position: number): Bytes => unsigned(2 * position + 1);
  return [
    ...HEADER,
    ...section(Section.types, [...all.flatMap((pair) => [cType(pair), jsType(pair)]), type([], [I32])]),
    ...section(
      Section.imports,
      all.map(({ group, name }, k) => [
        ...text(group),
        ...text(name),
        FUNCTION_KIND,
        ...(group === "calls" ? cSide(k) : jsSide(k)),
      ]),
    ),
    ...section(Section.functions, [
      ...all.map(({ group }, k) => group === "calls" ? jsSide(k) : cSide(k)),
      unsigned(highType),
    ]),
    ...section(Section.globals, [[I32, 1, Op.i32Const, 0, Op.end]]),
    ...section(
      Section.exports,
      [...all.map(({ name }) => name), "high"].map((name, k) => [
        ...text(name),
        FUNCTION_KIND,
        ...unsigned(all.length + k),
      ]),
    ),
    ...section(Section.code, [
      ...all.map((pair, k) => pair.group === "calls" ? callBody(pair, k) : callbackBody(pair, k)),
      body([], [Op.globalGet, 0]),
    ]),
  ];
}

function cType({ parameters, result }: FunctionPair): Bytes {
  const valueType = (letter: string): number => letter === "I" ? I64 : I32;
  return type(Array.from(parameters, valueType), Array.from(result, valueType));
}

function jsType({ parameters, result }: FunctionPair): Bytes {
  const halves = Array.from(parameters).flatMap((letter) => letter === "I" ? [I32, I32] : [I32]);
  return type(halves, result === "" ? [] : [I32]);
}

/** Generates code that joins the argument halves, calls C and splits the result. */
function callBody({ parameters, result }: FunctionPair, target: number): Bytes {
  const code: number[] = [];
  let local = 0;
  for (const letter of parameters) {
    code.push(Op.localGet, ...unsigned(local));
    local += 1;
    if (letter !== "I") continue;
    code.push(Op.i64ExtendUnsigned, Op.localGet, ...unsigned(local), Op.i64ExtendSigned);
    code.push(Op.i64Const, HALF_BITS, Op.i64ShiftLeft, Op.i64Or);
    local += 1;
  }
  code.push(Op.call, ...unsigned(target));
  if (result !== "I") return body([], code);
  code.push(Op.localTee, ...unsigned(local), Op.i64Const, HALF_BITS, Op.i64ShiftRightSigned, Op.i32Wrap);
  code.push(Op.globalSet, 0, Op.localGet, ...unsigned(local), Op.i32Wrap);
  return body([I64], code);
}

/** Generates code that splits the arguments and calls JavaScript. */
function callbackBody({ parameters }: FunctionPair, target: number): Bytes {
  const code: number[] = [];
  for (const [local, letter] of Array.from(parameters).entries()) {
    const get = [Op.localGet, ...unsigned(local)];
    code.push(...get);
    if (letter !== "I") continue;
    code.push(Op.i32Wrap, ...get, Op.i64Const, HALF_BITS, Op.i64ShiftRightSigned, Op.i32Wrap);
  }
  return body([], [...code, Op.call, ...unsigned(target)]);
}
