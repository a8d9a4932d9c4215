import type { Signature } from "./int64_adapter.ts";
import type { SqliteModule } from "./sqlite_module.ts";
import type { SqliteWasmMemory } from "./sqlite_wasm_memory.ts";

/** The API functions that use 64-bit integers and therefore go through the adapter. */
export const INT64_CALLS = {
  sqlite3_changes64: "i:I",
  sqlite3_total_changes64: "i:I",
  sqlite3_last_insert_rowid: "i:I",
  sqlite3_set_last_insert_rowid: "iI:",
  sqlite3_bind_int64: "iiI:i",
  sqlite3_column_int64: "ii:I",
  sqlite3_result_int64: "iI:",
  sqlite3_value_int64: "i:I",
} as const satisfies Record<string, Signature>;

type CName<Name> = Name extends `_sqlite3_${infer Rest}` ? `sqlite3_${Rest}` : never;

/** The functions of `SqliteModule`, under their C names. */
type SharedFunctions = {
  readonly [Name in keyof SqliteModule as CName<Name>]-?: NonNullable<SqliteModule[Name]>;
};

/** The instance exports that walraft uses. */
export interface SqliteWasmExports extends SharedFunctions {
  readonly __indirect_function_table: WebAssembly.Table;
  __wasm_call_ctors(): void;
  /** The C library's allocator, which works before SQLite is initialized. */
  malloc(bytes: number): number;
  sqlite3_initialize(): number;
  sqlite3_vfs_register(vfs: number, makeDefault: number): number;
  sqlite3_exec(db: number, sql: number, callback: number, argument: number, messageOut: number): number;
  sqlite3_create_function(
    db: number,
    name: number,
    argumentCount: number,
    flags: number,
    application: number,
    run: number,
    step: number,
    final: number,
  ): number;
  sqlite3_create_collation(
    db: number,
    name: number,
    encoding: number,
    application: number,
    compare: number,
  ): number;
  /** Returns the `application` value passed to `sqlite3_create_function`. */
  sqlite3_user_data(context: number): number;
  sqlite3_create_module(db: number, name: number, methods: number, argument: number): number;
  sqlite3_set_authorizer(db: number, authorizer: number, application: number): number;
  sqlite3_progress_handler(db: number, operations: number, handler: number, application: number): void;
  sqlite3_preupdate_hook(db: number, hook: number, application: number): number;
  sqlite3_preupdate_old(db: number, column: number, valueOut: number): number;
  sqlite3_preupdate_new(db: number, column: number, valueOut: number): number;
  /** Non-variadic versions of `sqlite3_config` and `sqlite3_db_config`. */
  sqlite3__wasm_config_i(option: number, value: number): number;
  sqlite3__wasm_config_ii(option: number, first: number, second: number): number;
  sqlite3__wasm_db_config_ip(db: number, option: number, value: number, valueOut: number): number;
}

/** The adapter exports that JavaScript calls. */
export type AdaptedCalls =
  & Pick<SharedFunctions, keyof typeof INT64_CALLS>
  & { high(): number };

interface HeapOwner {
  readonly heap: SqliteWasmMemory;
}

/** All modules share these getters, because V8 stores an object literal with getters as a slow dictionary. */
const HEAP_VIEWS = {
  HEAPU8: {
    get(this: HeapOwner): Uint8Array {
      return this.heap.bytes;
    },
  },
  HEAP32: {
    get(this: HeapOwner): Int32Array {
      return this.heap.words;
    },
  },
};

/**
 * Copies the exports into an object with a fixed shape. In V8, calls through such an object are faster than
 * calls through an instance's exports object.
 */
