import { assert } from "../../base/assert.ts";
import { freeBytes } from "../../base/resources/free_bytes.ts";
import { type EngineHost, type EngineMemory, type EngineModule, ResultCode } from "../engine.ts";
import { INSTANCE_BYTES, type InstancePool, SWAPPED_HEAP_BYTES_MAX } from "../instance_pool.ts";
import { compileCollationKernel } from "./collation_kernel.ts";
import { compileInt64Adapter } from "./int64_adapter.ts";
import { FIXED_BYTES, imageChecksum, overwriteImage, saveImage } from "./memory_image.ts";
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
import { CALLBACKS, ConnectionCallbacks } from "./sqlite_wasm_callbacks.ts";
import { INT64_CALLS, type SqliteWasmExports } from "./sqlite_wasm_module.ts";
import { type Occupant, type SqliteWasmBuild, SqliteWasmRuntime } from "./sqlite_wasm_runtime.ts";
import { WasmEngine } from "./wasm_engine.ts";
import { UTF8_BYTES_PER_UNIT_MAX, writeText } from "./wasm_statement.ts";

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
const EMPTY_CACHE = "PRAGMA shrink_memory";
/**
 * A larger session frees its cached pages when it is swapped out, and reuses their memory later. A rarely used
 * database would otherwise keep growing until it needs an instance of its own.
 */
const CACHE_KEPT_BYTES_MAX = SWAPPED_HEAP_BYTES_MAX / 2;
/** About 20 µs of work. */
const STEPS_PER_POLL = 2_048;

/**
 * The official SQLite build, from the npm package @sqlite.org/sqlite-wasm. Only the package's WebAssembly
 * file is used. Its JavaScript would set up a complete browser API on every start.
 */
export function sqliteWasmEngine(wasm: WebAssembly.Module, stepsPerPoll = STEPS_PER_POLL): EngineModule {
  const adapter = compileInt64Adapter({ calls: INT64_CALLS, callbacks: CALLBACKS });
  const build = { wasm, adapter, collation: compileCollationKernel(), stepsPerPoll };
  const create = (host: EngineHost): WasmEngine => new WasmEngine(new SqliteWasmInstance(build, host), host);
  return {
    name: "sqlite-wasm",
    knowsDeclaredTypes: true,
    limitsExpressionDepth: true,
    createInstance: (host) => Promise.resolve(create(host)),
    createInstanceSync: create,
  };
}

/**
 * The SQLite state of one connection. It is either in a runtime's memory, or saved in an image while another
 * connection of the pool uses that runtime. Every access to SQLite goes through `#entered`, which loads it.
 */
class SqliteWasmInstance implements SqliteInstance, Occupant {
  readonly callbacks: ConnectionCallbacks;
  readonly #build: SqliteWasmBuild;
  readonly #heapBytesMax: number;
  readonly #pool: InstancePool | undefined;
  readonly #isBusy: EngineHost["isBusy"];
  #db = 0;
  #runtime: SqliteWasmRuntime | undefined;
  /** The state as of the last `leave`. It is outdated while `#runtime` is set, and kept only for reuse. */
  #image: Uint8Array | undefined;
  #hasEnded = false;

  constructor(build: SqliteWasmBuild, { clock, heapBytesMax, pool, isBusy, workLimit }: EngineHost) {
    this.callbacks = new ConnectionCallbacks(clock, workLimit);
    this.#isBusy = isBusy;
    this.#build = build;
    this.#heapBytesMax = heapBytesMax;
    this.#pool = pool;
  }

  get module(): SqliteModule {
    return this.#entered.module;
  }

  get failure(): unknown {
    return this.callbacks.failure;
  }

  get isBusy(): boolean {
    return this.#isBusy?.() === true;
  }

  countBytes(bytes: number): void {
    this.callbacks.countBytes(bytes);
  }

