/**
 * The low-level interface shared by both SQLite builds. Pointers are numbers. 64-bit integers are passed as
 * two 32-bit halves, because a BigInt would cost an allocation per call.
 */
import type { EngineMemory } from "../engine.ts";

/** The memory and C API of a SQLite WebAssembly instance (https://sqlite.org/c3ref/funclist.html). */
export interface SqliteModule {
  /**
   * The heap views are replaced whenever the memory grows, so never keep a reference to a view across a call
   * into SQLite.
   */
  readonly HEAPU8: Uint8Array;
  readonly HEAP32: Int32Array;
  /** The memory behind the heap views. */
  readonly memory: WebAssembly.Memory;
  UTF8ToString(pointer: number): string;
  /** Returns the high half of the previous call's 64-bit result. */
  getTempRet0(): number;
  /**
   * Returns the C function pointer for `sqlite3_free`. Passing this pointer when binding a value makes SQLite
   * the value's owner.
   */
  _getSqliteFree(): number;

  _sqlite3_malloc(bytes: number): number;
  _sqlite3_free(pointer: number): void;
  _sqlite3_libversion(): number;
  _sqlite3_randomness(bytes: number, out: number): void;
  _sqlite3_open_v2(name: number, dbOut: number, flags: number, vfsName: number): number;
  _sqlite3_extended_result_codes(db: number, on: number): number;
  _sqlite3_extended_errcode(db: number): number;
  _sqlite3_errmsg(db: number): number;
  _sqlite3_errstr(code: number): number;
  _sqlite3_error_offset(db: number): number;
  _sqlite3_limit(db: number, category: number, value: number): number;
  _sqlite3_get_autocommit(db: number): number;
  _sqlite3_changes64(db: number): number;
  _sqlite3_total_changes64(db: number): number;
  _sqlite3_db_status(db: number, counter: number, valueOut: number, peakOut: number, reset: number): number;
  _sqlite3_last_insert_rowid(db: number): number;
  _sqlite3_set_last_insert_rowid(db: number, low: number, high: number): void;

  _sqlite3_prepare_v3(
    db: number,
    sql: number,
    bytes: number,
    flags: number,
    statementOut: number,
    tailOut: number,
  ): number;
  _sqlite3_stmt_readonly(statement: number): number;
  _sqlite3_stmt_isexplain(statement: number): number;
  _sqlite3_stmt_status(statement: number, counter: number, reset: number): number;
  _sqlite3_bind_parameter_count(statement: number): number;
  _sqlite3_bind_parameter_name(statement: number, position: number): number;
  _sqlite3_bind_null(statement: number, position: number): number;
  _sqlite3_bind_int64(statement: number, position: number, low: number, high: number): number;
  _sqlite3_bind_double(statement: number, position: number, value: number): number;
  _sqlite3_bind_text(
    statement: number,
    position: number,
    text: number,
    bytes: number,
    destructor: number,
  ): number;
  _sqlite3_bind_blob(
    statement: number,
    position: number,
    blob: number,
    bytes: number,
    destructor: number,
  ): number;
  _sqlite3_bind_zeroblob(statement: number, position: number, bytes: number): number;
  _sqlite3_clear_bindings(statement: number): number;
  _sqlite3_step(statement: number): number;
  _sqlite3_reset(statement: number): number;
  _sqlite3_finalize(statement: number): number;
  _sqlite3_column_count(statement: number): number;
  _sqlite3_column_name(statement: number, column: number): number;
  /** Absent in builds without declared type support. */
  _sqlite3_column_decltype?(statement: number, column: number): number;
  /** These three functions are absent in builds without column metadata support. */
  _sqlite3_column_table_name?(statement: number, column: number): number;
  _sqlite3_column_origin_name?(statement: number, column: number): number;
  _sqlite3_table_column_metadata?(
    db: number,
    schema: number,
    table: number,
    column: number,
    typeOut: number,
    collationOut: number,
    notNullOut: number,
    keyOut: number,
    autoincrementOut: number,
  ): number;
  _sqlite3_column_value(statement: number, column: number): number;
  _sqlite3_column_type(statement: number, column: number): number;
  _sqlite3_column_int64(statement: number, column: number): number;
  _sqlite3_column_double(statement: number, column: number): number;
  _sqlite3_column_text(statement: number, column: number): number;
  _sqlite3_column_blob(statement: number, column: number): number;
  _sqlite3_column_bytes(statement: number, column: number): number;

  _sqlite3_value_type(value: number): number;
  _sqlite3_value_int64(value: number): number;
  _sqlite3_value_double(value: number): number;
  _sqlite3_value_text(value: number): number;
  _sqlite3_value_blob(value: number): number;
  _sqlite3_value_bytes(value: number): number;
  _sqlite3_value_dup(value: number): number;
  _sqlite3_value_free(value: number): void;
  _sqlite3_aggregate_context(context: number, bytes: number): number;
  _sqlite3_get_auxdata(context: number, argument: number): number;
  _sqlite3_set_auxdata(context: number, argument: number, data: number, destructor: number): void;
  _sqlite3_result_int(context: number, value: number): void;
  _sqlite3_result_int64(context: number, low: number, high: number): void;
  _sqlite3_result_double(context: number, value: number): void;
  _sqlite3_result_text(context: number, text: number, bytes: number, destructor: number): void;
  _sqlite3_result_blob(context: number, blob: number, bytes: number, destructor: number): void;
  _sqlite3_result_error(context: number, message: number, bytes: number): void;
  _sqlite3_result_error_code(context: number, code: number): void;
  _sqlite3_result_error_nomem(context: number): void;
}

