import { isCall, parseCall } from "../../base/call_statement.ts";
import { NodeError } from "../../base/errors.ts";
import type { Statement } from "../../sql/values.ts";

/**
 * Explains a CALL statement that failed because the leader is too old to support it. Such a leader returns a
 * generic SQL error, which this function replaces.
 */
export function explainCall(error: unknown, statements: readonly Statement[]): unknown {
  // Detect an older leader that parsed the two CALL arguments as one row value. The pattern excludes a
  // similar error from a current leader, whose message mentions the second argument.
  const rejectsMode = error instanceof NodeError &&
    /is no input of a procedure \(row value misused\).*\)$/.test(error.message) &&
    statements.some(({ sql }) => parseCall(sql)?.isPlain === true);
  if (rejectsMode) {
    const message =
      "Cannot call a procedure with plain JSON: the leader runs an older version of walraft; upgrade that node";
    return new NodeError("statement_refused", message, error.details, { cause: error });
  }
  const isUnknown = error instanceof NodeError && error.code === "sql_error" &&
    /near "CALL": syntax error/i.test(error.message) && statements.some(({ sql }) => isCall(sql));
  if (!isUnknown) return error;
  const message =
    "Cannot call a procedure: the leader runs an older version of walraft without procedures; upgrade that node";
  return new NodeError("statement_refused", message, error.details, { cause: error });
}
