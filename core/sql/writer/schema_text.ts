import { EngineOption, type EngineStatement } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import type { SqlParameters } from "../values.ts";

const version = (row: EngineStatement): number => Number(row.columnInteger(0));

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
    // Incrementing the schema version makes every connection reload the schema.
    const [before = 0] = session.examine("PRAGMA schema_version", [], version);
    session.examine(`PRAGMA schema_version = ${before + 1}`, [], () => undefined);
  } finally {
    connection.setOption(EngineOption.writableSchema, false);
    connection.setOption(EngineOption.defensive, true);
  }
  // SQLite ignores schema errors while the schema is writable, so validate it now.
  session.examine("SELECT 1 FROM sqlite_schema LIMIT 1", [], () => undefined);
}
