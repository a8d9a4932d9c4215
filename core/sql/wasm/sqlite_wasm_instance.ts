import { assert } from "../../base/assert.ts";
import { type EngineHost, type EngineModule, ResultCode } from "../engine.ts";
import { compileInt64Adapter } from "./int64_adapter.ts";
import { moveStack, STACK_BYTES } from "./own_stack.ts";
import { installSelectivePageCache } from "./selective_page_cache.ts";
import {
  type AuthorizerCallback,
  type CompareCallback,
  functionFlags,
  type RowHook,
  type SqlFunction,
  type SqliteInstance,
  type SqliteModule,
  type SqliteVfs,
  UTF8_ENCODING,
} from "./sqlite_module.ts";
import { CALLBACKS, SqliteWasmCallbacks } from "./sqlite_wasm_callbacks.ts";
import { sqliteWasmImports } from "./sqlite_wasm_imports.ts";
import { SqliteWasmMemory } from "./sqlite_wasm_memory.ts";
import {
  type AdaptedCalls,
  INT64_CALLS,
  type SqliteWasmExports,
  sqliteWasmModule,
} from "./sqlite_wasm_module.ts";
import { WasmEngine } from "./wasm_engine.ts";

const CONFIG_MEMORY_STATUS = 9;
/**
 * Sends temporary files to our VFS, which limits their size and can release their memory. By default, this
 * build keeps them in its heap.
 */
const TEMPORARY_FILES = "PRAGMA temp_store = FILE";
/**
 * Virtual tables that are disabled because they expose raw pages, bytecode or the statements of other
 * clients. wa-sqlite does not have these tables.
 */
const FORBIDDEN_MODULES = ["sqlite_dbpage", "sqlite_stmt", "bytecode", "tables_used"];
const CHECKPOINT = "PRAGMA wal_checkpoint(TRUNCATE)";
const TEXT = new TextEncoder();

/**
 * The official SQLite build, from the npm package @sqlite.org/sqlite-wasm. Only the package's WebAssembly
 * file is used. Its JavaScript would set up a complete browser API on every start.
 */
export function sqliteWasmEngine(wasm: WebAssembly.Module): EngineModule {
  const adapter = compileInt64Adapter({ calls: INT64_CALLS, callbacks: CALLBACKS });
  return {
    name: "sqlite-wasm",
    knowsDeclaredTypes: true,
    limitsExpressionDepth: true,
    createInstance: (host) =>
      Promise.resolve(new WasmEngine(new SqliteWasmInstance(wasm, adapter, host), host)),
  };
}

class SqliteWasmInstance implements SqliteInstance {
  readonly module: SqliteModule;
  readonly #exports: WebAssembly.Exports;
  readonly #c: SqliteWasmExports;
  readonly #memory: SqliteWasmMemory;
  readonly #callbacks: SqliteWasmCallbacks;
  readonly #addresses = new Map<string, number>();

