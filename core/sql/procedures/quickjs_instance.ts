/**
 * Provides two settings that the packaged QuickJS build does not expose: the time zone and the promise
 * rejection tracker. This file depends on the internals of the version pinned in `deno.json`;
 * `async_work_test.ts` and `locale_methods_test.ts` check those assumptions.
 */
import { assert } from "../../base/assert.ts";

/** @param promise a QuickJS value, valid only during the call */
type RejectionTracker = (promise: bigint, isHandled: boolean) => void;

const [TABLE_SECTION, EXPORT_SECTION] = [4, 7];
const HEADER = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
const [I32, I64, FUNCTION_TYPE, FUNCTION_REFERENCE] = [0x7f, 0x7e, 0x60, 0x70];

/** Offsets in `struct JSRuntime`: `host_promise_rejection_tracker`, its opaque argument, and `job_list`. */
const [TRACKER_OFFSET, OPAQUE_OFFSET, JOB_LIST_OFFSET] = [160, 164, 168];
/** Emscripten's minified import name for `localtime_r`. QuickJS reads only `tm_gmtoff` from the result. */
const LOCAL_TIME_IMPORT = "m";
const TM_GMTOFF_OFFSET = 36;

/**
 * Compiles `emscripten-module.wasm`. The module is first patched to export its function table and let the
 * table grow, so that a host function can be added.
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
      parts.push(section(id, [...leb128(count + 1), ...body.subarray(first), ...name("table"), 1, 0]));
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
  /** The trackers by runtime address. */
  readonly #trackers = new Map<number, RejectionTracker>();
  #trackerIndex = 0;

  constructor(readonly module: WebAssembly.Module, readonly memory: WebAssembly.Memory) {}

  get view(): DataView {
    return new DataView(this.memory.buffer);
  }

  /** @param imports as Emscripten's loader provides them */
  instantiate(imports: WebAssembly.Imports): WebAssembly.Instance {
    const localTime = (_seconds: bigint, tm: number) => this.view.setInt32(tm + TM_GMTOFF_OFFSET, 0, true);
    const instance = new WebAssembly.Instance(this.module, {
      a: { ...imports.a, [LOCAL_TIME_IMPORT]: localTime },
    });
    const track = (_context: number, promise: bigint, _reason: bigint, isHandled: number, runtime: number) =>
      this.#trackers.get(runtime)?.(promise, isHandled !== 0);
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
   * @param runtime address of a new runtime
   * @returns a function that removes the tracker
   */
  trackRejections(runtime: number, tracker: RejectionTracker): () => void {
    const { view } = this;
    // An empty list points to itself.
    const jobList = runtime + JOB_LIST_OFFSET;
    assert(view.getUint32(jobList, true) === jobList, () => "This QuickJS build has an unknown layout");
    view.setUint32(runtime + TRACKER_OFFSET, this.#trackerIndex, true);
    view.setUint32(runtime + OPAQUE_OFFSET, runtime, true);
    this.#trackers.set(runtime, tracker);
    return () => void this.#trackers.delete(runtime);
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