/** The methods of `sqlite3_vfs` and `sqlite3_io_methods` (https://sqlite.org/c3ref/vfs.html), on raw pointers. */
export interface SqliteVfs {
  readonly name: string;
  readonly mxPathname: number;
  xOpen(vfs: number, name: number, file: number, flags: number, flagsOut: number): number;
  xDelete(vfs: number, name: number, syncDirectory: number): number;
  xAccess(vfs: number, name: number, flags: number, resultOut: number): number;
  xFullPathname(vfs: number, name: number, bytesMax: number, out: number): number;
  xRandomness(vfs: number, bytes: number, out: number): number;
  xSleep(vfs: number, microseconds: number): number;
  xCurrentTime(vfs: number, out: number): number;
  xCurrentTimeInt64(vfs: number, out: number): number;
  xGetLastError(vfs: number, bytes: number, out: number): number;
  xClose(file: number): number;
  xRead(file: number, data: number, bytes: number, offsetLow: number, offsetHigh: number): number;
  xWrite(file: number, data: number, bytes: number, offsetLow: number, offsetHigh: number): number;
  xTruncate(file: number, sizeLow: number, sizeHigh: number): number;
  xSync(file: number, flags: number): number;
  xFileSize(file: number, sizeOut: number): number;
  xLock(file: number, level: number): number;
  xUnlock(file: number, level: number): number;
  xCheckReservedLock(file: number, resultOut: number): number;
  xFileControl(file: number, operation: number, argument: number): number;
  xSectorSize(file: number): number;
  xDeviceCharacteristics(file: number): number;
  /** Called when SQLite truncates a page cache. Returns the only pages to remove, or undefined for all. */
  takeOutdatedPages(): readonly number[] | undefined;
}

/** String arguments are pointers, or 0 if absent. */
export type AuthorizerCallback = (
  application: number,
  action: number,
  first: number,
  second: number,
  database: number,
  inner: number,
) => number;

/** `operation` is SQLite's operation code. `table` and `schema` are pointers to names. */
export type RowHook = (operation: number, table: number, schema: number, rowid: number | bigint) => void;

/** A SQL function, which is either new or an equivalent replacement for a built-in one. */
export interface SqlFunction {
  readonly name: string;
  /** -1 means any number of arguments. */
  readonly argumentCount: number;
  /** Whether the same arguments always produce the same result. Only such functions can be used in an index. */
  readonly isDeterministic: boolean;
  /**
   * Bars the function from views, triggers, indexes and CHECK constraints, so that database files never
   * depend on walraft.
   */
  readonly isDirectOnly?: boolean;
  /** `values` points to an array of argument pointers. The function must not throw. */
  run(context: number, count: number, values: number): void;
  /** Makes the function an aggregate: `run` adds one row, and this sets the group's result. */
  readonly finish?: (context: number) => void;
}

/** Combines SQLITE_UTF8, either SQLITE_DIRECTONLY or SQLITE_INNOCUOUS, and optionally SQLITE_DETERMINISTIC. */
export function functionFlags({ isDeterministic, isDirectOnly }: SqlFunction): number {
  return 1 | (isDirectOnly ? 0x8_0000 : 0x20_0000) | (isDeterministic ? 0x800 : 0);
}

/**
 * One instance, with the operations that each build implements differently. Numeric results are SQLite result
 * codes.
 */
export interface SqliteInstance {
  /**
   * Reading this property loads the connection's state if it shares an instance. The result is valid only
   * until another connection is used, so never store it.
   */
  readonly module: SqliteModule;
  /** See `EngineConnection.memoryBytes`. */
  readonly memoryBytes: number;
  /** The exception that ended the instance without passing through a callback of the connection. */
  readonly failure?: unknown;
  /** Counts the handling of this many bytes in JavaScript toward the connection's `WorkLimit`. */
  countBytes?(bytes: number): void;
  /** See `EngineConnection.memory`. */
  readonly memory?: EngineMemory;
  /** Called after the last call into SQLite. An instance that is not intact must never be reused. */
  end(isIntact: boolean): void;
  /** Sets the memory limit and initializes SQLite. Must be called first, exactly once. */
  initialize(): void;
  /** Registers the default VFS, which also supplies SQLite's randomness and time. */
  registerVfs(vfs: SqliteVfs): number;
  /** Configures a new connection so that it behaves the same on every build. */
  configure(db: number): void;
  setAuthorizer(db: number, authorizer: AuthorizerCallback): number;
  setProgressHandler(db: number, operations: number, handler: () => number): void;
  setOption(db: number, option: number, on: boolean): number;
  /** Absent in builds without `sqlite3_preupdate_hook`. Pass undefined to remove the hook. */
  setRowHook?(db: number, hook: RowHook | undefined): void;
  /** During the row hook, writes the address of a column's `sqlite3_value` to `valueOut`. */
  changedValue?(db: number, isOld: boolean, column: number, valueOut: number): number;
  replaceFunction(db: number, replacement: SqlFunction): number;
  /** @param asciiRanks see `AddedCollation`; a build may ignore them */
  addCollation(db: number, name: string, compare: CompareCallback, asciiRanks?: Uint8Array): number;
  checkpointTruncate(db: number): number;
}

/** Gives access to the module in which a connection currently runs. */
export type ModuleSource = Pick<SqliteInstance, "module" | "countBytes">;

/** Compares two strings, given the length and address of each. */
export type CompareCallback = (aLength: number, a: number, bLength: number, b: number) => number;

/** `SQLITE_UTF8` */
export const UTF8_ENCODING = 1;