export function sqliteWasmModule(
  memory: SqliteWasmMemory,
  c: SqliteWasmExports,
  adapted: AdaptedCalls,
  freeAddress: number,
): SqliteModule {
  const module: Omit<SqliteModule, keyof typeof HEAP_VIEWS> & HeapOwner = {
    heap: memory,
    memory: memory.memory,
    UTF8ToString: (pointer) => memory.textAt(pointer),
    getTempRet0: adapted.high,
    _getSqliteFree: () => freeAddress,
    _sqlite3_malloc: c.sqlite3_malloc,
    _sqlite3_free: c.sqlite3_free,
    _sqlite3_libversion: c.sqlite3_libversion,
    _sqlite3_randomness: c.sqlite3_randomness,
    _sqlite3_open_v2: c.sqlite3_open_v2,
    _sqlite3_extended_result_codes: c.sqlite3_extended_result_codes,
    _sqlite3_extended_errcode: c.sqlite3_extended_errcode,
    _sqlite3_errmsg: c.sqlite3_errmsg,
    _sqlite3_errstr: c.sqlite3_errstr,
    _sqlite3_error_offset: c.sqlite3_error_offset,
    _sqlite3_limit: c.sqlite3_limit,
    _sqlite3_get_autocommit: c.sqlite3_get_autocommit,
    _sqlite3_changes64: adapted.sqlite3_changes64,
    _sqlite3_total_changes64: adapted.sqlite3_total_changes64,
    _sqlite3_last_insert_rowid: adapted.sqlite3_last_insert_rowid,
    _sqlite3_set_last_insert_rowid: adapted.sqlite3_set_last_insert_rowid,
    _sqlite3_prepare_v3: c.sqlite3_prepare_v3,
    _sqlite3_stmt_readonly: c.sqlite3_stmt_readonly,
    _sqlite3_stmt_isexplain: c.sqlite3_stmt_isexplain,
    _sqlite3_db_status: c.sqlite3_db_status,
    _sqlite3_stmt_status: c.sqlite3_stmt_status,
    _sqlite3_bind_parameter_count: c.sqlite3_bind_parameter_count,
    _sqlite3_bind_parameter_name: c.sqlite3_bind_parameter_name,
    _sqlite3_bind_null: c.sqlite3_bind_null,
    _sqlite3_bind_int64: adapted.sqlite3_bind_int64,
    _sqlite3_bind_double: c.sqlite3_bind_double,
    _sqlite3_bind_text: c.sqlite3_bind_text,
    _sqlite3_bind_blob: c.sqlite3_bind_blob,
    _sqlite3_bind_zeroblob: c.sqlite3_bind_zeroblob,
    _sqlite3_clear_bindings: c.sqlite3_clear_bindings,
    _sqlite3_step: c.sqlite3_step,
    _sqlite3_reset: c.sqlite3_reset,
    _sqlite3_finalize: c.sqlite3_finalize,
    _sqlite3_column_count: c.sqlite3_column_count,
    _sqlite3_column_name: c.sqlite3_column_name,
    _sqlite3_column_decltype: c.sqlite3_column_decltype,
    _sqlite3_column_table_name: c.sqlite3_column_table_name,
    _sqlite3_column_origin_name: c.sqlite3_column_origin_name,
    _sqlite3_table_column_metadata: c.sqlite3_table_column_metadata,
    _sqlite3_column_value: c.sqlite3_column_value,
    _sqlite3_column_type: c.sqlite3_column_type,
    _sqlite3_column_int64: adapted.sqlite3_column_int64,
    _sqlite3_column_double: c.sqlite3_column_double,
    _sqlite3_column_text: c.sqlite3_column_text,
    _sqlite3_column_blob: c.sqlite3_column_blob,
    _sqlite3_column_bytes: c.sqlite3_column_bytes,
    ...functionParts(c, adapted),
  };
  return Object.defineProperties<object>(module, HEAP_VIEWS) as SqliteModule;
}

/** Returns the exports needed to implement SQL functions. */
function functionParts(
  c: SqliteWasmExports,
  adapted: AdaptedCalls,
): Pick<
  SqliteModule,
  Extract<keyof SqliteModule, `_sqlite3_${"value" | "result" | "get_aux" | "set_aux" | "aggregate"}${string}`>
> {
  return {
    _sqlite3_value_type: c.sqlite3_value_type,
    _sqlite3_value_int64: adapted.sqlite3_value_int64,
    _sqlite3_value_double: c.sqlite3_value_double,
    _sqlite3_value_text: c.sqlite3_value_text,
    _sqlite3_value_blob: c.sqlite3_value_blob,
    _sqlite3_value_bytes: c.sqlite3_value_bytes,
    _sqlite3_value_dup: c.sqlite3_value_dup,
    _sqlite3_value_free: c.sqlite3_value_free,
    _sqlite3_aggregate_context: c.sqlite3_aggregate_context,
    _sqlite3_get_auxdata: c.sqlite3_get_auxdata,
    _sqlite3_set_auxdata: c.sqlite3_set_auxdata,
    _sqlite3_result_int: c.sqlite3_result_int,
    _sqlite3_result_int64: adapted.sqlite3_result_int64,
    _sqlite3_result_double: c.sqlite3_result_double,
    _sqlite3_result_text: c.sqlite3_result_text,
    _sqlite3_result_blob: c.sqlite3_result_blob,
    _sqlite3_result_error: c.sqlite3_result_error,
    _sqlite3_result_error_code: c.sqlite3_result_error_code,
    _sqlite3_result_error_nomem: c.sqlite3_result_error_nomem,
  };
}
