import { isSelectCall } from "../../../core/sql_text/call_statement.ts";
import { parseControl } from "../../../core/sql_text/control.ts";
import { SavepointStack } from "../../../core/sql_text/savepoint_stack.ts";
import { meansEveryRow } from "../../../core/sql_text/every_row.ts";
import { foreignKeysSwitch } from "../../../core/sql_text/foreign_keys_switch.ts";
import { isCertainlyRead, isTransactionControl, sqlOf } from "../values/call_arguments.ts";
import { validOption } from "../values/option_checks.ts";
import type { CallOptions, SqlStatement } from "../values/row_types.ts";
import { invalidArgument, WalraftError } from "../walraft_error.ts";
import { type HranaStatement, toHranaStatement } from "./hrana_values.ts";

/** Encodes the statements of one call. Throws WalraftError if the transaction must not run one of them. */
export function checkedStatements(
  statements: readonly SqlStatement[],
  guard: boolean | undefined,
): HranaStatement[] {
  const isGuarded = validOption("transaction", "guard", guard, [true, false]);
  const isList = statements.length > 1;
  if (isList) requireOwnSavepoints(statements);
  return statements.map((statement, i) => {
    const sql = sqlOf(statement);
    // This PRAGMA cannot turn foreign keys off inside a transaction.
    if (foreignKeysSwitch(sql) === "off") {
      throw invalidArgument(
        "Cannot switch foreign keys off in a transaction: a table rebuild does not need that; otherwise, send this PRAGMA and the " +
          "other statements as one batch or as a migration",
      );
    }
    if (isTransactionControl(sql)) {
      const text = sql.trim().slice(0, 100);
      throw invalidArgument(
        `Cannot run ${text} in a transaction: it commits when its function resolves and rolls back when the function throws; after begin(), call commit() or rollback()`,
      );
    }
    // libSQL's protocol has no such option, so the client applies the node's rule.
    if (isGuarded && meansEveryRow(sql)) {
      throw new WalraftError({
        code: "statement_refused",
        message: `Cannot run statement ${
          i + 1
        }: it has no WHERE clause, and guard is on; write WHERE true to change every row`,
        retry: "never",
        mayHaveCommitted: false,
        details: isList ? { statement_index: i } : {},
      });
    }
    return toHranaStatement(statement, isList ? `statements[${i}].params` : "params");
  });
}

/** A batch runs in a savepoint, which would end together with an earlier one. */
function requireOwnSavepoints(statements: readonly SqlStatement[]): void {
  const savepoints = new SavepointStack<void>();
  for (const [i, statement] of statements.entries()) {
    const control = parseControl(sqlOf(statement));
    if (control?.kind !== "savepoint") continue;
    const problem = savepoints.problemWith(control);
    savepoints.note(control);
    if (problem === undefined) continue;
    throw new WalraftError({
      code: "sql_error",
      message: `${problem}; for a savepoint that was opened outside the batch, send this statement alone`,
      retry: "never",
      mayHaveCommitted: false,
      details: { statement_index: i, sqlite_code: 1 },
    });
  }
}

/** Whether the statements certainly change nothing. A node runs `SELECT call(…)` as a procedure call. */
export function onlyReads(statements: readonly HranaStatement[]): boolean {
  return statements.every(({ sql }) => isCertainlyRead(sql) && !isSelectCall(sql));
}

/**
 * Returns a statement's own limits.
 * @throws WalraftError invalid_argument
 */
export function statementLimits(
  options: CallOptions,
): { signal: AbortSignal | undefined; timeoutMs: number } {
  // A database's methods also accept a numeric string, such as an environment variable.
  const timeoutMs = Number(options.timeoutMs ?? Infinity);
  if (Number.isNaN(timeoutMs)) {
    throw invalidArgument('Cannot use the option "timeoutMs": it must be a number');
  }
  const signal = options.signal ?? undefined;
  if (signal !== undefined && typeof signal.addEventListener !== "function") {
    throw invalidArgument('Cannot use the option "signal": it must be an AbortSignal');
  }
  return { signal, timeoutMs };
}
