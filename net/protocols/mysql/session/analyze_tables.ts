/** Runs ANALYZE TABLE. The client's transaction has ended by then, but it may hold table locks. */
import { NodeError } from "../../../../core/base/errors.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import { may } from "../../../common/principal.ts";
import { MysqlFailure } from "../failure.ts";
import { failureOf } from "../failure_codes.ts";
import { only } from "../sql/client_statement.ts";
import type { Analysis, NotAnalyzed } from "../sql/forms/maintenance.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import type { ClientTransactions, ClientTransactionsDeps } from "./client_transactions.ts";
import { FlushLockHeld } from "../locks/flush_locks.ts";
import { withinWait } from "./writer_wait.ts";

type Deps = Pick<ClientTransactionsDeps, "principal"> & {
  readonly transactions: ClientTransactions;
  readonly database: string;
  readonly signal: CancelSignal;
};

/** Returns the query that reports each table's outcome. As in MySQL, a failure is a row of that report. */
export async function analyzeTables({ tables, report }: Analysis, deps: Deps): Promise<string> {
  const note = reasonToSkip(deps);
  const problems = new Map<string, NotAnalyzed>();
  for (const table of tables) {
    const message = note ?? await analyze(table, deps);
    if (message !== undefined) problems.set(table, { message, isError: note === undefined });
  }
  return report(problems);
}

function reasonToSkip({ principal, transactions, database }: Deps): string | undefined {
  if (!may(principal, "write", database)) return `Not analyzed: write permission on ${database} is required`;
  try {
    transactions.requireWritePermission(database);
    return undefined;
  } catch (error) {
    if (!(error instanceof MysqlFailure) || error instanceof FlushLockHeld) throw error;
    return `Not analyzed: ${error.message}`;
  }
}

/** @returns the error message if the analysis failed */
async function analyze(table: string, deps: Deps): Promise<string | undefined> {
  const { transactions, database, signal } = deps;
  const sql = `ANALYZE main.${quoteName(table)}`;
  const session = transactions.sessionFor(database);
  const { holdsLock } = session;
  try {
    await withinWait(async () => await session.run(only(sql), [], signal), transactions.waitIn(database));
    return undefined;
  } catch (error) {
    const isCanceled = error instanceof NodeError && error.code === "cancelled";
    const isRolledBack = holdsLock && !session.holdsLock;
    if (isCanceled || isRolledBack) throw error;
    return failureOf(error).message;
  }
}
