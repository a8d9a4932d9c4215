/**
 * Rewrites a SQLite build so that it can be aborted anywhere: in its compiler, in a function, or in a virtual table.
 * Every loop iteration, every call of a function that calls others, and every 64 bytes of a bulk copy take one step
 * from a counter. While the counter is negative, the module calls `POLL_IMPORT`, which returns further steps or throws.
 */
import { assert } from "../../base/assert.ts";
import { HEADER_BYTES, readUnsigned } from "./own_stack.ts";
import { type Bytes, FUNCTION_KIND, I32, Section, text, unsigned } from "./wasm_binary.ts";

/** Only SQLite's Unix VFS calls this import, and walraft replaces that VFS. A new import would renumber all functions. */
export const POLL_IMPORT = "__syscall_geteuid32";
/** The exported global with the remaining steps. */
export const STEPS_EXPORT = "walraft_steps";

const Op = {
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  branch: 0x0c,
  branchTable: 0x0e,
  call: 0x10,
  callIndirect: 0x11,
  globalGet: 0x23,
  globalSet: 0x24,
  i32Const: 0x41,
  f32Const: 0x43,
  f64Const: 0x44,
  i32Less: 0x48,
  i32Add: 0x6a,
  i32Subtract: 0x6b,
  i32ShiftRight: 0x76,
  prefix: 0xfc,
} as const;
const NO_RESULT = 0x40;
const MUTABLE = 1;
const MEMORY_KIND = 2;
const GLOBAL_KIND = 3;
/** The number of LEB128 operands of each instruction, as ranges of opcodes. Other instructions are rejected. */
const OPERAND_RANGES = [
  [0x00, 0x01, 0],
  [0x02, 0x04, 1],
  [0x05, 0x05, 0],
  [0x0b, 0x0b, 0],
  [0x0c, 0x0d, 1],
  [0x0f, 0x0f, 0],
  [0x10, 0x10, 1],
  [0x11, 0x11, 2],
  [0x1a, 0x1b, 0],
  [0x20, 0x24, 1],
  [0x28, 0x3e, 2],
  [0x3f, 0x42, 1],
  [0x45, 0xc4, 0],
] as const;
/** The same for the saturating conversions and the bulk memory instructions, which follow `Op.prefix`. */
const PREFIXED_OPERANDS = [0, 0, 0, 0, 0, 0, 0, 0, 2, 1, 2, 1];
/** `memory.copy` and `memory.fill`, whose last argument is a number of bytes. */
const BULK_OPERATIONS = [10, 11];
const BULK_BYTES_PER_STEP_LOG2 = 6;

type Part = Uint8Array | Bytes;

/** The code that is inserted for one step, and before a bulk instruction. */
interface Counting {
  readonly step: Uint8Array;
  readonly bulk: Uint8Array;
}

/** @throws Error if the module has an unknown instruction or layout */
export function makeInterruptible(wasm: Uint8Array): Uint8Array<ArrayBuffer> {
  const parts: Part[] = [wasm.subarray(0, HEADER_BYTES)];
  let [poll, steps] = [-1, -1];
  for (let position = HEADER_BYTES; position < wasm.length;) {
    const id = wasm[position]!;
    const size = readUnsigned(wasm, position + 1);
    position = size.next + size.value;
    let content = wasm.subarray(size.next, position);
    if (id === Section.imports) poll = findPoll(content);
    if (id === Section.globals) {
      steps = readUnsigned(content, 0).value;
      const global = [I32, MUTABLE, Op.i32Const, 0, Op.end];
      content = withItems(content, [global, global]);
    }
    if (id === Section.exports) {
      assert(poll >= 0 && steps >= 0, `This SQLite build has no globals, or does not import ${POLL_IMPORT}`);
      content = withItems(content, [[...text(STEPS_EXPORT), GLOBAL_KIND, ...unsigned(steps)]]);
    }
    if (id === Section.code) content = withCounting(content, countingCode(poll, steps, steps + 1));
    parts.push([id, ...unsigned(content.length)], content);
  }
  return join(parts);
}

function withItems(section: Uint8Array, items: readonly Bytes[]): Uint8Array {
  const count = readUnsigned(section, 0);
  return join([unsigned(count.value + items.length), section.subarray(count.next), ...items]);
}

