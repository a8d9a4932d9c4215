import { type ColumnOrigin, type EngineStatement, ResultCode, SqliteError, StorageClass } from "../engine.ts";
import type { ValueSink } from "../results/result_writer.ts";
import type { BindingArena } from "./binding_arena.ts";
import type { WasmConnection } from "./wasm_connection.ts";
import type { ModuleSource, SqliteModule } from "./sqlite_module.ts";
import { toHalves, toInteger } from "./int64.ts";
import { checkRowLayout, VALUE_BYTES, writeValue } from "./value_struct.ts";

const STATUS_FULL_SCAN = 1;
const STATUS_AUTO_INDEX = 3;
const STATUS_OPERATIONS = 4;
const STATUS_RECOMPILATIONS = 5;
/** SQLITE_STATIC: the memory outlives the binding. */
const STATIC = 0;
/** Up to this length, a character loop is faster than `encodeInto`. */
const SHORT_TEXT_LENGTH = 48;
export const UTF8_BYTES_PER_UNIT_MAX = 3;
const EMPTY = new Uint8Array(0);
const TEXT = new TextEncoder();

export class WasmStatement implements EngineStatement {
  readonly isReadOnly: boolean;
  readonly isExplain: boolean;
  readonly parameterCount: number;
  readonly #instance: ModuleSource;
  readonly #connection: WasmConnection;
  readonly #arena: BindingArena;
  readonly #pointer: number;
  #holdsArena = false;
  /** The address of the current row's first value, or 0 until it is needed. */
  #row = 0;
  #isLayoutChecked = false;

  constructor(instance: ModuleSource, connection: WasmConnection, arena: BindingArena, pointer: number) {
    const { module } = instance;
    this.#instance = instance;
    this.#connection = connection;
    this.#arena = arena;
    this.#pointer = pointer;
    this.isReadOnly = module._sqlite3_stmt_readonly(pointer) !== 0;
    this.isExplain = module._sqlite3_stmt_isexplain(pointer) !== 0;
    this.parameterCount = module._sqlite3_bind_parameter_count(pointer);
  }

