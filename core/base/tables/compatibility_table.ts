/** Defines the compatibility tables, which are stored in the settings database. `mysql_meaning.ts` interprets them. */

/**
 * The release that decides what a database's data means to MySQL clients. Up to `0.4`, it must be converted first.
 * - `unknown` is a release before 0.5 that the cluster's data did not identify.
 * - `0.5` stands for all later releases too.
 * - `0.5-local` is the mark for TIMESTAMP columns that hold local time.
 */
export const STORED_RELEASES = ["unknown", "0.2", "0.3", "0.4", "0.5", "0.5-local"] as const;
export type StoredRelease = typeof STORED_RELEASES[number];

export const MYSQL_TIMESTAMPS = ["local", "utc"] as const;

/**
 * A database's compatibility settings. If a setting is null or omitted, the default for all databases applies. If that
 * default is not set either, the built-in default applies.
 */
export interface Compatibility {
  /** `sqlite` is the dialect of release 0.2, which must be converted. */
  readonly mysqlDialect: "mysql" | "sqlite" | null;
  /** The initial `sql_mode` of MySQL clients. */
  readonly mysqlSqlMode: string | null;
  readonly release?: StoredRelease | null;
  /** Whether MySQL's strict mode rejects invalid values in unmarked tables. */
  readonly mysqlUnmarkedTables?: "checked" | "unchecked" | null;
}

/** Changes to the stored settings. Omitted settings are unchanged. */
export type StoredChange = {
  readonly [Name in keyof Compatibility]?: Compatibility[Name] | undefined;
};

/** The changes that a client can make. Omitted settings are unchanged, and null removes a setting. */
export interface CompatibilityChange {
  readonly mysqlSqlMode?: string | null | undefined;
  /** Declares what one database's TIMESTAMP columns hold. It changes no value. */
  readonly mysqlTimestamps?: typeof MYSQL_TIMESTAMPS[number] | undefined;
  /** Only a conversion stores this setting. */
  readonly mysqlUnmarkedTables?: null | undefined;
}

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

function changeOf(fields: Fields): StoredChange {
  return Object.fromEntries(COLUMNS.map(([name, column]) => [name, fields[column]]));
}

function fieldsOf(change: StoredChange): Fields {
  const given = COLUMNS.filter(([name]) => change[name] !== undefined);
  return Object.fromEntries(given.map(([name, column]) => [column, change[name]]));
}

interface SettingsWrite {
  readonly sql: string;
  readonly parameters: (string | null)[];
}

/** Like `compatibilityWrites`, by database. The number of statements does not grow with the number of databases. */
export function writesOfChanges(changes: ReadonlyMap<string, StoredChange>): SettingsWrite[] {
  const groups = Map.groupBy(changes.keys(), (database) => JSON.stringify(changes.get(database)));
  return [...groups].flatMap(([change, databases]) => compatibilityWrites(databases, JSON.parse(change)));
}

/**
 * Returns the statements that apply a change. They must run in one transaction.
 * @param replaces whether to overwrite settings that already have a value
 */
export function compatibilityWrites(
  databases: string | readonly string[],
  change: StoredChange,
  replaces = true,
): SettingsWrite[] {
  const fields = fieldsOf(change);
  const list = JSON.stringify([databases].flat());
  const listed = "SELECT value FROM json_each(?)";
  return Object.entries(TABLES).flatMap(([table, names]) => {
    const columns: string[] = Object.values(names);
    const updates = columns.filter((column) => column in fields).map((column) => ({
      sql: `UPDATE ${table} SET ${column} = ${
        replaces ? "?" : `coalesce(${column}, ?)`
      } WHERE database IN (${listed})`,
      parameters: [fields[column] as string | null, list],
    }));
    const definitions = ["database TEXT PRIMARY KEY", ...columns.map((column) => `${column} TEXT`)];
    // Remove after 0.15: a 0.14.0 node names this column whenever it changes a setting.
    if (table === "compatibility") definitions.push("libsql_unique_code TEXT");
    const create = `CREATE TABLE IF NOT EXISTS ${table} (\n  ${
      definitions.join(",\n  ")
    }\n) STRICT, WITHOUT ROWID`;
    return [
      { sql: create, parameters: [] },
      { sql: `INSERT OR IGNORE INTO ${table} (database) ${listed}`, parameters: [list] },
      ...updates,
      { sql: `DELETE FROM ${table} WHERE coalesce(${columns.join(", ")}, NULL) IS NULL`, parameters: [] },
    ];
  });
}