/** Returns the function index of `POLL_IMPORT`, or -1. */
function findPoll(imports: Uint8Array): number {
  let [index, poll] = [0, -1];
  for (let at = skip(imports, 0, 1); at < imports.length;) {
    const module = readUnsigned(imports, at);
    const name = readUnsigned(imports, module.next + module.value);
    at = name.next + name.value;
    const kind = imports[at];
    assert(kind === FUNCTION_KIND || kind === MEMORY_KIND, "This SQLite build imports a table or a global");
    if (new TextDecoder().decode(imports.subarray(name.next, at)) === POLL_IMPORT) poll = index;
    if (kind === FUNCTION_KIND) index++;
    // A memory has flags, a minimum, and a maximum if the first flag is set.
    at = skip(imports, at + 1, kind === FUNCTION_KIND ? 1 : 2 + (imports[at + 1]! & 1));
  }
  return poll;
}

/** If the import throws, the counter stays negative, so that every later step calls it again. */
function countingCode(poll: number, steps: number, scratch: number): Counting {
  const get = (global: number): Bytes => [Op.globalGet, ...unsigned(global)];
  const set = (global: number): Bytes => [Op.globalSet, ...unsigned(global)];
  const take = (amount: Bytes): Bytes => [...get(steps), ...amount, Op.i32Subtract, ...set(steps)];
  const ifNegative = [...get(steps), Op.i32Const, 0, Op.i32Less, Op.if, NO_RESULT];
  const refill = [Op.call, ...unsigned(poll), ...get(steps), Op.i32Add, ...set(steps)];
  const bulkSteps = [...get(scratch), Op.i32Const, BULK_BYTES_PER_STEP_LOG2, Op.i32ShiftRight];
  const whileNegative = [Op.loop, NO_RESULT, ...ifNegative, ...refill, Op.branch, 1, Op.end, Op.end];
  return {
    step: join([take([Op.i32Const, 1]), ifNegative, refill, [Op.end]]),
    bulk: join([set(scratch), take(bulkSteps), whileNegative, get(scratch)]),
  };
}

function withCounting(code: Uint8Array, counting: Counting): Uint8Array {
  const operands = new Int8Array(256).fill(-1);
  for (const [first, last, count] of OPERAND_RANGES) operands.fill(count, first, last + 1);
  const parts: Part[] = [code.subarray(0, skip(code, 0, 1))];
  for (let end = parts[0]!.length; end < code.length;) {
    const size = readUnsigned(code, end);
    end = size.next + size.value;
    const body = countedBody(code.subarray(size.next, end), counting, operands);
    parts.push(unsigned(body.length), body);
  }
  return join(parts);
}

function countedBody(body: Uint8Array, { step, bulk }: Counting, operands: Int8Array): Uint8Array {
  const locals = readUnsigned(body, 0);
  const entry = skip(body, locals.next, 2 * locals.value);
  const parts: Part[] = [];
  let copied = entry;
  const insert = (at: number, code: Uint8Array): void => {
    parts.push(body.subarray(copied, at), code);
    copied = at;
  };
  let hasCalls = false;
  for (let at = entry; at < body.length;) {
    const op = body[at++]!;
    if (op === Op.f32Const || op === Op.f64Const) at += op === Op.f32Const ? 4 : 8;
    else if (op === Op.branchTable) at = skip(body, at, 2 + readUnsigned(body, at).value);
    else if (op !== Op.prefix) at = skip(body, at, known(operands[op], op));
    else {
      if (BULK_OPERATIONS.includes(body[at]!)) insert(at - 1, bulk);
      at = skip(body, at + 1, known(PREFIXED_OPERANDS[body[at]!], op << 8 | body[at]!));
    }
    if (op === Op.loop) insert(at, step);
    hasCalls ||= op === Op.call || op === Op.callIndirect;
  }
  return join([body.subarray(0, entry), hasCalls ? step : [], ...parts, body.subarray(copied)]);
}

/** An unknown instruction could catch the abort, or repeat without a step. */
function known(operandCount: number | undefined, opcode: number): number {
  if (operandCount !== undefined && operandCount >= 0) return operandCount;
  throw new Error(
    `Cannot make SQLite interruptible: it has the unknown instruction 0x${opcode.toString(16)}; ` +
      "add it to interruptible.ts",
  );
}

function skip(bytes: Uint8Array, at: number, numberCount: number): number {
  while (numberCount > 0 && at < bytes.length) if (bytes[at++]! < 0x80) numberCount--;
  return at;
}

function join(parts: readonly Part[]): Uint8Array<ArrayBuffer> {
  const joined = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}
