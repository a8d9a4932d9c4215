import { type ClientStatement, COMMIT } from "../sql/client_statement.ts";
import type { SqliteStatement } from "../sql/sql_writer.ts";
import { alterTables } from "../tables/alter_tables.ts";
import { afterCreation } from "../tables/created_tables.ts";
import { hasCounters, hasTable, requireUnreferenced } from "../tables/table_columns.ts";
import { changeDatabases } from "./server_statements.ts";
import { DONE, type Invocation, type Result, type SqliteRunner } from "./sqlite_runner.ts";

/** Runs a statement that matches `CHANGES_SCHEMA`, with MySQL's implicit commit. */
export async function changeSchema(
  runner: SqliteRunner,
  statement: ClientStatement,
  call: Invocation,
): Promise<Result> {
  const { node, transactions, facts } = runner;
  const { command, text } = statement;
  const commits = !statement.isTemporary;
  if (commits) facts.temporary.requireNoneAtCommit(command);
  // Changing the collation is a write, which would wait for the client's own transaction.
  if (commits && command === "ALTER") await transactions.end(COMMIT);
  if (await changeDatabases(node, text, facts.database)) {
    facts.knownTables.forget();
    return DONE;
  }
  runner.requireAllowed(statement);
  if (commits) await transactions.end(COMMIT);
  else await transactions.enter(statement, call.signal);
  return await changeTables(runner, statement, call).finally(() => {
    if (commits) facts.knownTables.forget();
  });
}

async function changeTables(
  runner: SqliteRunner,
  statement: ClientStatement,
  call: Invocation,
): Promise<Result> {
  const { transactions, facts } = runner;
  const { text, database = facts.database, alterations, unless, emptied, command } = statement;
  const isChecked = transactions.variables.get("foreign_key_checks") !== 0;
  if (alterations.length > 0) {
    await alterTables(transactions.sessionFor(statement.database), statement, database, call.signal, facts);
    return DONE;
  }
  if (text === "") return DONE;
  const { node } = facts.temporary;
  if (unless !== undefined && await hasTable(node, database, unless)) return DONE;
  if (isChecked && emptied.length > 0) {
    await requireUnreferenced(node, database, emptied, command === "TRUNCATE");
  }
  const more = await following(runner, statement);
  const result = await runner.execute({ ...statement, more }, call);
  if (statement.created !== undefined) {
    const session = transactions.sessionFor(statement.database);
    await afterCreation(session, statement.created, database, call.signal, facts);
  }
  return result;
}

/** Returns the remaining SQLite statements if the client's statement translates to more than one. */
async function following(
  { facts }: SqliteRunner,
  statement: ClientStatement,
): Promise<readonly SqliteStatement[]> {
  const { command, more, database = facts.database } = statement;
  if (command !== "TRUNCATE" || statement.isTemporary) return more;
  return await hasCounters(facts.temporary.node, database) ? more : more.slice(0, -1);
}
