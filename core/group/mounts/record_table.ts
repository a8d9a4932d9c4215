/**
 * The table of mount records in the settings database. Each database of a mount with `--files` has a row with the whole
 * record, so that the row can move to another cluster with it.
 */
import type { MountRecord } from "../../service/mounts.ts";
import type { Statement } from "../../sql/values.ts";

/** The table name includes the format version. */
export const RECORD_TABLE = "mount_records_1";
const CREATE = `CREATE TABLE IF NOT EXISTS ${RECORD_TABLE} (database TEXT PRIMARY KEY, record TEXT NOT NULL)
  STRICT, WITHOUT ROWID`;

export type RecordRow = readonly [database: string, record: string];

export const SELECT_RECORDS = `SELECT database, record FROM ${RECORD_TABLE}`;

export function selectRecordsOf(databases: readonly string[]): Statement {
  const sql = `${SELECT_RECORDS} WHERE database IN (SELECT value FROM json_each(?))`;
  return { sql, parameters: [JSON.stringify(databases)] };
}

/** Returns JSON that is the same for equivalent records. */
export function encodeRecord({ database, excludes, named }: MountRecord): string {
  return JSON.stringify({
    database,
    excludes: [...new Set(excludes)].sort(),
    named: named.map(({ path, database }) => ({ path, database })).sort((a, b) => a.path < b.path ? -1 : 1),
  });
}

export function saveRecords(rows: readonly RecordRow[]): Statement[] {
  const sql = `INSERT OR REPLACE INTO ${RECORD_TABLE} SELECT value ->> 0, value ->> 1 FROM json_each(?)`;
  return [{ sql: CREATE, parameters: [] }, { sql, parameters: [JSON.stringify(rows)] }];
}

export function deleteRecords(databases: readonly string[]): Statement[] {
  const sql = `DELETE FROM ${RECORD_TABLE} WHERE database IN (SELECT value FROM json_each(?))`;
  return [{ sql: CREATE, parameters: [] }, { sql, parameters: [JSON.stringify(databases)] }];
}
