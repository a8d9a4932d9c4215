/** The quota table in the settings database. The API writes it, and every node reads it. */

/**
 * The name under which the default quota is stored. The default applies to databases that have no quota of
 * their own.
 */
export const ALL_DATABASES = "*";

/** In each quota column, NULL selects the default quota and 0 means unlimited. */
export const CREATE_QUOTAS = `CREATE TABLE IF NOT EXISTS quotas (
  database TEXT PRIMARY KEY,
  size_bytes INTEGER,
  writes_per_second INTEGER,
  executor_percent INTEGER
) STRICT, WITHOUT ROWID`;

export const SELECT_QUOTAS =
  "SELECT database, size_bytes, writes_per_second, executor_percent FROM quotas ORDER BY database";

/** A row returned by `SELECT_QUOTAS`. */
export type QuotaRow = readonly [
  database: string,
  sizeBytes: number | null,
  writesPerSecond: number | null,
  executorPercent: number | null,
];
