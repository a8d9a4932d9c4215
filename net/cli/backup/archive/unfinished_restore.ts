/**
 * Allows an interrupted restore to resume. The cluster stores the log index at which the restore began. Any
 * database uploaded after that index counts as restored. A separate record for each database would be
 * unreliable, because a crash could occur between the upload and its record.
 */
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import { isWalraftError } from "../../../client/mod.ts";
import type { ClientContext } from "../../connection/client_command.ts";

const CREATE = `CREATE TABLE IF NOT EXISTS unfinished_restores (
  archive TEXT, as_of TEXT, since_index INTEGER NOT NULL, PRIMARY KEY (archive, as_of)
) STRICT, WITHOUT ROWID`;
const ADD = "INSERT OR IGNORE INTO unfinished_restores VALUES (?, ?, ?)";
const SELECT = "SELECT since_index FROM unfinished_restores WHERE archive = coalesce(?, archive)";
/**
 * Deletes the records of earlier restores that used another archive or point in time. The databases from
 * those restores must not count as restored.
 */
const REMOVE_OTHERS = "DELETE FROM unfinished_restores WHERE archive <> ? OR as_of <> ?";

/** Whether an earlier run began to restore the archive, or any archive if it is undefined. */
export async function isUnfinished(
  archive: string | undefined,
  { client, signal }: Pick<ClientContext, "client" | "signal">,
): Promise<boolean> {
  try {
    return (await client.database(SETTINGS_DATABASE).query(SELECT, [archive ?? null], { signal })).rows
      .length > 0;
  } catch (error) {
    if (isWalraftError(error, "database_not_found") || isWalraftError(error, "sql_error")) return false;
    throw error;
  }
}

/**
 * Records the start of a restore, unless an earlier run already recorded it.
 * @param asOf the point in time, or an empty string for the latest state
 * @returns the log index at which the restore first began
 */
export async function beginRestore(
  archive: string,
  asOf: string,
  { client, signal }: ClientContext,
): Promise<number> {
  await client.createDatabase(SETTINGS_DATABASE, { ifNotExists: true, signal });
  const settings = client.database(SETTINGS_DATABASE);
  const key = [archive, asOf];
  const { index } = await settings.batch([{ sql: CREATE }, { sql: REMOVE_OTHERS, params: key }], { signal });
  await settings.execute(ADD, [...key, index], { signal });
  const { rows } = await settings.query<{ since_index: number }>(SELECT, [archive], { signal });
  return rows[0]?.since_index ?? index;
}

export async function endRestore({ client, signal }: ClientContext): Promise<void> {
  await client.database(SETTINGS_DATABASE).execute("DROP TABLE IF EXISTS unfinished_restores", [], {
    signal,
  });
}