  get #c(): SqliteWasmExports {
    return this.#entered.c;
  }

  get #entered(): SqliteWasmRuntime {
    return this.#runtime ?? this.#enter();
  }

  #enter(): SqliteWasmRuntime {
    assert(!this.#hasEnded, "The SQLite connection is closed");
    const create = (): SqliteWasmRuntime => new SqliteWasmRuntime(this.#build, this.#heapBytesMax);
    const runtime = this.#pool?.acquire(this.#heapBytesMax, create) ?? create();
    runtime.occupy(this, this.#image);
    return this.#runtime = runtime;
  }

  leave(runtime: SqliteWasmRuntime): boolean {
    try {
      if (this.failure === undefined && runtime.heapBytes > CACHE_KEPT_BYTES_MAX) this.#emptyPageCache();
      if (this.failure === undefined) this.#replaceImage(runtime.save(this.#image));
    } catch (error) {
      this.callbacks.failure ??= error;
    }
    this.#runtime = undefined;
    if (this.failure !== undefined) this.end(false);
    return this.failure === undefined;
  }

  /** Runs during another connection's call, whose work limit must not end this connection. */
  #emptyPageCache(): void {
    const { callbacks } = this;
    const { workLimit } = callbacks;
    callbacks.workLimit = undefined;
    try {
      this.#internally(EMPTY_CACHE, (sql) => this.#c.sqlite3_exec(this.#db, sql, 0, 0, 0));
    } finally {
      callbacks.workLimit = workLimit;
    }
  }

  #replaceImage(image: Uint8Array | undefined): void {
    if (this.#image !== undefined && this.#image !== image) freeBytes(this.#image);
    this.#image = image;
  }

  get memoryBytes(): number {
    const imageBytes = this.#image?.length ?? 0;
    if (this.#runtime === undefined) return imageBytes;
    const { heapBytes } = this.#runtime;
    const isShared = this.#pool !== undefined && heapBytes <= SWAPPED_HEAP_BYTES_MAX;
    return isShared ? FIXED_BYTES + heapBytes : INSTANCE_BYTES + heapBytes + imageBytes;
  }

  get memory(): EngineMemory {
    return {
      checksum: () => imageChecksum(this.#entered.memory),
      save: () => saveImage(this.#entered.memory),
      load: (image) => overwriteImage(this.#entered.memory, image),
    };
  }

  end(isIntact: boolean): void {
    const runtime = this.#runtime;
    this.#hasEnded = true;
    this.#runtime = undefined;
    this.#replaceImage(undefined);
    if (runtime === undefined) return;
    if (isIntact && this.failure === undefined && runtime.isReusable) runtime.release();
    else this.#pool?.remove(runtime);
  }

  /** A runtime initializes SQLite when it is created, and a new connection starts from a copy of that state. */
  initialize(): void {}

  registerVfs(vfs: SqliteVfs): number {
    const runtime = this.#entered;
    const { c, memory } = runtime;
    const address = this.callbacks.layOut(vfs, memory, (name) => runtime.address(name), c.sqlite3_malloc);
    return c.sqlite3_vfs_register(address, 1);
  }

  configure(db: number): void {
    this.#db = db;
    const code = this.#withText(TEMPORARY_FILES, (sql) => this.#c.sqlite3_exec(db, sql, 0, 0, 0));
    assert(code === ResultCode.ok, () => `Cannot configure the connection: SQLite returned ${code}`);
    for (const name of FORBIDDEN_MODULES) {
      // Registering a module without methods removes the existing module with that name.
      this.#withText(name, (pointer) => this.#c.sqlite3_create_module(db, pointer, 0, 0));
    }
  }

  setAuthorizer(db: number, authorizer: AuthorizerCallback): number {
    this.callbacks.authorize = authorizer;
    return this.#c.sqlite3_set_authorizer(db, this.#entered.address("authorize"), 0);
  }

  setProgressHandler(db: number, operations: number, handler: () => number): void {
    this.callbacks.progress = handler;
    this.#c.sqlite3_progress_handler(db, operations, this.#entered.address("progress"), 0);
  }

  setRowHook(db: number, hook: RowHook | undefined): void {
    if (hook !== undefined) this.callbacks.rowHook = hook;
    this.#c.sqlite3_preupdate_hook(db, hook === undefined ? 0 : this.#entered.address("preupdate"), 0);
  }

  changedValue(db: number, isOld: boolean, column: number, valueOut: number): number {
    return this.#c[isOld ? "sqlite3_preupdate_old" : "sqlite3_preupdate_new"](db, column, valueOut);
  }

  setOption(db: number, option: number, on: boolean): number {
    return this.#c.sqlite3__wasm_db_config_ip(db, option, on ? 1 : 0, 0);
  }

  replaceFunction(db: number, replacement: SqlFunction): number {
    const { name, argumentCount } = replacement;
    const flags = functionFlags(replacement);
    const place = this.callbacks.sqlFunctions.push(replacement) - 1;
    const run = this.#entered.address("runFunction");
    const callbacks: [scalar: number, step: number, final: number] = replacement.finish === undefined
      ? [run, 0, 0]
      : [0, run, this.#entered.address("finishAggregate")];
    return this.#withText(
      name,
      (pointer) => this.#c.sqlite3_create_function(db, pointer, argumentCount, flags, place, ...callbacks),
    );
  }

  addCollation(db: number, name: string, compare: CompareCallback, asciiRanks?: Uint8Array): number {
    const place = this.callbacks.collations.push(compare) - 1;
    assert(place <= 0xff, "The kernel stores the index of a collation in one byte");
    const runtime = this.#entered;
    // The kernel's table is never freed. Without memory for it, JavaScript compares all strings.
    const table = asciiRanks === undefined ? 0 : runtime.c.sqlite3_malloc(1 + asciiRanks.length);
    if (table !== 0) runtime.memory.bytes.set([place, ...asciiRanks!], table);
    const [argument, collate] = table === 0 ? [place, "collate"] : [table, "collateAscii"];
    return this.#withText(
      name,
      (pointer) =>
        this.#c.sqlite3_create_collation(db, pointer, UTF8_ENCODING, argument, runtime.address(collate)),
    );
  }

  /**
   * Uses a PRAGMA because this build does not export `sqlite3_wal_checkpoint_v2`. The first result column is
   * the busy flag.
   */
  checkpointTruncate(db: number): number {
    const { module } = this;
    return this.#internally(CHECKPOINT, (sql) => {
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
  }

  /** Like `#withText`, for the engine's own SQL, which bypasses the authorizer. */
  #internally<T>(sql: string, work: (pointer: number) => T): T {
    this.callbacks.isInternal = true;
    try {
      return this.#withText(sql, work);
    } finally {
      this.callbacks.isInternal = false;
    }
  }

  #withText<T>(text: string, work: (pointer: number) => T): T {
    const space = text.length * UTF8_BYTES_PER_UNIT_MAX + 1;
    const pointer = this.module._sqlite3_malloc(space);
    writeText(this.module.HEAPU8, pointer, `${text}\0`, space);
    // After an exception, the instance must not be called again.
    const result = work(pointer);
    this.module._sqlite3_free(pointer);
    return result;
  }
}
