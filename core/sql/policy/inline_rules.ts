/** Rejects the statements and calls that the main thread must leave to an executor, however short they are. */
import type { CompiledStatement } from "../compiled_statement.ts";
import { type AddedFunction, ResultCode, SqliteError } from "../engine.ts";
import type { SqlValue } from "../values.ts";

/**
 * The maximum length of a string or blob that an added function receives inline. JavaScript cannot be aborted, and
 * parsing and multiplying numbers take quadratic time. The limit leaves space for the description of a MySQL column,
 * which is an argument too.
 */
export const ARGUMENT_LENGTH_MAX = 512;

/** Returns false if the statement changes or shows something that can differ in an executor's session. */
export function canRunInline(compiled: CompiledStatement): boolean {
  const { facts, options, isReadOnly, triggerPlan } = compiled;
  // MySQL's rules can add temporary triggers, and change a setting that recompiles every statement.
  if (options.hasMysqlRules && !isReadOnly && (facts.hasInner || triggerPlan !== undefined)) return false;
  // Only new sessions load edited statistics, so a replay could use other query plans.
  return !compiled.changesStatistics && !facts.readsPragma && !facts.readsRawPages;
}

/** Returns a version of the function that fails the statement if a call could take long. */
export function limitedToInline(added: AddedFunction): AddedFunction {
  const { run, needsExecutor } = added;
  return {
    ...added,
    run: (values, shouldStop) => {
      if (values.some(isLong) || needsExecutor?.(values) === true) throw notInline();
      return run(values, shouldStop);
    },
  };
}

/** A replay would take an ordinary error for a conflict, and no executor would repeat the statement. */
export function notInline(): SqliteError {
  return new SqliteError(ResultCode.tooBig, "The statement needs an executor", undefined);
}

function isLong(value: SqlValue): boolean {
  return (typeof value === "string" || value instanceof Uint8Array) && value.length > ARGUMENT_LENGTH_MAX;
}
