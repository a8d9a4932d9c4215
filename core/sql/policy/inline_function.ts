import { type AddedFunction, ResultCode, SqliteError } from "../engine.ts";
import type { SqlValue } from "../values.ts";

/**
 * The maximum length of a string or blob that an added function receives inline. Parsing and multiplying numbers
 * take quadratic time. The limit leaves space for the description of a MySQL column, which is an argument too.
 */
export const ARGUMENT_LENGTH_MAX = 512;

/**
 * Returns a version of the function for inline statements. A call that it rejects fails the statement, which then
 * reruns in an executor.
 */
export function limitedToInline(added: AddedFunction): AddedFunction {
  const { run, needsExecutor } = added;
  return {
    ...added,
    run: (values, shouldStop) => {
      // A call costs as much as many of SQLite's operations, so each one counts as a progress check.
      if (shouldStop() || values.some(isLong) || needsExecutor?.(values) === true) {
        // A replay would take an ordinary error for a conflict, and no executor would repeat it.
        throw new SqliteError(ResultCode.tooBig, "The call needs an executor", undefined);
      }
      return run(values, shouldStop);
    },
  };
}

function isLong(value: SqlValue): boolean {
  return (typeof value === "string" || value instanceof Uint8Array) && value.length > ARGUMENT_LENGTH_MAX;
}
