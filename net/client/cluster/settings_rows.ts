/** Reads and writes a cluster's settings database with SQL, which copies rows that no route exposes. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import type { Client } from "../client.ts";
import type { BatchResult, CallOptions, SqlParameter, SqlStatement } from "../mod.ts";
import { isWalraftError } from "../walraft_error.ts";

/** Like `readSettingsRows`, but returns each row as an array. */
export async function readSettings<Row>(...query: Parameters<typeof readSettingsRows>): Promise<Row[]> {
  return (await readSettingsRows(...query)).map((row) => Object.values(row) as Row);
}

/** Returns no rows if the database or a table does not exist yet. */
export async function readSettingsRows(
  client: Client,
  sql: string,
  params: readonly SqlParameter[],
  options: CallOptions,
): Promise<Record<string, unknown>[]> {
  try {
    const settings = client.database(SETTINGS_DATABASE);
    const { rows } = await settings.query(sql, params, {
      ...options,
      level: "linearizable",
      integers: "number",
    });
    return [...rows];
  } catch (error) {
    const lacksTable = isWalraftError(error, "sql_error") && error.message.includes("no such table");
    if (lacksTable || isWalraftError(error, "database_not_found")) return [];
    throw error;
  }
}

/** Runs the statements as one transaction, and creates the database if necessary. */
export async function writeSettings(
  client: Client,
  statements: readonly SqlStatement[],
  options: CallOptions,
): Promise<BatchResult> {
  const write = (): Promise<BatchResult> => client.database(SETTINGS_DATABASE).batch(statements, options);
  return await write().catch(async (error) => {
    if (!isWalraftError(error, "database_not_found")) throw error;
    await client.createDatabase(SETTINGS_DATABASE, { ...options, ifNotExists: true });
    return await write();
  });
}

/** Returns a query for rows that are given as one JSON parameter, in the form of `readSettings`. */
export function givenRows(columns: string): string {
  const values = columns.split(", ").map((column, at) => `value ->> ${at} AS ${column}`);
  return `SELECT ${values.join(", ")} FROM json_each(?)`;
}
