import { SavepointStack } from "../../../../core/sql_text/savepoint_stack.ts";
import type { StatementText } from "../../../../core/sql_text/statements.ts";
import { controlOf } from "../../../client/scripts/script_statement.ts";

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
