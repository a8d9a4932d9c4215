import { isCall, parseCall } from "../../sql_text/call_statement.ts";
import { NodeError } from "../../base/errors.ts";
import type { Statement } from "../../sql/values.ts";

/** A current leader registers or translates these names on first use, so it never reports them as missing. */
const NO_VECTORS =
  /Cannot run the statement: no such (?:table: vector_top_k|function: (?:libsql_vector_idx|vector(?:32|_extract|_distance_cos|_distance_l2)?))$/i;

/**
 * Explains a CALL statement or a call of a vector function that failed because the leader is too old to
 * support it. Such a leader returns a generic SQL error, which this function replaces.
 */
export function explainCall(error: unknown, statements: readonly Statement[]): unknown {
  if (!(error instanceof NodeError)) return error;
  if (error.code === "sql_error" && NO_VECTORS.test(error.message)) {
    const message =
      `${error.message}; the leader runs an older version of walraft without vector search, so ` +
      "finish the upgrade first";
    return new NodeError(error.code, message, error.details, { cause: error });
  }
  // An older leader may lack support for CALL or for plain JSON arguments. Neither failure has its own error
  // code, so match the error message. A current leader never sends these messages for a CALL statement.
  const at = statements.length > 1 ? error.details.statement_index : undefined;
  const failed = at === undefined ? statements : statements.slice(at, at + 1);
  // An older leader parses the two CALL arguments as one row value.
  const rejectsMode = error.code === "statement_refused" &&
    /is no input of a procedure \(row value misused\).*\)$/.test(error.message) &&
    failed.some(({ sql }) => parseCall(sql)?.isPlain === true);
  if (rejectsMode) {
    const message =
      "Cannot call a procedure with plain JSON: the leader runs an older version of walraft; upgrade that node";
    return new NodeError("statement_refused", message, error.details, { cause: error });
  }
  const isUnknown = error.code === "sql_error" &&
    /near "CALL": syntax error/i.test(error.message) && failed.some(({ sql }) => isCall(sql));
  if (!isUnknown) return error;
  const message =
    "Cannot call a procedure: the leader runs an older version of walraft without procedures; upgrade that node";
  return new NodeError("statement_refused", message, error.details, { cause: error });
}
