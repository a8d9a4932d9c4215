import { NodeError } from "../../../../core/base/errors.ts";
import { BEGIN, BEGIN_READ_ONLY, type ClientStatement, only, toSqlite } from "../sql/client_statement.ts";
import { type ReachedCall, reachedCall } from "../sql/lock_calls.ts";
import { valuesOf } from "../sql/parameter_sources.ts";
import type { SqliteStatement } from "../sql/sql_writer.ts";
import { needsTranslation } from "../tables/changed_tables.ts";
import type { Invocation, SqliteRunner } from "../session/sqlite_runner.ts";
import { withinWait } from "../session/writer_wait.ts";

/**
 * Runs a statement outside the client's transaction, and discards its result and changes.
 * @returns the first deferred lock call that the statement reached
 */
export async function probeLockCalls(
  runner: SqliteRunner,
  statement: ClientStatement,
  parts: readonly SqliteStatement[],
  { values, signal }: Invocation,
): Promise<ReachedCall | undefined> {
  const { transactions, facts } = runner;
  const { database = facts.database } = statement;
  const writes = parts.some(({ text }) => text !== "" && only(text).kind !== "read");
  if (writes) runner.requireAllowed(statement);
  const session = transactions.openSeparate(database);
  const run = async (): Promise<undefined> => {
    await session.run(writes ? BEGIN : BEGIN_READ_ONLY, []);
    for (const { text, sources } of parts) {
      const part = { ...statement, ...only(text), options: toSqlite(statement, text).options };
      await runner.rowsOf(part, valuesOf(sources, values, facts), signal, session);
    }
  };
  try {
    return await withinWait(
      () => run().catch((error) => toReachedCall(error, statement)),
      transactions.waitIn(database),
    );
  } finally {
    await session.close();
  }
}

/** The transaction can see other rows, so only its own run reports an error in the statement. */
function toReachedCall(error: unknown, statement: ClientStatement): ReachedCall | undefined {
  if (error instanceof NodeError && (error.code === "cancelled" || error.code === "timeout")) throw error;
  if (needsTranslation(error, statement)) throw error;
  return reachedCall(error);
}
