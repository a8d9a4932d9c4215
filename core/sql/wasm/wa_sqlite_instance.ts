import factory from "wa-sqlite/dist/wa-sqlite.mjs";
import { assert, assertDefined } from "../../base/assert.ts";
import type { EngineModule } from "../engine.ts";
import { replaceCallbackRelays } from "./callback_relays.ts";
import { moveStack, STACK_BYTES } from "./own_stack.ts";
import {
  type AuthorizerCallback,
  type CompareCallback,
  functionFlags,
  type SqlFunction,
  type SqliteInstance,
  type SqliteModule,
  type SqliteVfs,
  UTF8_ENCODING,
} from "./sqlite_module.ts";
import { WasmEngine } from "./wasm_engine.ts";

const CONFIG_MEMORY_STATUS = 9;
const CHECKPOINT_TRUNCATE = 3;

/** The members that wa-sqlite's Emscripten module has in addition to the shared API. */
export interface WaSqliteModule extends SqliteModule {
  vfs_register(vfs: SqliteVfs, makeDefault: boolean): number;
  set_authorizer(db: number, authorizer: AuthorizerCallback, application: number): number;
  progress_handler(db: number, operations: number, handler: () => number, application: number): void;
  create_function(
    db: number,
    name: string,
    argumentCount: number,
    flags: number,
    application: number,
    scalar?: SqlFunction["run"],
    step?: SqlFunction["run"],
    final?: SqlFunction["finish"],
  ): number;
  /** Returns the object or function registered under a key. Used by callback_relays.ts. */
  getCallback(key: number): unknown;
  /** Adds a function to the instance's table, and returns its C function pointer. */
  addFunction(run: (...values: number[]) => number, signature: string): number;
  ccall(
    name: string,
    result: "number",
    types: readonly string[],
    values: readonly (number | string)[],
  ): number;
  _main(argumentCount: number, argumentValues: number): number;
  /** The C library's allocator, which works before SQLite is initialized. */
  _malloc(bytes: number): number;
  _free(pointer: number): void;
  _sqlite3_config(option: number, values: number): number;
  _sqlite3_hard_heap_limit64(low: number, high: number): number;
  /** Returns the lower 32 bits. */
  _sqlite3_memory_used(): number;
  _sqlite3_db_config(db: number, option: number, values: number): number;
  _sqlite3_wal_checkpoint_v2(
    db: number,
    name: number,
    mode: number,
    framesOut: number,
    checkpointedOut: number,
  ): number;
}

interface FactoryOptions {
  readonly noInitialRun: boolean;
  readonly noFSInit: boolean;
  instantiateWasm(
    imports: WebAssembly.Imports,
    receive: (instance: WebAssembly.Instance, module: WebAssembly.Module) => void,
  ): WebAssembly.Exports;
}

const createModule = factory as unknown as (options: FactoryOptions) => Promise<WaSqliteModule>;

/**
 * Returns the wa-sqlite engine. The package's factory is `async`, but `instantiateWasm` makes it create the
 * instance synchronously. Its promise therefore resolves in the same turn of the event loop.
 */
export function waSqliteEngine(wasm: WebAssembly.Module): EngineModule {
  return {
    name: "wa-sqlite",
    knowsDeclaredTypes: false,
    limitsExpressionDepth: false,
    async createInstance(host) {
      let relays: ReturnType<typeof replaceCallbackRelays> | undefined;
      let exports: WebAssembly.Exports = {};
      const module = await createModule({
        // `main` initializes SQLite, so it must not run until `initialize` has enabled memory accounting.
        noInitialRun: true,
        noFSInit: true,
        instantiateWasm(imports, receive) {
          relays = replaceCallbackRelays(imports);
          const instance = new WebAssembly.Instance(wasm, imports);
          receive(instance, wasm);
          exports = instance.exports;
          return exports;
        },
      });
      relays?.attach(module);
      moveStack(exports, module._malloc);
      // The build's export names are minified.
      const memory = Object.values(exports).find((value) => value instanceof WebAssembly.Memory);
      Object.assign(module, { memory: assertDefined(memory, "wa-sqlite's memory") });
      return new WasmEngine(new WaSqliteInstance(module, host.heapBytesMax), host);
    },
  };
}

class WaSqliteInstance implements SqliteInstance {
  readonly module: WaSqliteModule;
  readonly #heapBytesMax: number;

  constructor(module: WaSqliteModule, heapBytesMax: number) {
    this.module = module;
    this.#heapBytesMax = heapBytesMax;
  }

  /** This includes the stack and other pages that were never touched, so it is an upper bound. */
  get memoryBytes(): number {
    return this.module.HEAPU8.length - STACK_BYTES;
  }

  /** This build never shares or reuses an instance. */
  end(_isIntact: boolean): void {}

  initialize(): void {
    const { module } = this;
    // The heap limit requires memory accounting, which is off by default in this build. It must be enabled
    // before `main` initializes SQLite.
    const values = module._malloc(4);
    module.HEAP32[values >> 2] = 1;
    const configured = module._sqlite3_config(CONFIG_MEMORY_STATUS, values);
    module._free(values);
    assert(configured === 0, () => `Cannot enable memory accounting: SQLite returned ${configured}`);
    module._main(0, 0);
    module._sqlite3_hard_heap_limit64(this.#heapBytesMax, 0);
  }

  registerVfs(vfs: SqliteVfs): number {
    return this.module.vfs_register(vfs, true);
  }

  /** This build's defaults already match what walraft expects. */
  configure(_db: number): void {}

  setAuthorizer(db: number, authorizer: AuthorizerCallback): number {
    return this.module.set_authorizer(db, authorizer, 0);
  }

  setProgressHandler(db: number, operations: number, handler: () => number): void {
    this.module.progress_handler(db, operations, handler, 0);
  }

  setOption(db: number, option: number, on: boolean): number {
    const { module } = this;
    // Lay out the C function's variadic arguments (int, int*) in memory.
    const values = module._sqlite3_malloc(8);
    module.HEAP32[values >> 2] = on ? 1 : 0;
    module.HEAP32[(values + 4) >> 2] = 0;
    const code = module._sqlite3_db_config(db, option, values);
    module._sqlite3_free(values);
    return code;
  }

  replaceFunction(db: number, replacement: SqlFunction): number {
    const { name, argumentCount, finish } = replacement;
    const run = replacement.run.bind(replacement);
    const [scalar, step] = finish === undefined ? [run] : [undefined, run];
    return this.module.create_function(
      db,
      name,
      argumentCount,
      functionFlags(replacement),
      0,
      scalar,
      step,
      finish,
    );
  }

  addCollation(db: number, name: string, compare: CompareCallback): number {
    const { module } = this;
    const collate = module.addFunction(
      (_, aLength, a, bLength, b) => compare(aLength!, a!, bLength!, b!),
      "iiiiii",
    );
    return module.ccall(
      "sqlite3_create_collation",
      "number",
      ["number", "string", "number", "number", "number"],
      [db, name, UTF8_ENCODING, 0, collate],
    );
  }

  checkpointTruncate(db: number): number {
    return this.module._sqlite3_wal_checkpoint_v2(db, 0, CHECKPOINT_TRUNCATE, 0, 0);
  }
}
