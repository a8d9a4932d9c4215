/**
 * The tables of `information_schema`, `mysql` and `performance_schema` that describe the server rather than
 * one database. Names that start with `$` are placeholders for JSON that `schema_browser.ts` supplies.
 */
import { COLLATION_NAMES } from "./definition/collations.ts";
import { markedCollationSql } from "./definition/marker.ts";
import { CHARSET, COLLATION, ENGINE, EXACT_COLLATION } from "./system_variables.ts";

/** Maps each column name to its SQL expression, in column order. */
export type Columns = Readonly<Record<string, string>>;

/** The size of a database's unused pages. */
export const FREE_BYTES = "(SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size)";

export function empty(names: string): Columns {
  return Object.fromEntries(names.split(" ").map((name) => [name, "NULL"]));
}

/** Defines empty tables for features that this server lacks. */
function nothingIn(tables: Readonly<Record<string, string>>): Record<string, [Columns, string]> {
  return Object.fromEntries(
    Object.entries(tables).map(([name, columns]) => [name, [empty(columns), "(SELECT 1) WHERE 0"]]),
  );
}

const VARIABLES: readonly [Columns, string] = [
  { VARIABLE_NAME: "key", VARIABLE_VALUE: "CAST(value AS TEXT)" },
  "json_each($variables)",
];
const STATUS: readonly [Columns, string] = [VARIABLES[0], "json_each($status)"];

const GRANTEE = `'''' || (value ->> 'user') || '''@''' || (value ->> 'host') || ''''`;
/** One row for each privilege in each grant of each user. */
const GRANTS = `(SELECT ${GRANTEE} AS grantee, p.value ->> 'database' AS in_database, n.value AS privilege,
    iif(a.value ->> 'isAdmin', 'YES', 'NO') AS is_grantable
  FROM json_each($accounts) a, json_each(a.value, '$.grants') p, json_each(p.value, '$.privileges') n)`
  .replace("(value ->> 'user')", "(a.value ->> 'user')").replace(
    "(value ->> 'host')",
    "(a.value ->> 'host')",
  );

/** Builds the Y/N privilege columns of `mysql.user` and `mysql.db`. */
const has = (value: string, names: string): Columns =>
  Object.fromEntries(
    names.split(" ").map((name) => [
      `${name}_priv`,
      `iif(EXISTS (SELECT 1 FROM json_each(${value}) WHERE value = '${
        name.replace("_", " ").toUpperCase()
      }'), 'Y', 'N')`,
    ]),
  );
const TABLE_PRIVILEGES =
  "Select Insert Update Delete Create Drop References Index Alter Create_view Show_view Trigger";

/** @param collation SQL for one of the `COLLATION_NAMES` */
export function charsetSql(collation: string): string {
  return `iif(${collation} = '${COLLATION_NAMES.latin1}', 'latin1', '${CHARSET}')`;
}

const DATABASE_COLLATION = markedCollationSql((marker) =>
  `value = $database AND '${marker}' IN (SELECT name FROM main.sqlite_schema)`
);
/** Each collation's name and ID, and whether it is its character set's default. */
const COLLATIONS = `(VALUES ('${COLLATION}', 45, 'Yes'), ('${EXACT_COLLATION}', 46, ''),
  ('${COLLATION_NAMES.unicode}', 224, ''), ('${COLLATION_NAMES.latin1}', 8, 'Yes'), ('${COLLATION_NAMES.accents}', 305, ''))`;

