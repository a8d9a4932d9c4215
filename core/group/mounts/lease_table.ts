/**
 * The table of mount leases in the settings database. A row's scope identifies the cluster and the settings
 * database that it was written to, so a row from a backup or an archive has no effect.
 */
import type { Statement } from "../../sql/values.ts";

/** The table name includes the format version. */
const LEASE_TABLE = "mount_leases_1";
const CREATE = `CREATE TABLE IF NOT EXISTS ${LEASE_TABLE} (owner TEXT PRIMARY KEY, key TEXT NOT NULL,
  holder TEXT NOT NULL, is_canceled INTEGER NOT NULL, scope TEXT NOT NULL) STRICT, WITHOUT ROWID`;

export type LeaseRow = readonly [owner: string, key: string, holder: string, isCanceled: number];

export function selectLeases(scope: string): Statement {
  return {
    sql: `SELECT owner, key, holder, is_canceled FROM ${LEASE_TABLE} WHERE scope = ?`,
    parameters: [scope],
  };
}

export function saveLeases(rows: readonly LeaseRow[], scope: string): Statement[] {
  const sql = `INSERT OR REPLACE INTO ${LEASE_TABLE}
    SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, ?2 FROM json_each(?1)`;
  return [{ sql: CREATE, parameters: [] }, { sql, parameters: [JSON.stringify(rows), scope] }];
}

/** Also deletes the restored rows. */
export function deleteLease(owner: string, scope: string): Statement[] {
  const sql = `DELETE FROM ${LEASE_TABLE} WHERE owner = ? OR scope != ?`;
  return [{ sql: CREATE, parameters: [] }, { sql, parameters: [owner, scope] }];
}
