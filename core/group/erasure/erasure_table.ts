/** The table of erasures in the settings database. It has the latest erasure of each database name. */
import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Statement } from "../../sql/values.ts";
import type { GroupContext } from "../group_context.ts";

/** The table name includes the format version. */
const TABLE = "erasures_1";
const CREATE = `CREATE TABLE IF NOT EXISTS ${TABLE} (database TEXT PRIMARY KEY, scope TEXT NOT NULL,
  serial INTEGER NOT NULL, began_ms INTEGER NOT NULL, database_id INTEGER, clean_index INTEGER, clean_ms INTEGER,
  is_done INTEGER NOT NULL) STRICT, WITHOUT ROWID`;
const SELECT = `SELECT json_object('name', database, 'scope', scope, 'serial', serial, 'beganMs', began_ms,
  'databaseId', database_id, 'index', clean_index, 'cleanMs', clean_ms, 'isDone', json(iif(is_done, 'true', 'false')))
  FROM ${TABLE}`;
export const SELECT_UNFINISHED = `${SELECT} WHERE NOT is_done`;
export const SELECT_ONE = `${SELECT} WHERE database = ?`;
/** Selects the erasures of existing databases that began after the one with a given serial. */
export const SELECT_LATER = `${SELECT} WHERE database_id IS NOT NULL AND serial > ?`;
/** A finished erasure can be looked up for this long. */
const KEPT_MS = 30 * 86_400_000;

export interface ErasureRow {
  readonly name: string;
  /** See `scopeOf`. */
  readonly scope: string;
  /** The published index when the erasure began. It orders erasures, and tells those of one name apart. */
  readonly serial: number;
  readonly beganMs: Milliseconds;
  /** Null if the database had been dropped. */
  readonly databaseId: DatabaseId | null;
  /** From this index on, the name's states have no erased data. Null until the database has been rewritten. */
  readonly index: LogIndex | null;
  readonly cleanMs: Milliseconds | null;
  readonly isDone: boolean;
}

/** An erasure whose database has been rewritten or dropped. */
export type CleanRow = ErasureRow & { readonly index: LogIndex };

type ScopeDeps = Pick<GroupContext, "clusterId" | "store">;

/** A restore gives the settings database a new ID, so rows that come from a backup have another scope. */
export function scopeOf({ clusterId, store }: ScopeDeps): string {
  return `${clusterId}/${store.find(SETTINGS_DATABASE)?.id}`;
}

/** Converts the result of a `SELECT_` query, and omits restored rows. */
export function toErasures(rows: readonly (readonly [string])[], deps: ScopeDeps): ErasureRow[] {
  return rows.map(([json]): ErasureRow => JSON.parse(json)).filter(({ scope }) => scope === scopeOf(deps));
}

export function isClean(row: ErasureRow): row is CleanRow {
  return row.index !== null;
}

/** Replaces the name's earlier erasure, which the new one includes. Adds nothing if too many are unfinished. */
export function addErasure(row: Omit<ErasureRow, "isDone">): Statement[] {
  const { name, scope, serial, beganMs, databaseId, index, cleanMs } = row;
  return [
    { sql: CREATE, parameters: [] },
    {
      sql: `DELETE FROM ${TABLE} WHERE database = ? OR scope != ? OR (is_done AND began_ms < ?)`,
      parameters: [name, scope, beganMs - KEPT_MS],
    },
    {
      sql: `INSERT INTO ${TABLE} SELECT ?, ?, ?, ?, ?, ?, ?, 0
      WHERE (SELECT count(*) FROM ${TABLE} WHERE NOT is_done) < ${LIMITS.erasuresMax}`,
      parameters: [name, scope, serial, beganMs, databaseId, index, cleanMs],
    },
  ];
}

export function markClean({ name, serial }: ErasureRow, index: LogIndex, wallMs: Milliseconds): Statement {
  const sql = `UPDATE ${TABLE} SET clean_index = ?, clean_ms = ? WHERE database = ? AND serial = ?`;
  return { sql, parameters: [index, wallMs, name, serial] };
}

export function markDone({ name, serial }: ErasureRow): Statement {
  return {
    sql: `UPDATE ${TABLE} SET is_done = 1 WHERE database = ? AND serial = ?`,
    parameters: [name, serial],
  };
}
