import { EngineOption, type EngineStatement } from "../engine.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import type { SqlParameters } from "../values.ts";

const version = (row: EngineStatement): number => Number(row.columnInteger(0));

/** Makes every connection on every node reload the schema. Must be called inside a transaction. */
export function reloadSchema(session: SqlSession): void {
  const { connection } = session;
  const [before = 0] = session.examine("PRAGMA schema_version", [], version);
  connection.setOption(EngineOption.defensive, false);
  finishing(
    () => session.examine(`PRAGMA schema_version = ${before + 1}`, [], () => undefined),
    () => connection.setOption(EngineOption.defensive, true),
  );
}

/**
 * Runs an internal statement that modifies `sqlite_schema`. Must be called inside a transaction.
 *
 * @throws SqliteError if SQLite cannot load the resulting schema, in which case the caller must roll back
 */
export function changeSchemaText(session: SqlSession, sql: string, parameters: SqlParameters): void {
  const { connection } = session;
  connection.setOption(EngineOption.defensive, false);
  connection.setOption(EngineOption.writableSchema, true);
  try {
    session.examine(sql, parameters, () => undefined);
    reloadSchema(session);
  } finally {
    connection.setOption(EngineOption.writableSchema, false);
    connection.setOption(EngineOption.defensive, true);
  }
  // SQLite ignores schema errors while the schema is writable, so validate it now.
  session.examine("SELECT 1 FROM sqlite_schema LIMIT 1", [], () => undefined);
}
