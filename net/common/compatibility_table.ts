/**
 * Defines the compatibility table, which is stored in the settings database. Its settings make a database
 * behave as it did in an earlier release.
 */

export const MYSQL_DIALECTS = ["mysql", "sqlite"] as const;
export const LIBSQL_UNIQUE_CODES = ["SQLITE_CONSTRAINT_UNIQUE", "SQLITE_CONSTRAINT"] as const;

/**
 * A database's compatibility settings. If a setting is null, the default for all databases applies. If that
 * default is not set either, the built-in default applies.
 */
export interface Compatibility {
  /** The SQL dialect of MySQL clients. `sqlite` is the dialect of version 0.2. */
  readonly mysqlDialect: typeof MYSQL_DIALECTS[number] | null;
  /** The initial `sql_mode` of MySQL clients. */
  readonly mysqlSqlMode: string | null;
  /** The error code that libSQL clients receive for a duplicate key. */
  readonly libsqlUniqueCode: typeof LIBSQL_UNIQUE_CODES[number] | null;
}

/** Changes to the settings. Omitted settings are unchanged. */
export type CompatibilityChange = {
  readonly [Name in keyof Compatibility]?: Compatibility[Name] | undefined;
};

export interface DatabaseCompatibility extends Compatibility {
  /** The database name, or `*` for the default for all databases. */
  readonly database: string;
}

/** MySQL 8's modes, without those that change how strings are quoted. */
const SQL_MODES: ReadonlySet<string> = new Set(
  ("ALLOW_INVALID_DATES ERROR_FOR_DIVISION_BY_ZERO HIGH_NOT_PRECEDENCE IGNORE_SPACE NO_AUTO_VALUE_ON_ZERO " +
    "NO_DIR_IN_CREATE NO_ENGINE_SUBSTITUTION NO_UNSIGNED_SUBTRACTION NO_ZERO_DATE NO_ZERO_IN_DATE " +
    "ONLY_FULL_GROUP_BY PAD_CHAR_TO_FULL_LENGTH PIPES_AS_CONCAT REAL_AS_FLOAT STRICT_ALL_TABLES " +
    "STRICT_TRANS_TABLES TIME_TRUNCATE_FRACTIONAL TRADITIONAL").split(" "),
);
export const SQL_MODE_RULE =
  "must be a comma-separated list of uppercase MySQL modes, such as PIPES_AS_CONCAT,STRICT_TRANS_TABLES " +
  "(ANSI, ANSI_QUOTES and NO_BACKSLASH_ESCAPES are not supported)";

export function isSqlMode(text: string): boolean {
  const modes = text === "" ? [] : text.split(",");
  return modes.length <= SQL_MODES.size && modes.every((mode) => SQL_MODES.has(mode));
}

const COLUMNS = {
  mysqlDialect: "mysql_dialect",
  mysqlSqlMode: "mysql_sql_mode",
  libsqlUniqueCode: "libsql_unique_code",
} as const;
const ALL_COLUMNS = Object.values(COLUMNS).join(", ");

const CREATE_COMPATIBILITY = `CREATE TABLE IF NOT EXISTS compatibility (
  database TEXT PRIMARY KEY,
  mysql_dialect TEXT,
  mysql_sql_mode TEXT,
  libsql_unique_code TEXT
) STRICT, WITHOUT ROWID`;

export const SELECT_COMPATIBILITY = `SELECT database, ${ALL_COLUMNS} FROM compatibility ORDER BY database`;

/** Converts a row of `SELECT_COMPATIBILITY`. */
export function compatibilityOf(row: readonly unknown[]): DatabaseCompatibility {
  const [database, mysqlDialect, mysqlSqlMode, libsqlUniqueCode] = row;
  return { database, mysqlDialect, mysqlSqlMode, libsqlUniqueCode } as DatabaseCompatibility;
}

/** Returns the statements that apply a change. They must run in one transaction. */
export function compatibilityWrites(
  database: string,
  change: CompatibilityChange,
): { readonly sql: string; readonly parameters: (string | null)[] }[] {
  const updates = Object.entries(COLUMNS).flatMap(([name, column]) => {
    const value = change[name as keyof Compatibility];
    const sql = `UPDATE compatibility SET ${column} = ? WHERE database = ?`;
    return value === undefined ? [] : [{ sql, parameters: [value, database] }];
  });
  return [
    { sql: CREATE_COMPATIBILITY, parameters: [] },
    { sql: "INSERT INTO compatibility (database) VALUES (?) ON CONFLICT DO NOTHING", parameters: [database] },
    ...updates,
    { sql: `DELETE FROM compatibility WHERE coalesce(${ALL_COLUMNS}) IS NULL`, parameters: [] },
  ];
}
