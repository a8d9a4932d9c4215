import { NodeError } from "../../base/errors.ts";
import { messageOf } from "../../base/thrown.ts";
import { type AddedAggregate, type AddedFunction, ResultCode, SqliteError, StorageClass } from "../engine.ts";
import type { SqlValue } from "../values.ts";
import type { ModuleSource, SqlFunction, SqliteModule } from "./sqlite_module.ts";
import { toHalves, toInteger } from "./int64.ts";

const TEXT = new TextEncoder();
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });
const WORD_BYTES = 4;

/**
 * Adapts a JavaScript function to SQLite's pointer-based interface. If the function throws, the exception
 * becomes the statement's error.
 */
export function addedFunction(
  instance: ModuleSource,
  name: string,
  { isDeterministic, isAllowedInSchema, argumentCount = -1, countsRows, runsStatements, run }: AddedFunction,
  shouldStop: () => boolean,
  onFailure?: (error: unknown) => void,
): SqlFunction {
  return {
    name,
    argumentCount,
    isDeterministic,
    isDirectOnly: isAllowedInSchema !== true,
    run: (context, count, pointers) => {
      const { module } = instance;
      try {
        const values: SqlValue[] = countsRows ? [rowsBefore(module, context)] : [];
        for (let at = 0; at < count; at++) {
          values.push(valueAt(module, module.HEAP32[pointers / WORD_BYTES + at]!));
        }
        giveResult(module, context, run(values, shouldStop));
      } catch (error) {
        const isStopped = shouldStop();
        const isExpected = error instanceof SqliteError || (isStopped && error instanceof NodeError);
        if (runsStatements && !isExpected) onFailure?.(error);
        if (isStopped) return module._sqlite3_result_error_code(context, ResultCode.interrupt);
        giveError(module, context, messageOf(error));
        if (error instanceof SqliteError) module._sqlite3_result_error_code(context, error.resultCode);
      }
    },
  };
}

export function addedAggregate(instance: ModuleSource, name: string, { start }: AddedAggregate): SqlFunction {
  // The key is SQLite's aggregate context. SQLite finishes every group that it started, even after an error.
  const groups = new Map<number, ReturnType<typeof start>>();
  return {
    name,
    argumentCount: 1,
    isDeterministic: true,
    isDirectOnly: true,
    run: (context, _, pointers) => {
      const { module } = instance;
      const key = module._sqlite3_aggregate_context(context, 1);
      if (key === 0) return module._sqlite3_result_error_nomem(context);
      if (!groups.has(key)) groups.set(key, start());
      try {
        const value = valueAt(module, module.HEAP32[pointers / WORD_BYTES]!);
        if (value !== null) groups.get(key)!.add(value);
      } catch (error) {
        giveError(module, context, messageOf(error));
      }
    },
    finish: (context) => {
      const { module } = instance;
      const key = module._sqlite3_aggregate_context(context, 0);
      try {
        giveResult(module, context, (groups.get(key) ?? start()).result());
      } catch (error) {
        giveError(module, context, messageOf(error));
      }
      groups.delete(key);
    },
  };
}

/**
 * Returns the number of earlier calls from this call site in the running statement. The count is stored in
 * the auxiliary data pointer that SQLite keeps for each call site.
 */
function rowsBefore(module: SqliteModule, context: number): number {
  const count = module._sqlite3_get_auxdata(context, 0);
  module._sqlite3_set_auxdata(context, 0, count + 1, 0);
  return count;
}

export function valueAt(module: SqliteModule, value: number): SqlValue {
  switch (module._sqlite3_value_type(value)) {
    case StorageClass.integer: {
      const low = module._sqlite3_value_int64(value);
      return toInteger(low, module.getTempRet0());
    }
    case StorageClass.real:
      return module._sqlite3_value_double(value);
    case StorageClass.text:
      return UTF8.decode(bytesAt(module, module._sqlite3_value_text(value), value));
    case StorageClass.blob:
      return bytesAt(module, module._sqlite3_value_blob(value), value).slice();
    default:
      return null;
  }
}

function bytesAt(module: SqliteModule, pointer: number, value: number): Uint8Array {
  return module.HEAPU8.subarray(pointer, pointer + module._sqlite3_value_bytes(value));
}

function giveResult(module: SqliteModule, context: number, value: SqlValue): void {
  // The result defaults to NULL.
  if (value === null) return;
  if (typeof value === "bigint" || Number.isSafeInteger(value)) {
    return module._sqlite3_result_int64(context, ...toHalves(value as number | bigint));
  }
  if (typeof value === "number") return module._sqlite3_result_double(context, value);
  const isText = typeof value === "string";
  const bytes = isText ? TEXT.encode(value) : value;
  const pointer = module._sqlite3_malloc(bytes.length + 1);
  if (pointer === 0) return module._sqlite3_result_error_nomem(context);
  module.HEAPU8.set(bytes, pointer);
  const give = isText ? module._sqlite3_result_text : module._sqlite3_result_blob;
  // SQLite frees the memory, and raises its own error if the value is too large.
  give(context, pointer, bytes.length, module._getSqliteFree());
}

export function giveError(module: SqliteModule, context: number, message: string): void {
  const bytes = TEXT.encode(message);
  const pointer = module._sqlite3_malloc(bytes.length + 1);
  if (pointer === 0) return module._sqlite3_result_error_nomem(context);
  module.HEAPU8.set(bytes, pointer);
  module._sqlite3_result_error(context, pointer, bytes.length);
  module._sqlite3_free(pointer);
}
