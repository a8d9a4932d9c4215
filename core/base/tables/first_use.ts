/** The limits and the stored record for databases that are created on first use. */

export interface FirstUseLimits {
  readonly prefix: string;
  readonly suffix: string;
  /** Maximum number of databases whose names have the prefix and the suffix. */
  readonly countMax: number;
  /** Maximum number of automatic creations in the cluster within a minute. */
  readonly perMinuteMax: number;
}

/** The name of `perMinuteMax` in an error's `limit`. */
export const CREATION_RATE_LIMIT = "jwks_create_rate";

/**
 * The settings table of names that are never created on first use again. It has a row for every database
 * that was dropped, renamed or created on first use; only the last kind has `created_ms`. Rows never expire,
 * because an identity provider can name a database at any later time. A row takes little more than its name.
 */
export const USED_NAMES_TABLE = "used_names";

export interface UsedName {
  readonly name: string;
  readonly created_ms?: number | null;
}

const CREATE = `CREATE TABLE IF NOT EXISTS ${USED_NAMES_TABLE} (name TEXT PRIMARY KEY, created_ms INTEGER)
  STRICT, WITHOUT ROWID`;
const CREATE_INDEX = `CREATE INDEX IF NOT EXISTS used_names_by_time ON ${USED_NAMES_TABLE} (created_ms)
  WHERE created_ms IS NOT NULL`;
const ADD = `INSERT OR IGNORE INTO ${USED_NAMES_TABLE} (name, created_ms)
  SELECT value ->> 'name', value ->> 'created_ms' FROM json_each(?)`;

/** Returns the statements that add rows to the table. */
export function addUsedNames(rows: readonly UsedName[]): { sql: string; parameters: string[] }[] {
  return [
    { sql: CREATE, parameters: [] },
    { sql: CREATE_INDEX, parameters: [] },
    { sql: ADD, parameters: [JSON.stringify(rows)] },
  ];
}
