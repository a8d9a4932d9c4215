import { assert } from "../../base/assert.ts";
import { ResultCode } from "../engine.ts";
import { type PooledInstance, SWAPPED_HEAP_BYTES_MAX } from "../instance_pool.ts";
import { STEPS_EXPORT } from "./interruptible.ts";
import { heapBytes, Layout, loadImage, saveConstants, saveImage } from "./memory_image.ts";
import { moveStack, STACK_BYTES, stackPointerOf } from "./own_stack.ts";
import { installSelectivePageCache } from "./selective_page_cache.ts";
import type { SqliteModule } from "./sqlite_module.ts";
import { CALLBACKS, type ConnectionCallbacks, SqliteWasmCallbacks } from "./sqlite_wasm_callbacks.ts";
import { sqliteWasmImports } from "./sqlite_wasm_imports.ts";
import { SqliteWasmMemory } from "./sqlite_wasm_memory.ts";
import { type AdaptedCalls, type SqliteWasmExports, sqliteWasmModule } from "./sqlite_wasm_module.ts";

const CONFIG_MEMORY_STATUS = 9;
const CONFIG_LOOKASIDE = 13;
/**
 * The slot size and count of the lookaside allocator: 8 KiB instead of 48. Cached statements are compiled
 * without it, and running one needs only a few slots.
 */
const LOOKASIDE = [512, 16] as const;
const DEFAULT_PREALLOCATED_PAGES = 20;

/** The compiled build, and the memory contents that all of its instances start with. */
export interface SqliteWasmBuild {
  readonly wasm: WebAssembly.Module;
  readonly adapter: WebAssembly.Module;
  readonly collation: WebAssembly.Module;
  /** How many steps an interruptible build takes between two calls of `WorkLimit.count`. */
  readonly stepsPerPoll: number;
  /** Recorded by the first instance. */
  initial?: { readonly constants: Uint8Array; readonly image: Uint8Array };
}

/** The connection whose state is in a runtime's memory. */
export interface Occupant {
  readonly callbacks: ConnectionCallbacks;
  /** See `EngineHost.isBusy`. */
  readonly isBusy: boolean;
  /**
   * Called when the occupant must give up the runtime. It saves its state with `runtime.save`.
   * @returns false if that failed, which ends the occupant and the runtime
   */
  leave(runtime: SqliteWasmRuntime): boolean;
}

/** One WebAssembly instance of the sqlite-wasm build. It holds the state of one connection at a time. */
export class SqliteWasmRuntime implements PooledInstance {
  readonly module: SqliteModule;
  readonly c: SqliteWasmExports;
  readonly memory: SqliteWasmMemory;
  readonly #callbacks: SqliteWasmCallbacks;
  readonly #addresses = new Map<string, number>();
  readonly #initial: NonNullable<SqliteWasmBuild["initial"]>;
  readonly #stackPointer: WebAssembly.Global;
  readonly #stackTop: number;
  /** Undefined unless the build is interruptible. */
  readonly #steps: WebAssembly.Global | undefined;
  #occupant: Occupant | undefined;

