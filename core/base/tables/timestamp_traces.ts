/** The traces that show whether a database's MySQL TIMESTAMP columns hold UTC or local time. */

/**
 * An empty view with this name repeats the mark for local timestamps inside the database file. It reaches the copies
 * that the settings do not, such as a backup to standard output.
 */
export const LOCAL_TIMESTAMPS_VIEW = "walraft mysql local timestamps";

/** Whether a marked table has a TIMESTAMP column. No other column depends on a client's time zone. */
export const HAS_TIMESTAMPS =
  `EXISTS (SELECT 1 FROM sqlite_schema s WHERE CASE WHEN s.type = 'table' AND instr(s.sql, '"walraft mysql 1"')
    THEN EXISTS (SELECT 1 FROM pragma_table_info(s.name) c WHERE c.type LIKE 'timestamp%') END)`;

/** MySQL's tables are marked since release 0.4. */
export const HAS_MARKED_TABLES =
  `EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'table' AND instr(sql, '"walraft mysql 1"'))`;

export const HAS_LOCAL_VIEW = `EXISTS (SELECT 1 FROM sqlite_schema WHERE name = '${LOCAL_TIMESTAMPS_VIEW}')`;

/**
 * Records when a database, or `*` for the cluster, was first converted. Its earlier states have local timestamps, even
 * if it had no TIMESTAMP column left at that time, or had been dropped.
 */
export const CONVERSIONS_TABLE = "conversions";

export const CREATE_CONVERSIONS = `CREATE TABLE IF NOT EXISTS ${CONVERSIONS_TABLE} (
  database TEXT PRIMARY KEY,
  converted_ms INTEGER NOT NULL
) STRICT, WITHOUT ROWID`;

/** `?1` is the database. `?2` is whether it has its own release, which the cluster's conversion did not change. */
export const SELECT_CONVERTED_MS = `SELECT converted_ms FROM ${CONVERSIONS_TABLE}
  WHERE database = ?1 OR (database = '*' AND NOT ?2) ORDER BY database = '*' LIMIT 1`;
