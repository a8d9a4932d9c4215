/**
 * Provides what the packaged QuickJS build does not expose: the time zone, the promise rejection tracker, the
 * random state and the stack pointer. This file depends on the internals of the version pinned in `deno.json`;
 * `async_work_test.ts`, `locale_methods_test.ts` and `script_pool_test.ts` check those assumptions.
 */
import { assert } from "../../base/assert.ts";
import { STACK_TOP } from "./memory_image.ts";

/** @param promise a QuickJS value, valid only during the call */
type RejectionTracker = (promise: bigint, isHandled: boolean) => void;

const [TABLE_SECTION, EXPORT_SECTION] = [4, 7];
const HEADER = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
const [I32, I64, FUNCTION_TYPE, FUNCTION_REFERENCE] = [0x7f, 0x7e, 0x60, 0x70];

/** Offsets in `struct JSRuntime`: `host_promise_rejection_tracker` and `job_list`. */
const [TRACKER_OFFSET, JOB_LIST_OFFSET] = [160, 168];
/** The offset of `random_state` in `struct JSContext`. */
const RANDOM_STATE_OFFSET = 224;
/** Emscripten's minified import name for `Date.now`. */
const CLOCK_IMPORT = "p";
/** Emscripten's minified import name for `localtime_r`. QuickJS reads only `tm_gmtoff` from the result. */
const LOCAL_TIME_IMPORT = "m";
const TM_GMTOFF_OFFSET = 36;

/**
 * Compiles `emscripten-module.wasm`. The module is first patched to export its stack pointer and
 * function table, and to let the table grow, so that a host function can be added.
 */
export function compileQuickJs(wasm: Uint8Array): WebAssembly.Module {
  const parts = [wasm.subarray(0, HEADER.length)];
  for (let at = HEADER.length; at < wasm.length;) {
    const id = wasm[at]!;
    const [length, start] = readLeb128(wasm, at + 1);
    const body = wasm.subarray(start, start + length);
    if (id === TABLE_SECTION) {
      // Declare one table with its element type, limit flags and minimum size. Omit the maximum size, so that
      // the table can grow.
      parts.push(section(id, [1, FUNCTION_REFERENCE, 0, ...leb128(readLeb128(body, 3)[0])]));
    } else if (id === EXPORT_SECTION) {
      const [count, first] = readLeb128(body, 0);
      const added = [...name("table"), 1, 0, ...name("stack"), 3, 0];
      parts.push(section(id, [...leb128(count + 2), ...body.subarray(first), ...added]));
    } else parts.push(wasm.subarray(at, start + length));
    at = start + length;
  }
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return new WebAssembly.Module(bytes);
}

/**
 * A function table can hold only WebAssembly functions. This adapter module imports a JavaScript function and
 * re-exports it with the tracker's C signature.
 */
const TRACKER_ADAPTER = Uint8Array.of(
  ...HEADER,
  ...section(1, [1, FUNCTION_TYPE, 5, I32, I64, I64, I32, I32, 0]),
  ...section(2, [1, ...name("host"), ...name("track"), 0, 0]),
  ...section(EXPORT_SECTION, [1, ...name("track"), 0, 0]),
);
let trackerAdapter: WebAssembly.Module | undefined;

/** One instance of a module from `compileQuickJs`. Its local time is UTC. */
export class QuickJsInstance {
  #tracker: RejectionTracker | undefined;
  #trackerIndex = 0;
  #stackPointer: WebAssembly.Global | undefined;
  hasReadClock = false;

  constructor(readonly module: WebAssembly.Module, readonly memory: WebAssembly.Memory) {}

  get view(): DataView {
    return new DataView(this.memory.buffer);
  }

  get isStackEmpty(): boolean {
    return this.#stackPointer!.value === STACK_TOP;
  }

  /** Clears the whole memory and resets the stack, which an exception leaves as it was. */
  erase(): void {
    new Uint8Array(this.memory.buffer).fill(0);
    this.#stackPointer!.value = STACK_TOP;
  }

  /** @param context the address of a context */
  randomState(context: number): bigint {
    return this.view.getBigUint64(context + RANDOM_STATE_OFFSET, true);
  }

  setRandomState(context: number, state: bigint): void {
    this.view.setBigUint64(context + RANDOM_STATE_OFFSET, state, true);
  }

  /** @param imports as Emscripten's loader provides them */
  instantiate(imports: WebAssembly.Imports): WebAssembly.Instance {
    const localTime = (_seconds: bigint, tm: number) => this.view.setInt32(tm + TM_GMTOFF_OFFSET, 0, true);
    const readClock = imports.a![CLOCK_IMPORT] as () => number;
    const clock = (): number => {
      this.hasReadClock = true;
      return readClock();
    };
    const instance = new WebAssembly.Instance(this.module, {
      a: { ...imports.a, [LOCAL_TIME_IMPORT]: localTime, [CLOCK_IMPORT]: clock },
    });
    this.#stackPointer = instance.exports.stack as WebAssembly.Global;
    assert(this.isStackEmpty, () => "This QuickJS build has an unknown layout");
    const track = (_context: number, promise: bigint, _reason: bigint, isHandled: number) =>
      this.#tracker?.(promise, isHandled !== 0);
    trackerAdapter ??= new WebAssembly.Module(TRACKER_ADAPTER);
    const adapter = new WebAssembly.Instance(trackerAdapter, { host: { track } });
    const table = instance.exports.table as WebAssembly.Table;
    this.#trackerIndex = table.grow(1);
    table.set(this.#trackerIndex, adapter.exports.track as () => void);
    return instance;
  }

  /**
   * The equivalent of `JS_SetHostPromiseRejectionTracker`.
   *
   * @param runtime address of the instance's only runtime, which must be new
   */
  trackRejections(runtime: number, tracker: RejectionTracker): void {
    const { view } = this;
    // An empty list points to itself.
    const jobList = runtime + JOB_LIST_OFFSET;
    assert(view.getUint32(jobList, true) === jobList, () => "This QuickJS build has an unknown layout");
    view.setUint32(runtime + TRACKER_OFFSET, this.#trackerIndex, true);
    this.#tracker = tracker;
  }
}

function section(id: number, body: readonly number[]): Uint8Array {
  return Uint8Array.from([id, ...leb128(body.length), ...body]);
}

function name(text: string): number[] {
  return [text.length, ...new TextEncoder().encode(text)];
}

function leb128(value: number): number[] {
  return value < 0x80 ? [value] : [value & 0x7f | 0x80, ...leb128(value >>> 7)];
}

function readLeb128(bytes: Uint8Array, at: number): [value: number, end: number] {
  const byte = bytes[at]!;
  if (byte < 0x80) return [byte, at + 1];
  const [rest, end] = readLeb128(bytes, at + 1);
  return [byte & 0x7f | rest << 7, end];
}