  constructor(build: SqliteWasmBuild, heapBytesMax: number) {
    const memory = this.memory = new SqliteWasmMemory(heapBytesMax + STACK_BYTES);
    const callbacks = this.#callbacks = new SqliteWasmCallbacks(memory);
    const imports = sqliteWasmImports(build.wasm, memory, callbacks, build.stepsPerPoll);
    const { exports } = new WebAssembly.Instance(build.wasm, imports);
    this.#steps = exports[STEPS_EXPORT] as WebAssembly.Global | undefined;
    const c = this.c = exports as unknown as SqliteWasmExports;
    const functions = callbacks.functions(c);
    const adapted = new WebAssembly.Instance(build.adapter, {
      calls: exports as Record<string, WebAssembly.ImportValue>,
      callbacks: functions,
    }).exports;
    const kernel = new WebAssembly.Instance(build.collation, {
      host: { memory: memory.memory, collate: functions.collate },
    }).exports;
    // A C function pointer is an index into this table, so it is the same in every runtime.
    const table = c.__indirect_function_table;
    const names = [...Object.keys(CALLBACKS), "sqlite3_free", "collateAscii"];
    const start = table.grow(names.length);
    for (const [position, name] of names.entries()) {
      table.set(start + position, (adapted[name] ?? kernel[name] ?? exports[name]) as CallableFunction);
      this.#addresses.set(name, start + position);
    }
    this.module = sqliteWasmModule(
      memory,
      c,
      adapted as unknown as AdaptedCalls,
      this.address("sqlite3_free"),
    );
    this.#stackPointer = stackPointerOf(exports);
    assert(
      this.#stackPointer.value === Layout.heap && memory.words[Layout.heapEnd >> 2] === Layout.heap &&
        memory.words[Layout.preallocatedPages >> 2] === DEFAULT_PREALLOCATED_PAGES,
      "This sqlite-wasm build has an unknown memory layout; update Layout in memory_image.ts",
    );
    c.__wasm_call_ctors();
    moveStack(exports, c.malloc);
    this.#stackTop = this.#stackPointer.value;
    this.#initialize(heapBytesMax);
    this.#initial = build.initial ??= { constants: saveConstants(memory), image: saveImage(memory) };
  }

  /** SQLite seeds its random number generator on first use, so the initial image contains no seed. */
  #initialize(heapBytesMax: number): void {
    const { c, memory } = this;
    // Disable SQLite's memory accounting. The WebAssembly memory has a maximum size, which already enforces
    // the heap limit.
    let code = c.sqlite3__wasm_config_i(CONFIG_MEMORY_STATUS, 0);
    assert(code === ResultCode.ok, () => `Cannot disable memory accounting: SQLite returned ${code}`);
    code = c.sqlite3__wasm_config_ii(CONFIG_LOOKASIDE, ...LOOKASIDE);
    assert(code === ResultCode.ok, () => `Cannot set the lookaside size: SQLite returned ${code}`);
    // Allocate pages as they are needed. SQLITE_CONFIG_PAGECACHE sets this field, but it takes three
    // arguments, and the build exports no way to pass more than two.
    memory.words[Layout.preallocatedPages >> 2] = 0;
    this.#callbacks.pageCache = installSelectivePageCache(
      c,
      memory,
      (name) => this.address(name),
      heapBytesMax,
    );
    code = c.sqlite3_initialize();
    assert(code === ResultCode.ok, () => `Cannot initialize: SQLite returned ${code}`);
  }

  /** Returns the C function pointer of a callback. */
  address(name: string): number {
    const address = this.#addresses.get(name);
    assert(address !== undefined, () => `Unknown C function ${name}`);
    return address;
  }

  get heapBytes(): number {
    return heapBytes(this.memory);
  }

  get isVacant(): boolean {
    return this.#occupant === undefined;
  }

  get isBusy(): boolean {
    return this.#occupant?.isBusy === true;
  }

  /**
   * Whether another connection may use this runtime next. If the C stack is not empty, a call is either in
   * progress or was ended by a trap.
   */
  get isReusable(): boolean {
    return this.heapBytes <= SWAPPED_HEAP_BYTES_MAX && this.#stackPointer.value === this.#stackTop;
  }

  /** @param image the occupant's saved state, or undefined for a new connection */
  occupy(occupant: Occupant, image: Uint8Array | undefined): void {
    assert(this.isVacant, "The SQLite instance is occupied");
    loadImage(this.memory, image ?? this.#initial.image, this.#initial.constants);
    // A connection's count must not depend on the previous occupant.
    if (this.#steps !== undefined) this.#steps.value = 0;
    this.#occupant = occupant;
    this.#callbacks.current = occupant.callbacks;
  }

  save(reused: Uint8Array | undefined): Uint8Array {
    return saveImage(this.memory, reused);
  }

  vacate(): boolean {
    if (!this.isReusable || this.#occupant?.leave(this) === false) return false;
    this.release();
    return true;
  }

  /** Removes the occupant without saving its state. */
  release(): void {
    this.#occupant = undefined;
    this.#callbacks.forget();
  }
}
