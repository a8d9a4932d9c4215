import { SavepointStack } from "../../../../core/sql_text/savepoint_stack.ts";
import type { StatementText } from "../../../../core/sql_text/statements.ts";
import { controlOf } from "../../../client/scripts/script_statement.ts";
import { withoutComments } from "../../../../core/sql_text/keywords.ts";

/** A PRAGMA such as `foreign_key_check` may name a table whose creation was skipped. */
const CHECK_PRAGMA = /^PRAGMA\b[^=(]*_check\b/i;

/**
 * Finds the statements that a script rolls back.
 * @returns a function that tests whether a statement can be skipped; call it in the script's order
 */
export async function findRolledBack(
  script: AsyncIterable<readonly StatementText[]>,
  signal: AbortSignal,
): Promise<(statement: StatementText) => boolean> {
  const levels = new SavepointStack<number>();
  const ranges: { start: number; end: number }[] = [];
  for await (const statements of script) {
    signal.throwIfAborted();
    for (const statement of statements) {
      const { end } = statement;
      const control = controlOf(statement);
      // SQLite reports a missing transaction or savepoint when the script runs.
      if (control === undefined || levels.problemWith(control) !== undefined) continue;
      const start = levels.note(control, end);
      if (start === undefined) continue;
      ranges.length = ranges.findLastIndex((range) => range.start < start) + 1;
      ranges.push({ start, end });
    }
  }
  let next = 0;
  return (statement) => {
    const { text, keyword, end } = statement;
    // A rollback does not undo connection settings.
    if (
      controlOf(statement) !== undefined ||
      (keyword === "PRAGMA" && !CHECK_PRAGMA.test(withoutComments(text)))
    ) {
      return false;
    }
    while (end > (ranges[next]?.end ?? Infinity)) next++;
    return end > (ranges[next]?.start ?? Infinity);
  };
}

/** Whether a script leaves a transaction open, which usually means that it is truncated. */
export async function endsInTransaction(
  script: AsyncIterable<readonly StatementText[]>,
  signal: AbortSignal,
): Promise<boolean> {
  const levels = new SavepointStack<void>();
  for await (const statements of script) {
    signal.throwIfAborted();
    for (const control of statements.map(controlOf)) {
      if (control !== undefined && levels.problemWith(control) === undefined) levels.note(control);
    }
  }
  return levels.isOpen;
}