  get #module(): SqliteModule {
    return this.#instance.module;
  }

  parameterName(index: number): string {
    const name = this.#module._sqlite3_bind_parameter_name(this.#pointer, index + 1);
    return name === 0 ? "" : this.#module.UTF8ToString(name);
  }

  bindNull(index: number): void {
    this.#check(this.#module._sqlite3_bind_null(this.#pointer, index + 1));
  }

  bindInteger(index: number, value: number | bigint): void {
    this.#check(this.#module._sqlite3_bind_int64(this.#pointer, index + 1, ...toHalves(value)));
  }

  bindReal(index: number, value: number): void {
    this.#check(this.#module._sqlite3_bind_double(this.#pointer, index + 1, value));
  }

  bindText(index: number, value: string): void {
    const module = this.#module;
    const space = value.length * UTF8_BYTES_PER_UNIT_MAX + 1;
    const pointer = this.#arena.take(space);
    if (pointer === 0) {
      this.#bindOwned(index, TEXT.encode(value), true);
      return;
    }
    this.#holdArena();
    const bytes = writeText(module.HEAPU8, pointer, value, space);
    this.#arena.releaseUnused(space - bytes - 1);
    this.#check(module._sqlite3_bind_text(this.#pointer, index + 1, pointer, bytes, STATIC));
  }

  bindBlob(index: number, value: Uint8Array): void {
    const module = this.#module;
    if (value.length === 0) {
      // Bind an empty blob with `zeroblob`. The ordinary call would bind NULL if the blob's address were
      // null.
      this.#check(module._sqlite3_bind_zeroblob(this.#pointer, index + 1, 0));
      return;
    }
    const pointer = this.#arena.take(value.length);
    if (pointer === 0) {
      this.#bindOwned(index, value, false);
      return;
    }
    this.#holdArena();
    module.HEAPU8.set(value, pointer);
    this.#check(module._sqlite3_bind_blob(this.#pointer, index + 1, pointer, value.length, STATIC));
  }

  /** Binds a copy that SQLite frees when the binding is cleared. */
  #bindOwned(index: number, bytes: Uint8Array, isText: boolean): void {
    const module = this.#module;
    const pointer = module._sqlite3_malloc(bytes.length + 1);
    if (pointer === 0) throw new SqliteError(ResultCode.noMemory, "out of memory", undefined);
    module.HEAPU8.set(bytes, pointer);
    const free = module._getSqliteFree();
    const code = isText
      ? module._sqlite3_bind_text(this.#pointer, index + 1, pointer, bytes.length, free)
      : module._sqlite3_bind_blob(this.#pointer, index + 1, pointer, bytes.length, free);
    this.#check(code);
  }

  #holdArena(): void {
    if (this.#holdsArena) return;
    this.#holdsArena = true;
    this.#arena.hold();
  }

  clearBindings(): void {
    if (this.parameterCount === 0) return;
    this.#module._sqlite3_clear_bindings(this.#pointer);
    if (!this.#holdsArena) return;
    this.#holdsArena = false;
    this.#arena.release();
  }

  step(): boolean {
    this.#row = 0;
    const code = this.#module._sqlite3_step(this.#pointer);
    if (code === ResultCode.row) return true;
    if (code === ResultCode.done) return false;
    throw this.#connection.error(code);
  }

  reset(): void {
    this.#module._sqlite3_reset(this.#pointer);
  }

  recompilations(): number {
    return this.#module._sqlite3_stmt_status(this.#pointer, STATUS_RECOMPILATIONS, 0);
  }

  takeFullScanRows(): number {
    return this.#module._sqlite3_stmt_status(this.#pointer, STATUS_FULL_SCAN, 1) >>> 0;
  }

  takeAutoIndexRows(): number {
    return this.#module._sqlite3_stmt_status(this.#pointer, STATUS_AUTO_INDEX, 1) >>> 0;
  }

  takeOperations(): number {
    return this.#module._sqlite3_stmt_status(this.#pointer, STATUS_OPERATIONS, 1) >>> 0;
  }

  columnCount(): number {
    return this.#module._sqlite3_column_count(this.#pointer);
  }

  columnName(column: number): string {
    return this.#module.UTF8ToString(this.#module._sqlite3_column_name(this.#pointer, column));
  }

  declaredType(column: number): string | undefined {
    const type = this.#module._sqlite3_column_decltype?.(this.#pointer, column) ?? 0;
    return type === 0 ? undefined : this.#module.UTF8ToString(type);
  }

  columnOrigin(column: number): ColumnOrigin | undefined {
    const module = this.#module;
    const table = module._sqlite3_column_table_name?.(this.#pointer, column) ?? 0;
    const name = module._sqlite3_column_origin_name?.(this.#pointer, column) ?? 0;
    if (table === 0 || name === 0) return undefined;
    const facts = this.#connection.columnFacts(table, name);
    return { table: module.UTF8ToString(table), column: module.UTF8ToString(name), ...facts };
  }

  writeColumn(column: number, sink: ValueSink): void {
    const module = this.#module;
    if (this.#row === 0) this.#findRow(module);
    if (!writeValue(module, this.#row + column * VALUE_BYTES, sink)) this.#writeConverted(column, sink);
  }

  #findRow(module: SqliteModule): void {
    if (!this.#isLayoutChecked) checkRowLayout(module, this.#pointer);
    this.#isLayoutChecked = true;
    this.#row = module._sqlite3_column_value(this.#pointer, 0);
  }

  #writeConverted(column: number, sink: ValueSink): void {
    switch (this.columnType(column)) {
      case StorageClass.integer:
        return sink.integer(this.columnInteger(column));
      case StorageClass.text:
        return sink.text(this.columnText(column));
      case StorageClass.real:
        return sink.real(this.columnReal(column));
      case StorageClass.blob:
        return sink.blob(this.columnBlob(column));
      default:
        return sink.null();
    }
  }

  columnType(column: number): number {
    return this.#module._sqlite3_column_type(this.#pointer, column);
  }

  columnInteger(column: number): number | bigint {
    // Read the value as a double first, which takes one call instead of two. If the double is a safe integer,
    // it is exact, because larger integers never round into the safe range.
    const approximate = this.#module._sqlite3_column_double(this.#pointer, column);
    if (Number.isSafeInteger(approximate)) return approximate;
    const low = this.#module._sqlite3_column_int64(this.#pointer, column);
    return toInteger(low, this.#module.getTempRet0());
  }

  columnReal(column: number): number {
    return this.#module._sqlite3_column_double(this.#pointer, column);
  }

  columnText(column: number): Uint8Array {
    return this.#bytes(this.#module._sqlite3_column_text(this.#pointer, column), column);
  }

  columnBlob(column: number): Uint8Array {
    return this.#bytes(this.#module._sqlite3_column_blob(this.#pointer, column), column);
  }

  #bytes(pointer: number, column: number): Uint8Array {
    const length = this.#module._sqlite3_column_bytes(this.#pointer, column);
    if (length === 0) return EMPTY;
    if (pointer === 0) throw new SqliteError(ResultCode.noMemory, "out of memory", undefined);
    this.#instance.countBytes?.(length);
    return this.#module.HEAPU8.subarray(pointer, pointer + length);
  }

  finalize(): void {
    this.clearBindings();
    this.#module._sqlite3_finalize(this.#pointer);
  }

  #check(code: number): void {
    if (code !== ResultCode.ok) throw this.#connection.error(code);
  }
}

/** Writes `value` as UTF-8 into the `space` bytes at `pointer`, and returns the number of bytes written. */
export function writeText(heap: Uint8Array, pointer: number, value: string, space: number): number {
  const length = value.length;
  if (length <= SHORT_TEXT_LENGTH) {
    let position = 0;
    while (position < length) {
      const unit = value.charCodeAt(position);
      if (unit > 0x7f) break;
      heap[pointer + position] = unit;
      position += 1;
    }
    if (position === length) return length;
  }
  return TEXT.encodeInto(value, heap.subarray(pointer, pointer + space)).written;
}