  constructor(wasm: WebAssembly.Module, adapter: WebAssembly.Module, host: EngineHost) {
    this.#memory = new SqliteWasmMemory(host.heapBytesMax + STACK_BYTES);
    this.#callbacks = new SqliteWasmCallbacks(this.#memory);
    const imports = sqliteWasmImports(wasm, this.#memory, host.clock);
    const exports = new WebAssembly.Instance(wasm, imports).exports;
    this.#exports = exports;
    this.#c = exports as unknown as SqliteWasmExports;
    const adapted = new WebAssembly.Instance(adapter, {
      calls: exports as Record<string, WebAssembly.ImportValue>,
      callbacks: this.#callbacks.functions(this.#c.sqlite3_user_data),
    }).exports;
    // A C function pointer is an index into this table.
    const table = this.#c.__indirect_function_table;
    const names = [...Object.keys(CALLBACKS), "sqlite3_free"];
    const start = table.grow(names.length);
    for (const [position, name] of names.entries()) {
      table.set(start + position, (adapted[name] ?? exports[name]) as CallableFunction);
      this.#addresses.set(name, start + position);
    }
    this.module = sqliteWasmModule(
      this.#memory,
      this.#c,
      adapted as unknown as AdaptedCalls,
      this.#address("sqlite3_free"),
    );
  }

  initialize(): void {
    this.#c.__wasm_call_ctors();
    moveStack(this.#exports, this.#c.malloc);
    // Disable SQLite's memory accounting. The WebAssembly memory has a maximum size, which already enforces
    // the heap limit.
    let code = this.#c.sqlite3__wasm_config_i(CONFIG_MEMORY_STATUS, 0);
    assert(code === ResultCode.ok, () => `Cannot disable memory accounting: SQLite returned ${code}`);
    const truncateCache = this.#address("truncateCache");
    this.#callbacks.truncateCache = installSelectivePageCache(this.#c, this.#memory, truncateCache);
    code = this.#c.sqlite3_initialize();
    assert(code === ResultCode.ok, () => `Cannot initialize: SQLite returned ${code}`);
  }

  registerVfs(vfs: SqliteVfs): number {
    const address = this.#callbacks.layOut(
      vfs,
      (name) => this.#address(name),
      (bytes) => this.#c.sqlite3_malloc(bytes),
    );
    return this.#c.sqlite3_vfs_register(address, 1);
  }

  configure(db: number): void {
    const code = this.#withText(TEMPORARY_FILES, (sql) => this.#c.sqlite3_exec(db, sql, 0, 0, 0));
    assert(code === ResultCode.ok, () => `Cannot configure the connection: SQLite returned ${code}`);
    for (const name of FORBIDDEN_MODULES) {
      // Registering a module without methods removes the existing module with that name.
      this.#withText(name, (pointer) => this.#c.sqlite3_create_module(db, pointer, 0, 0));
    }
  }

  setAuthorizer(db: number, authorizer: AuthorizerCallback): number {
    this.#callbacks.authorize = authorizer;
    return this.#c.sqlite3_set_authorizer(db, this.#address("authorize"), 0);
  }

  setProgressHandler(db: number, operations: number, handler: () => number): void {
    this.#callbacks.progress = handler;
    this.#c.sqlite3_progress_handler(db, operations, this.#address("progress"), 0);
  }

  setRowHook(db: number, hook: RowHook | undefined): void {
    if (hook !== undefined) this.#callbacks.rowHook = hook;
    this.#c.sqlite3_preupdate_hook(db, hook === undefined ? 0 : this.#address("preupdate"), 0);
  }

  setOption(db: number, option: number, on: boolean): number {
    return this.#c.sqlite3__wasm_db_config_ip(db, option, on ? 1 : 0, 0);
  }

  replaceFunction(db: number, replacement: SqlFunction): number {
    const { name, argumentCount } = replacement;
    const flags = functionFlags(replacement);
    const place = this.#callbacks.sqlFunctions.push(replacement) - 1;
    const run = this.#address("runFunction");
    return this.#withText(
      name,
      (pointer) => this.#c.sqlite3_create_function(db, pointer, argumentCount, flags, place, run, 0, 0),
    );
  }

  addCollation(db: number, name: string, compare: CompareCallback): number {
    const place = this.#callbacks.collations.push(compare) - 1;
    const collate = this.#address("collate");
    return this.#withText(
      name,
      (pointer) => this.#c.sqlite3_create_collation(db, pointer, UTF8_ENCODING, place, collate),
    );
  }

  /**
   * Uses a PRAGMA because this build does not export `sqlite3_wal_checkpoint_v2`. The first result column is
   * the busy flag.
   */
  checkpointTruncate(db: number): number {
    const { module } = this;
    this.#callbacks.isInternal = true;
    try {
      return this.#withText(CHECKPOINT, (sql) => {
        const statementOut = module._sqlite3_malloc(4);
        const prepared = module._sqlite3_prepare_v3(db, sql, -1, 0, statementOut, 0);
        const statement = module.HEAP32[statementOut >> 2]!;
        module._sqlite3_free(statementOut);
        if (prepared !== ResultCode.ok) return prepared;
        const isBusy = module._sqlite3_step(statement) === ResultCode.row &&
          module._sqlite3_column_int64(statement, 0) !== 0;
        const code = module._sqlite3_finalize(statement);
        return code === ResultCode.ok && isBusy ? ResultCode.busy : code;
      });
    } finally {
      this.#callbacks.isInternal = false;
    }
  }

  #address(name: string): number {
    const address = this.#addresses.get(name);
    assert(address !== undefined, () => `Unknown C function ${name}`);
    return address;
  }

  #withText<T>(text: string, work: (pointer: number) => T): T {
    const bytes = TEXT.encode(`${text}\0`);
    const pointer = this.module._sqlite3_malloc(bytes.length);
    this.#memory.bytes.set(bytes, pointer);
    try {
      return work(pointer);
    } finally {
      this.module._sqlite3_free(pointer);
    }
  }
}
