/** The table in the settings database that has the mode of each named database's file. Its rows outlast a rollback. */
import type { FileAccess } from "../../service/mounts.ts";
import type { Statement } from "../../sql/values.ts";

/** The table name includes the format version. */
export const ACCESS_TABLE = "mount_access_1";
const CREATE = `CREATE TABLE IF NOT EXISTS ${ACCESS_TABLE} (database TEXT PRIMARY KEY, access TEXT NOT NULL)
  STRICT, WITHOUT ROWID`;

/** Each row has a database's name, and its `FileAccess` as JSON. */
export function selectAccess(databases: readonly string[]): Statement {
  const sql =
    `SELECT database, access FROM ${ACCESS_TABLE} WHERE database IN (SELECT value FROM json_each(?))`;
  return { sql, parameters: [JSON.stringify(databases)] };
}

export function saveAccess(database: string, { path, mode, uid, gid }: FileAccess): Statement[] {
  const sql = `INSERT OR REPLACE INTO ${ACCESS_TABLE} VALUES (?, ?)`;
  return [
    { sql: CREATE, parameters: [] },
    { sql, parameters: [database, JSON.stringify({ path, mode, uid, gid })] },
  ];
}
