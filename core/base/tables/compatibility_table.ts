/**
 * Defines the compatibility tables, which are stored in the settings database. Their settings make a database
 * behave as it did in an earlier release.
 */

/** The releases whose behavior a cluster can keep, oldest first. */
export const RELEASES = ["0.2", "0.3", "0.4", "0.5"] as const;
export type Release = typeof RELEASES[number];
/** `unknown` is a release before 0.5 that the cluster's data did not identify. */
export const KEPT_RELEASES: readonly ["unknown", ...Release[]] = ["unknown", ...RELEASES];
export type KeptRelease = Release | "unknown";

export function isAtLeast(kept: KeptRelease, release: Release): boolean {
  return KEPT_RELEASES.indexOf(kept) >= KEPT_RELEASES.indexOf(release);
}

export const MYSQL_UNMARKED_TABLES = ["checked", "unchecked"] as const;
export const MYSQL_DIALECTS = ["mysql", "sqlite"] as const;

/**
 * A database's compatibility settings. If a setting is null, the default for all databases applies. If that
 * default is not set either, the built-in default applies.
 */
export interface Compatibility {
  /** The SQL dialect of MySQL clients. `sqlite` is the dialect of version 0.2. */
  readonly mysqlDialect: typeof MYSQL_DIALECTS[number] | null;
  /** The initial `sql_mode` of MySQL clients. */
  readonly mysqlSqlMode: string | null;
  /** The release whose behavior applies where releases differ. It is omitted if it is not set. */
  readonly release?: KeptRelease | null;
  /** Whether MySQL's strict mode rejects invalid values in unmarked tables. It is omitted if it is not set. */
  readonly mysqlUnmarkedTables?: typeof MYSQL_UNMARKED_TABLES[number] | null;
}

/** Changes to the settings. Omitted settings are unchanged. */
export type CompatibilityChange = {
  readonly [Name in keyof Compatibility]?: Compatibility[Name] | undefined;
};

export interface DatabaseCompatibility extends Compatibility {
  /** The database name, or `*` for the default for all databases. */
  readonly database: string;
}

const AS_IN_0_3 = {
  mysqlSqlMode: "PIPES_AS_CONCAT,STRICT_TRANS_TABLES",
  mysqlUnmarkedTables: "checked",
} as const;

/** The settings in which each release differs from the built-in defaults. */
export const RELEASE_SETTINGS: Readonly<Partial<Record<KeptRelease, Partial<Compatibility>>>> = {
  "unknown": AS_IN_0_3,
  "0.2": { mysqlDialect: "sqlite" },
  "0.3": AS_IN_0_3,
};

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

/**
 * The columns of each table, by setting. Newer settings have their own table, because an older release deletes a row
 * that has none of the settings that it knows.
 */
const TABLES = {
  compatibility: {
    mysqlDialect: "mysql_dialect",
    mysqlSqlMode: "mysql_sql_mode",
  },
  compatibility_2: { release: "release", mysqlUnmarkedTables: "mysql_unmarked_tables" },
} as const;
export const COMPATIBILITY_TABLES = Object.keys(TABLES) as readonly (keyof typeof TABLES)[];
const COLUMNS = Object.values(TABLES).flatMap(Object.entries) as [keyof Compatibility, string][];

/** Settings by column name. The HTTP API uses the same names. */
type Fields = Readonly<Record<string, unknown>>;

/** One query for each table. */
export const SELECT_COMPATIBILITY: readonly string[] = Object.entries(TABLES).map(([table, columns]) =>
  `SELECT database, ${Object.values(columns).join(", ")} FROM ${table}`
);

/** Merges rows of `SELECT_COMPATIBILITY`, and sorts them by database. */
export function compatibilityOf(rows: readonly Fields[]): DatabaseCompatibility[] {
  const merged = new Map<string, DatabaseCompatibility>();
  for (const row of rows) {
    const database = String(row.database);
    const unset = { database, mysqlDialect: null, mysqlSqlMode: null };
    const given = Object.entries(changeOf(row)).filter(([, value]) => typeof value === "string");
    merged.set(database, { ...merged.get(database) ?? unset, ...Object.fromEntries(given) });
  }
  return [...merged.keys()].sort().map((database) => merged.get(database)!);
}

export function changeOf(fields: Fields): CompatibilityChange {
  return Object.fromEntries(COLUMNS.map(([name, column]) => [name, fields[column]]));
}

export function fieldsOf(change: CompatibilityChange): Fields {
  const given = COLUMNS.filter(([name]) => change[name] !== undefined);
  return Object.fromEntries(given.map(([name, column]) => [column, change[name]]));
}

/**
 * Returns the statements that apply a change. They must run in one transaction.
 * @param replaces whether to overwrite settings that already have a value
 */
export function compatibilityWrites(
  database: string,
  change: CompatibilityChange,
  replaces = true,
): { readonly sql: string; readonly parameters: (string | null)[] }[] {
  const fields = fieldsOf(change);
  return Object.entries(TABLES).flatMap(([table, names]) => {
    const columns: string[] = Object.values(names);
    const updates = columns.filter((column) => column in fields).map((column) => ({
      sql: `UPDATE ${table} SET ${column} = ${replaces ? "?" : `coalesce(${column}, ?)`} WHERE database = ?`,
      parameters: [fields[column] as string | null, database],
    }));
    // Remove after 0.14: a 0.13.0 node reads no row of a table that lacks this column.
    if (table === "compatibility") columns.push("libsql_unique_code");
    const definitions = ["database TEXT PRIMARY KEY", ...columns.map((column) => `${column} TEXT`)];
    const create = `CREATE TABLE IF NOT EXISTS ${table} (\n  ${
      definitions.join(",\n  ")
    }\n) STRICT, WITHOUT ROWID`;
    return [
      { sql: create, parameters: [] },
      { sql: `INSERT INTO ${table} (database) VALUES (?) ON CONFLICT DO NOTHING`, parameters: [database] },
      ...updates,
      { sql: `DELETE FROM ${table} WHERE coalesce(${columns.join(", ")}, NULL) IS NULL`, parameters: [] },
    ];
  });
}
