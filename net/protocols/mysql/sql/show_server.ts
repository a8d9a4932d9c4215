/** The SHOW statements that describe the server rather than a database. */

const columns = (pairs: string): string =>
  pairs.split(", ").map((pair) => {
    const [name, title = name] = pair.split(" > ");
    return `${name} AS "${title}"`;
  }).join(", ");

/** Returns an empty result for a feature that this server lacks, so that tools do not fail. */
const nothing = (names: string) => () =>
  `SELECT ${names.split(" ").map((name) => `NULL AS "${name.replaceAll("+", " ")}"`).join(", ")} WHERE 0`;

const from = (table: string, pairs: string) => () =>
  `SELECT ${columns(pairs)} FROM information_schema.${table}`;

const ROUTINES = from(
  "ROUTINES",
  "ROUTINE_SCHEMA > Db, ROUTINE_NAME > Name, ROUTINE_TYPE > Type, DEFINER > Definer, LAST_ALTERED > Modified, " +
    "CREATED > Created, SECURITY_TYPE > Security_type, ROUTINE_COMMENT > Comment, " +
    "CHARACTER_SET_CLIENT > character_set_client, COLLATION_CONNECTION > collation_connection, " +
    "DATABASE_COLLATION > Database Collation",
);
const REPLICA = nothing(
  "Replica_IO_State Source_Host Source_User Source_Port Replica_IO_Running Replica_SQL_Running Seconds_Behind_Source",
);
const IN_DATABASE = "(?:\\s+(?:FROM|IN)\\s+(?<database>`(?:[^`]|``)+`|'(?:[^']|'')+'|[^\\s`'(),;.]+))?";

/**
 * The privileges that GRANT accepts, with MySQL's descriptions. Some tools fail if the Context column is
 * missing.
 */
const PRIVILEGES: readonly (readonly [name: string, about: string, comment: string])[] = [
  ["Alter", "Tables", "To alter the table"],
  ["Create", "Databases,Tables,Indexes", "To create new databases and tables"],
  ["Create view", "Tables", "To create new views"],
  ["Delete", "Tables", "To delete existing rows"],
  ["Drop", "Databases,Tables", "To drop databases, tables, and views"],
  ["Grant option", "Databases", "To give to other users those privileges you possess"],
  ["Index", "Tables", "To create or drop indexes"],
  ["Insert", "Tables", "To insert data into tables"],
  ["References", "Databases,Tables", "To have references on tables"],
  ["Select", "Tables", "To retrieve rows from table"],
  ["Show view", "Tables", "To see views with SHOW CREATE VIEW"],
  ["Trigger", "Tables", "To use triggers"],
  ["Update", "Tables", "To update existing rows"],
  ["Alter routine", "Functions,Procedures", "To alter or drop stored functions/procedures"],
  ["Create routine", "Databases", "To use CREATE FUNCTION/PROCEDURE"],
  ["Create temporary tables", "Databases", "To use CREATE TEMPORARY TABLE"],
  ["Event", "Server Admin", "To create, alter, drop and execute events"],
  ["Execute", "Functions,Procedures", "To execute stored routines"],
  ["File", "File access on server", "To read and write files on the server"],
  ["Lock tables", "Databases", "To use LOCK TABLES (together with SELECT privilege)"],
  ["Process", "Server Admin", "To view the plain text of currently executing queries"],
  ["Reload", "Server Admin", "To reload or refresh tables, logs and privileges"],
  ["Show databases", "Server Admin", "To see all databases with SHOW DATABASES"],
  ["Usage", "Server Admin", "No privileges - allow connect only"],
];