export const SERVER_TABLES: Readonly<Record<string, readonly [columns: Columns, from?: string]>> = {
  SCHEMATA: [{
    CATALOG_NAME: "'def'",
    SCHEMA_NAME: "value",
    DEFAULT_CHARACTER_SET_NAME: charsetSql(DATABASE_COLLATION),
    DEFAULT_COLLATION_NAME: DATABASE_COLLATION,
    SQL_PATH: "NULL",
    DEFAULT_ENCRYPTION: "'NO'",
  }, "json_each($all)"],
  ENGINES: [{
    ENGINE: `'${ENGINE}'`,
    SUPPORT: "'DEFAULT'",
    COMMENT: "'SQLite, replicated by walraft'",
    TRANSACTIONS: "'YES'",
    XA: "'NO'",
    SAVEPOINTS: "'YES'",
  }],
  CHARACTER_SETS: [
    {
      CHARACTER_SET_NAME: "column1",
      DEFAULT_COLLATE_NAME: "column2",
      DESCRIPTION: "column3",
      MAXLEN: "column4",
    },
    `(VALUES ('${CHARSET}', '${COLLATION}', 'UTF-8 Unicode', 4),
      ('latin1', '${COLLATION_NAMES.latin1}', 'cp1252 West European', 1))`,
  ],
  COLLATIONS: [{
    COLLATION_NAME: "column1",
    CHARACTER_SET_NAME: charsetSql("column1"),
    ID: "column2",
    IS_DEFAULT: "column3",
    IS_COMPILED: "'Yes'",
    SORTLEN: "1",
    PAD_ATTRIBUTE: "'PAD SPACE'",
  }, COLLATIONS],
  COLLATION_CHARACTER_SET_APPLICABILITY: [
    { COLLATION_NAME: "column1", CHARACTER_SET_NAME: charsetSql("column1") },
    COLLATIONS,
  ],
  PROCESSLIST: [{
    ID: "value ->> 'id'",
    USER: "value ->> 'user'",
    HOST: "value ->> 'host'",
    DB: "value ->> 'database'",
    COMMAND: "iif(value ->> 'state' = 'idle', 'Sleep', 'Query')",
    TIME: "CAST(value ->> 'ms' AS INTEGER) / 1000",
    STATE: "value ->> 'state'",
    INFO: "value ->> 'sql'",
  }, "json_each($activities)"],
  GLOBAL_VARIABLES: VARIABLES,
  SESSION_VARIABLES: VARIABLES,
  GLOBAL_STATUS: STATUS,
  SESSION_STATUS: STATUS,
  PERFORMANCE_SCHEMA_GLOBAL_VARIABLES: VARIABLES,
  PERFORMANCE_SCHEMA_SESSION_VARIABLES: VARIABLES,
  PERFORMANCE_SCHEMA_GLOBAL_STATUS: STATUS,
  PERFORMANCE_SCHEMA_SESSION_STATUS: STATUS,
  USER_PRIVILEGES: [
    {
      GRANTEE: "grantee",
      TABLE_CATALOG: "'def'",
      PRIVILEGE_TYPE: "privilege",
      IS_GRANTABLE: "is_grantable",
    },
    `${GRANTS} WHERE in_database = '*'`,
  ],
  SCHEMA_PRIVILEGES: [{
    GRANTEE: "grantee",
    TABLE_CATALOG: "'def'",
    TABLE_SCHEMA: "replace(in_database, '*', '%')",
    PRIVILEGE_TYPE: "privilege",
    IS_GRANTABLE: "is_grantable",
  }, `${GRANTS} WHERE in_database <> '*'`],
  MYSQL_USER: [{
    Host: "account ->> 'host'",
    User: "account ->> 'user'",
    ...has("account -> 'everywhere'", `${TABLE_PRIVILEGES} Create_user Super Reload Process Show_db`),
    Grant_priv: "iif(account ->> 'isAdmin', 'Y', 'N')",
    ssl_type: "''",
    plugin: "'caching_sha2_password'",
    // Password digests are never exposed.
    authentication_string: "''",
    password_expired: "'N'",
    account_locked: "'N'",
  }, "(SELECT value AS account FROM json_each($accounts))"],
  MYSQL_DB: [
    {
      Host: "host",
      Db: "name",
      User: "user",
      ...has("privileges", TABLE_PRIVILEGES),
      Grant_priv: "'N'",
    },
    `(SELECT a.value ->> 'host' AS host, a.value ->> 'user' AS user, replace(p.value ->> 'database', '*', '%') AS name,
      p.value -> 'privileges' AS privileges
    FROM json_each($accounts) a, json_each(a.value, '$.grants') p WHERE p.value ->> 'database' <> '*')`,
  ],
  ...nothingIn({
    COLUMN_PRIVILEGES:
      "GRANTEE TABLE_CATALOG TABLE_SCHEMA TABLE_NAME COLUMN_NAME PRIVILEGE_TYPE IS_GRANTABLE",
    COLUMN_STATISTICS: "SCHEMA_NAME TABLE_NAME COLUMN_NAME HISTOGRAM",
    EVENTS:
      "EVENT_CATALOG EVENT_SCHEMA EVENT_NAME DEFINER TIME_ZONE EVENT_BODY EVENT_DEFINITION EVENT_TYPE EXECUTE_AT " +
      "INTERVAL_VALUE INTERVAL_FIELD SQL_MODE STARTS ENDS STATUS ON_COMPLETION CREATED LAST_ALTERED LAST_EXECUTED " +
      "EVENT_COMMENT ORIGINATOR CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION",
    FILES: "FILE_ID FILE_NAME FILE_TYPE TABLESPACE_NAME TABLE_CATALOG TABLE_SCHEMA TABLE_NAME " +
      "LOGFILE_GROUP_NAME LOGFILE_GROUP_NUMBER ENGINE FREE_EXTENTS TOTAL_EXTENTS EXTENT_SIZE INITIAL_SIZE " +
      "MAXIMUM_SIZE AUTOEXTEND_SIZE DATA_FREE STATUS EXTRA",
    INNODB_TRX: "TRX_ID TRX_STATE TRX_STARTED TRX_REQUESTED_LOCK_ID TRX_WAIT_STARTED TRX_WEIGHT " +
      "TRX_MYSQL_THREAD_ID TRX_QUERY TRX_OPERATION_STATE TRX_TABLES_IN_USE TRX_TABLES_LOCKED TRX_ROWS_LOCKED " +
      "TRX_ROWS_MODIFIED TRX_ISOLATION_LEVEL",
    KEYWORDS: "WORD RESERVED",
    PARAMETERS: "SPECIFIC_CATALOG SPECIFIC_SCHEMA SPECIFIC_NAME ORDINAL_POSITION PARAMETER_MODE " +
      "PARAMETER_NAME DATA_TYPE CHARACTER_MAXIMUM_LENGTH CHARACTER_OCTET_LENGTH NUMERIC_PRECISION NUMERIC_SCALE " +
      "DATETIME_PRECISION CHARACTER_SET_NAME COLLATION_NAME DTD_IDENTIFIER ROUTINE_TYPE",
    PARTITIONS: "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME PARTITION_NAME SUBPARTITION_NAME " +
      "PARTITION_ORDINAL_POSITION SUBPARTITION_ORDINAL_POSITION PARTITION_METHOD SUBPARTITION_METHOD " +
      "PARTITION_EXPRESSION SUBPARTITION_EXPRESSION PARTITION_DESCRIPTION TABLE_ROWS AVG_ROW_LENGTH DATA_LENGTH " +
      "MAX_DATA_LENGTH INDEX_LENGTH DATA_FREE CREATE_TIME UPDATE_TIME CHECK_TIME CHECKSUM PARTITION_COMMENT " +
      "NODEGROUP TABLESPACE_NAME",
    PLUGINS: "PLUGIN_NAME PLUGIN_VERSION PLUGIN_STATUS PLUGIN_TYPE PLUGIN_TYPE_VERSION PLUGIN_LIBRARY " +
      "PLUGIN_LIBRARY_VERSION PLUGIN_AUTHOR PLUGIN_DESCRIPTION PLUGIN_LICENSE LOAD_OPTION",
    PROFILING: "QUERY_ID SEQ STATE DURATION",
    ROUTINES: "SPECIFIC_NAME ROUTINE_CATALOG ROUTINE_SCHEMA ROUTINE_NAME ROUTINE_TYPE DATA_TYPE " +
      "CHARACTER_MAXIMUM_LENGTH CHARACTER_OCTET_LENGTH NUMERIC_PRECISION NUMERIC_SCALE DATETIME_PRECISION " +
      "CHARACTER_SET_NAME COLLATION_NAME DTD_IDENTIFIER ROUTINE_BODY ROUTINE_DEFINITION EXTERNAL_NAME " +
      "EXTERNAL_LANGUAGE PARAMETER_STYLE IS_DETERMINISTIC SQL_DATA_ACCESS SQL_PATH SECURITY_TYPE CREATED " +
      "LAST_ALTERED SQL_MODE ROUTINE_COMMENT DEFINER CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION",
    TABLESPACES: "TABLESPACE_NAME ENGINE TABLESPACE_TYPE",
    TABLE_PRIVILEGES: "GRANTEE TABLE_CATALOG TABLE_SCHEMA TABLE_NAME PRIVILEGE_TYPE IS_GRANTABLE",
    VIEW_TABLE_USAGE: "VIEW_CATALOG VIEW_SCHEMA VIEW_NAME TABLE_SCHEMA TABLE_NAME TABLE_CATALOG",
    MYSQL_COLUMNS_PRIV: "Host Db User Table_name Column_name Timestamp Column_priv",
    MYSQL_EVENT: "db name body definer created modified status",
    MYSQL_FUNC: "name ret dl type",
    MYSQL_PROC:
      "db name type specific_name language sql_data_access is_deterministic security_type param_list " +
      "returns body definer created modified sql_mode comment",
    MYSQL_PROCS_PRIV: "Host Db User Routine_name Routine_type Grantor Proc_priv Timestamp",
    MYSQL_TABLES_PRIV: "Host Db User Table_name Grantor Timestamp Table_priv Column_priv",
    MYSQL_TIME_ZONE_NAME: "Name Time_zone_id",
  }),
};

export const SYSTEM_SCHEMAS: ReadonlySet<string> = new Set([
  "information_schema",
  "mysql",
  "performance_schema",
]);

/**
 * Whether the name is a MySQL system schema. Client tools may select a system schema even though it has no
 * database file.
 */
export function isSystemSchema(database: string): boolean {
  return SYSTEM_SCHEMAS.has(database.toLowerCase());
}

/** Returns the client-visible name of a system table. This is the inverse of `serverTable`. */
export function systemNameOf(internal: string): readonly [schema: string, table: string] {
  const [, schema, table] = /^(mysql|performance_schema)_(.*)/.exec(internal.toLowerCase()) ?? [];
  return schema === undefined ? ["information_schema", internal.toUpperCase()] : [schema, table!];
}

/** Returns the internal name of a system table such as `mysql.user`, or undefined for an ordinary table. */
export function serverTable(database: string, table: string): string | undefined {
  if (!isSystemSchema(database)) return undefined;
  const schema = database.toUpperCase();
  if (schema === "INFORMATION_SCHEMA") return table;
  const name = `${schema}_${table.toUpperCase()}`;
  return Object.hasOwn(SERVER_TABLES, name) ? name : undefined;
}