/** These have the same format as `FORMS` in `show.ts`. */
export const SERVER_FORMS: readonly (readonly [head: string, select: () => string])[] = [
  ["VARIABLES", from("SESSION_VARIABLES", "VARIABLE_NAME > Variable_name, VARIABLE_VALUE > Value")],
  ["STATUS", from("SESSION_STATUS", "VARIABLE_NAME > Variable_name, VARIABLE_VALUE > Value")],
  [
    "PROCESSLIST",
    from(
      "PROCESSLIST",
      "ID > Id, USER > User, HOST > Host, DB > db, COMMAND > Command, TIME > Time, STATE > State, INFO > Info",
    ),
  ],
  [
    "(?:STORAGE\\s+)?ENGINES",
    from(
      "ENGINES",
      "ENGINE > Engine, SUPPORT > Support, COMMENT > Comment, TRANSACTIONS > Transactions, XA, SAVEPOINTS > Savepoints",
    ),
  ],
  [
    "(?:CHARSET|CHARACTER\\s+SET)",
    from(
      "CHARACTER_SETS",
      "CHARACTER_SET_NAME > Charset, DESCRIPTION > Description, DEFAULT_COLLATE_NAME > Default collation, MAXLEN > Maxlen",
    ),
  ],
  [
    "COLLATION",
    from(
      "COLLATIONS",
      "COLLATION_NAME > Collation, CHARACTER_SET_NAME > Charset, ID > Id, IS_DEFAULT > Default, IS_COMPILED > Compiled, " +
        "SORTLEN > Sortlen, PAD_ATTRIBUTE > Pad_attribute",
    ),
  ],
  ["COUNT\\s*\\(\\*\\)\\s+(?:WARNINGS|ERRORS)", () => 'SELECT 0 AS "@@session.warning_count"'],
  ["(?:WARNINGS|ERRORS)[^]*", nothing("Level Code Message")],
  [
    "PLUGINS",
    from(
      "PLUGINS",
      "PLUGIN_NAME > Name, PLUGIN_STATUS > Status, PLUGIN_TYPE > Type, PLUGIN_LIBRARY > Library, PLUGIN_LICENSE > License",
    ),
  ],
  [
    "PRIVILEGES",
    () => {
      const rows = PRIVILEGES.map((row) => `(${row.map((text) => `'${text}'`).join()})`).join();
      return `SELECT column1 AS "Privilege", column2 AS "Context", column3 AS "Comment" FROM (VALUES ${rows})`;
    },
  ],
  ["PROCEDURE\\s+STATUS", ROUTINES],
  ["FUNCTION\\s+STATUS", ROUTINES],
  [
    `EVENTS${IN_DATABASE}`,
    from(
      "EVENTS",
      "EVENT_SCHEMA > Db, EVENT_NAME > Name, DEFINER > Definer, TIME_ZONE > Time zone, EVENT_TYPE > Type, " +
        "EXECUTE_AT > Execute at, INTERVAL_VALUE > Interval value, INTERVAL_FIELD > Interval field, STARTS > Starts, " +
        "ENDS > Ends, STATUS > Status",
    ),
  ],
  [`OPEN\\s+TABLES${IN_DATABASE}`, nothing("Database Table In_use Name_locked")],
  [
    "(?:MASTER|BINARY\\s+LOG|BINLOG)\\s+STATUS",
    nothing("File Position Binlog_Do_DB Binlog_Ignore_DB Executed_Gtid_Set"),
  ],
  ["(?:BINARY|MASTER)\\s+LOGS", nothing("Log_name File_size Encrypted")],
  ["(?:BINLOG|RELAYLOG)\\s+EVENTS[^]*", nothing("Log_name Pos Event_type Server_id End_log_pos Info")],
  ["(?:ALL\\s+)?(?:SLAVES?|REPLICAS?)\\s+STATUS(?:\\s+FOR\\s+CHANNEL[^]*)?", REPLICA],
  ["(?:SLAVE\\s+HOSTS|REPLICAS)", nothing("Server_Id Host Port Source_Id Replica_UUID")],
  ["PROFILES", nothing("Query_ID Duration Query")],
  ["PROFILE[^]*", nothing("Status Duration")],
  ["ENGINE\\s+\\w+\\s+(?:STATUS|MUTEX|LOGS)", nothing("Type Name Status")],
];
