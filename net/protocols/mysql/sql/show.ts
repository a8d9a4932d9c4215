/** Translates SHOW and DESCRIBE into queries on `information_schema`. */
import { unsupported } from "../failure.ts";
import { PREFIX } from "../functions/mysql_functions.ts";
import { COLLATION_NAMES } from "./definition/collations.ts";
import { COLLATION_MARKERS } from "./definition/marker.ts";
import { plainName, quoted } from "./literals.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { ENGINE, EXACT_COLLATION } from "./system_variables.ts";
import { SERVER_FORMS } from "./show_server.ts";
import { positionOf } from "./top_level.ts";
import { serverTable, systemNameOf } from "./server_tables.ts";

interface Shown {
  /** A query for `withSchema`. */
  readonly text: string;
  /** The database to query. */
  readonly database: string;
  /** Whether the query describes a temporary table. */
  readonly isTemporary: boolean;
  readonly creation?: Creation | undefined;
}

/** The variants of SHOW CREATE TABLE for a permanent table. */
export interface Creation {
  readonly table: string;
  /** The query to run instead if `table` is a view. mysqldump recognizes a view by the result's column names. */
  readonly viewText: string;
  /** Returns the query that reports these types, by column name, in place of the declared ones. */
  readonly withTypes: (types: ReadonlyMap<string, string>) => string;
}

/** The unquoted names in a SHOW statement. */
interface Named {
  readonly table: string;
  readonly database: string;
  readonly isFull: boolean;
  readonly isTemporary?: boolean;
  /** The internal name, if the table is a system table. */
  readonly system: string | undefined;
  /** See `Creation.withTypes`. */
  readonly types?: ReadonlyMap<string, string>;
}

const NAME = "(?:`(?:[^`]|``)+`|'(?:[^']|'')+'|[^\\s`'(),;.]+)";
const TABLE = `\\s+(?:(?:main|temp)\\s*\\.\\s*|(?<system>information_schema)\\.)?(?<table>${NAME})`;
const IN_DATABASE = `(?:\\s+(?:FROM|IN)\\s+(?<database>${NAME}))?`;
const OF_TABLE = `\\s+(?:FROM|IN)${TABLE}${IN_DATABASE}`;

/** A condition that selects the table, and fails with SQLite's error if the table does not exist. */
const ofTable = ({ table, system, isTemporary }: Named): string =>
  `TABLE_NAME = ${quoted(table)} AND (SELECT 1 FROM ${
    system === undefined
      ? `${isTemporary ? "temp" : "main"}.${quoteName(table)}`
      : `information_schema.${system}`
  } LIMIT 0) IS NULL`;

const COLUMNS = (
  { isFull, ...named }: Named,
): string => `SELECT COLUMN_NAME AS Field, COLUMN_TYPE AS Type, ${
  isFull ? "COLLATION_NAME AS Collation, " : ""
}
    IS_NULLABLE AS "Null", COLUMN_KEY AS "Key", COLUMN_DEFAULT AS "Default", EXTRA AS Extra
    ${isFull ? ", PRIVILEGES AS Privileges, COLUMN_COMMENT AS Comment" : ""}
  FROM information_schema.COLUMNS WHERE ${ofTable({ isFull, ...named })} ORDER BY ORDINAL_POSITION`;

const INDEXES = (
  named: Named,
): string => `SELECT TABLE_NAME AS "Table", NON_UNIQUE AS Non_unique, INDEX_NAME AS Key_name, SEQ_IN_INDEX AS Seq_in_index,
    COLUMN_NAME AS Column_name, COLLATION AS Collation, CARDINALITY AS Cardinality, SUB_PART AS Sub_part,
    PACKED AS Packed, NULLABLE AS "Null", INDEX_TYPE AS Index_type, COMMENT AS Comment,
    INDEX_COMMENT AS Index_comment, IS_VISIBLE AS Visible, EXPRESSION AS Expression
  FROM information_schema.STATISTICS WHERE ${
    ofTable(named)
  } ORDER BY NON_UNIQUE, INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX`;

/** The output must be valid MySQL, so names get backticks and backslashes are doubled. */
const inTicks = (value: string): string => `'\`' || replace(${value}, '\`', '\`\`') || '\`'`;
const escaped = (value: string): string => `replace(${value}, '\\', '\\\\')`;
/** Line breaks are escaped, because clients parse the output by line. */
const commented = (start: string, value: string): string =>
  `iif(${value} = '', '', '${start}' || replace(replace(${
    escaped(`quote(${value})`)
  }, char(10), '\\n'), char(13), '\\r'))`;
const NAMES = `group_concat(${inTicks("COLUMN_NAME")}, ',' ORDER BY`;

const IS_EXACT = ({ table }: Named): string =>
  `(SELECT TABLE_COLLATION = '${EXACT_COLLATION}' FROM information_schema.TABLES WHERE TABLE_NAME = ${
    quoted(table)
  })`;
/** Selects an expression of the collation `name` that a column declares. An empty column name stands for the table. */
const declared = ({ table }: Named, column: string, expression: string): string =>
  `(SELECT ${expression} FROM declared_orders WHERE of_table = ${quoted(table)} AND of_column = ${column})`;
const DATABASE_COLLATION = `CASE ${
  [...COLLATION_MARKERS].map(([collation, marker]) =>
    `WHEN '${marker}' IN (SELECT name FROM main.sqlite_schema) THEN ' COLLATE ${COLLATION_NAMES[collation]}'`
  ).join(" ")
} ELSE '' END`;
const KEY_PARTS = `group_concat(coalesce(${inTicks("COLUMN_NAME")} || coalesce('(' || SUB_PART || ')', ''),
  '(' || EXPRESSION || ')') || iif(COLLATION = 'D', ' DESC', ''), ',' ORDER BY SEQ_IN_INDEX)`;

/** The table's rows of `information_schema.COLUMNS`. `new_type` replaces a declared type, unless it is NULL. */
const SHOWN_COLUMNS = (named: Named): string => {
  const cases = [...named.types ?? []].map(([name, type]) => `WHEN ${quoted(name)} THEN ${quoted(type)}`);
  const type = cases.length === 0 ? "NULL" : `CASE COLUMN_NAME ${cases.join(" ")} END`;
  return `(SELECT ORDINAL_POSITION, COLUMN_NAME, GENERATION_EXPRESSION, IS_NULLABLE, COLUMN_DEFAULT, EXTRA, COLUMN_COMMENT,
      new_type, coalesce(new_type, COLUMN_TYPE) AS COLUMN_TYPE, coalesce(new_type, DATA_TYPE) AS DATA_TYPE,
      CASE WHEN new_type IS NULL THEN COLLATION_NAME WHEN new_type = 'longtext' OR new_type LIKE 'varchar%'
        THEN coalesce(COLLATION_NAME, '${EXACT_COLLATION}') END AS COLLATION_NAME
    FROM (SELECT *, ${type} AS new_type FROM information_schema.COLUMNS WHERE ${ofTable(named)}))`;
};

/** Emits one line per column and key, the format that SQLAlchemy and JDBC drivers parse. */
const CREATE_TABLE = (
  named: Named,
): string => `SELECT ${quoted(named.table)} AS "Table", 'CREATE ${
  named.isTemporary ? "TEMPORARY " : ""
}TABLE ' || ${
  inTicks(quoted(named.table))
} || ' (' || char(10) || group_concat(line, ',' || char(10) ORDER BY rank)
      || char(10) || ') ENGINE=${ENGINE}' || coalesce((SELECT ' AUTO_INCREMENT=' || AUTO_INCREMENT FROM information_schema.TABLES
        WHERE TABLE_NAME = ${quoted(named.table)}), '') || ' DEFAULT CHARSET='
      || coalesce(${
        declared(named, "''", "substr(name, 1, instr(name, '_') - 1) || ' COLLATE=' || name")
      }, 'utf8mb4')
      || iif(${IS_EXACT(named)}, ' COLLATE=${EXACT_COLLATION}', '')
      || coalesce((SELECT ${commented(" COMMENT=", "TABLE_COMMENT")} FROM information_schema.TABLES
        WHERE TABLE_NAME = ${quoted(named.table)}), '') AS "Create Table"
  FROM (
    SELECT ORDINAL_POSITION AS rank, '  ' || ${inTicks("COLUMN_NAME")} || ' ' || ${
      escaped("COLUMN_TYPE")
    } || coalesce(${
      declared(named, "COLUMN_NAME", "' COLLATE ' || name")
    }, iif(COLLATION_NAME = '${EXACT_COLLATION}' OR COLLATION_NAME NOT NULL AND ${
      IS_EXACT(named)
    }, ' COLLATE ' || iif(COLLATION_NAME = '${EXACT_COLLATION}', COLLATION_NAME, '${COLLATION_NAMES.unicode}'), ''))
      || iif(GENERATION_EXPRESSION = '', '', ' GENERATED ALWAYS AS (' || GENERATION_EXPRESSION || ') ' || substr(EXTRA, 1, instr(EXTRA, ' ') - 1))
      || iif(IS_NULLABLE = 'NO', ' NOT NULL', '')
      || CASE WHEN COLUMN_DEFAULT IS NULL THEN
          iif(IS_NULLABLE = 'NO' OR GENERATION_EXPRESSION <> '' OR DATA_TYPE = 'json' OR DATA_TYPE LIKE '%text' OR DATA_TYPE LIKE '%blob', '',
            iif(DATA_TYPE = 'timestamp', ' NULL', '') || ' DEFAULT NULL')
        WHEN COLUMN_DEFAULT LIKE 'CURRENT!_TIMESTAMP%' ESCAPE '!' AND new_type IS NULL THEN ' DEFAULT ' || COLUMN_DEFAULT
        WHEN EXTRA LIKE 'DEFAULT!_GENERATED%' ESCAPE '!' THEN ' DEFAULT (' || COLUMN_DEFAULT || ')'
        WHEN DATA_TYPE = 'bit' AND json_valid(COLUMN_DEFAULT)
          OR COLUMN_DEFAULT LIKE '0x%' AND (DATA_TYPE LIKE '%binary' OR DATA_TYPE LIKE '%blob') THEN ' DEFAULT ' || COLUMN_DEFAULT
        ELSE ' DEFAULT ' || ${escaped("quote(COLUMN_DEFAULT)")} END
      || iif(EXTRA = 'auto_increment', ' AUTO_INCREMENT', '')
      || iif(EXTRA LIKE '%on update%', ' ON UPDATE ' || substr(EXTRA, instr(EXTRA, 'on update ') + 10), '')
      || ${commented(" COMMENT ", "COLUMN_COMMENT")} AS line
    FROM ${SHOWN_COLUMNS(named)}
    UNION ALL SELECT iif(INDEX_NAME = 'PRIMARY', 10000, 10001 + NON_UNIQUE), '  '
      || CASE WHEN INDEX_NAME = 'PRIMARY' THEN 'PRIMARY KEY'
        ELSE iif(INDEX_TYPE = 'FULLTEXT', 'FULLTEXT ', iif(NON_UNIQUE, '', 'UNIQUE ')) || 'KEY ' || ${
          inTicks("INDEX_NAME")
        } END
      || ' (' || ${KEY_PARTS} || ')' || ${commented(" COMMENT ", "INDEX_COMMENT")}
      || coalesce((SELECT ' /*!50100 WITH PARSER ' || ${
        inTicks("nullif(parser, '')")
      } || ' */' FROM key_parsers
        WHERE INDEX_TYPE = 'FULLTEXT' AND name = TABLE_NAME || '.' || INDEX_NAME), '')
    FROM information_schema.STATISTICS WHERE TABLE_NAME = ${quoted(named.table)} GROUP BY INDEX_NAME
    UNION ALL SELECT 10003, '  CONSTRAINT ' || ${
      inTicks("k.CONSTRAINT_NAME")
    } || ' FOREIGN KEY (' || ${NAMES} ORDINAL_POSITION)
      || ') REFERENCES ' || ${inTicks("k.REFERENCED_TABLE_NAME")} || ' (' || group_concat(${
        inTicks("REFERENCED_COLUMN_NAME")
      }, ',' ORDER BY ORDINAL_POSITION)
      || ')' || iif(DELETE_RULE = 'NO ACTION', '', ' ON DELETE ' || DELETE_RULE) || iif(UPDATE_RULE = 'NO ACTION', '', ' ON UPDATE ' || UPDATE_RULE)
    FROM information_schema.KEY_COLUMN_USAGE k JOIN information_schema.REFERENTIAL_CONSTRAINTS r
      ON r.CONSTRAINT_NAME = k.CONSTRAINT_NAME AND r.TABLE_NAME = ${quoted(named.table)}
    WHERE k.TABLE_NAME = ${quoted(named.table)} GROUP BY k.CONSTRAINT_NAME
    UNION ALL SELECT 10004, '  CONSTRAINT ' || ${inTicks("CONSTRAINT_NAME")} || ' CHECK ' || CHECK_CLAUSE
    FROM information_schema.CHECK_CONSTRAINTS WHERE TABLE_NAME = ${
      quoted(named.table)
    } AND CHECK_CLAUSE IS NOT NULL)`;

const VIEW_TEXT = (
  { table }: Named,
): string => `(SELECT 'CREATE ALGORITHM=UNDEFINED VIEW ' || ${
  inTicks("TABLE_NAME")
} || coalesce((SELECT ' (' || group_concat(${inTicks("c.name")}, ',') || ')'
      FROM main.sqlite_schema s JOIN pragma_table_info(s.name) c
      WHERE s.name = TABLE_NAME AND instr(s.sql, ') AS ') = instr(s.sql, ' AS ') - 1), '') || ' AS ' || VIEW_DEFINITION
    FROM information_schema.VIEWS WHERE TABLE_NAME = ${quoted(table)})`;

const CREATE_VIEW = (
  named: Named,
): string => `SELECT TABLE_NAME AS View, ${
  VIEW_TEXT(named)
} AS "Create View", CHARACTER_SET_CLIENT AS character_set_client,
        COLLATION_CONNECTION AS collation_connection FROM information_schema.VIEWS WHERE ${ofTable(named)}`;

/** The pattern of each SHOW variant and the query that implements it. */
const FORMS: readonly (readonly [head: string, select: (named: Named) => string])[] = [
  ["(?:DATABASES|SCHEMAS)", () => `SELECT SCHEMA_NAME AS "Database" FROM information_schema.SCHEMATA`],
  [
    `TABLES${IN_DATABASE}`,
    (
      { database, isFull },
    ) => `SELECT TABLE_NAME AS ${quoteName(`Tables_in_${database}`)}${
      isFull ? ", TABLE_TYPE AS Table_type" : ""
    }
        FROM information_schema.TABLES ORDER BY TABLE_NAME`,
  ],
  [`(?:COLUMNS|FIELDS)${OF_TABLE}`, COLUMNS],
  [`(?:INDEX|INDEXES|KEYS)${OF_TABLE}`, INDEXES],
  [`CREATE\\s+TABLE${TABLE}`, CREATE_TABLE],
  [`CREATE\\s+VIEW${TABLE}`, CREATE_VIEW],
  [
    `CREATE\\s+TRIGGER${TABLE}`,
    (
      { table },
    ) => `SELECT TRIGGER_NAME AS "Trigger", SQL_MODE AS sql_mode, (SELECT ${PREFIX}trigger_parts(sql, name, tbl_name) ->> 'statement'
          FROM main.sqlite_schema WHERE type = 'trigger' AND name = TRIGGER_NAME) AS "SQL Original Statement",
        CHARACTER_SET_CLIENT AS character_set_client, COLLATION_CONNECTION AS collation_connection,
        DATABASE_COLLATION AS "Database Collation", CREATED AS Created
      FROM information_schema.TRIGGERS WHERE TRIGGER_NAME = ${quoted(table)}`,
  ],
  [
    `CREATE\\s+(?:DATABASE|SCHEMA)(?:\\s+IF\\s+NOT\\s+EXISTS)?\\s+(?<database>${NAME})`,
    ({ database }) => `SELECT SCHEMA_NAME AS "Database", 'CREATE DATABASE \`' || SCHEMA_NAME || '\`'
        || ${DATABASE_COLLATION} AS "Create Database"
        FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ${quoted(database)}`,
  ],
  [
    `TABLE\\s+STATUS${IN_DATABASE}`,
    () => `SELECT TABLE_NAME AS Name, ENGINE AS Engine, VERSION AS Version, ROW_FORMAT AS Row_format, TABLE_ROWS AS Rows,
        AVG_ROW_LENGTH AS Avg_row_length, DATA_LENGTH AS Data_length, MAX_DATA_LENGTH AS Max_data_length,
        INDEX_LENGTH AS Index_length, DATA_FREE AS Data_free, AUTO_INCREMENT AS Auto_increment,
        CREATE_TIME AS Create_time, UPDATE_TIME AS Update_time, CHECK_TIME AS Check_time,
        TABLE_COLLATION AS Collation, CHECKSUM AS Checksum, CREATE_OPTIONS AS Create_options, TABLE_COMMENT AS Comment
      FROM information_schema.TABLES ORDER BY TABLE_NAME`,
  ],
  [
    `TRIGGERS${IN_DATABASE}`,
    () => `SELECT TRIGGER_NAME AS "Trigger", EVENT_MANIPULATION AS Event, EVENT_OBJECT_TABLE AS "Table",
        ACTION_STATEMENT AS Statement, ACTION_TIMING AS Timing, CREATED AS Created, SQL_MODE AS sql_mode,
        DEFINER AS Definer, CHARACTER_SET_CLIENT AS character_set_client, COLLATION_CONNECTION AS collation_connection,
        DATABASE_COLLATION AS "Database Collation" FROM information_schema.TRIGGERS`,
  ],
  ...SERVER_FORMS,
];
const DESCRIBE = new RegExp(
  `^(?:DESCRIBE|DESC|EXPLAIN)(?!\\s+(?:SELECT|VALUES|WITH|INSERT|REPLACE|UPDATE|DELETE|QUERY)\\b)${TABLE}(?:\\s+(?<column>${NAME}))?$`,
  "i",
);
const SHOW = /^SHOW\s+(?:(EXTENDED\s+)?(FULL\s+)?)(?:(?:GLOBAL|SESSION|LOCAL)\s+)?([^]+)$/i;
const PATTERNS = FORMS.map(([head, select]) => [new RegExp(`^${head}$`, "i"), select] as const);

/**
 * @param text a SHOW, DESCRIBE or EXPLAIN statement with SQLite quoting
 * @param current the client's current database
 * @returns undefined for any other statement, including EXPLAIN of a query
 */
export function shown(
  text: string,
  current: string,
  hasTemporary: (database: string, table: string) => boolean = () => false,
): Shown | undefined {
  const described = DESCRIBE.exec(text)?.groups;
  if (described !== undefined) {
    const { column } = described;
    const named = namedIn(described, current, false);
    const filter = column === undefined ? "" : ` WHERE Field = ${quoted(plainName(column))}`;
    const isTemporary = hasTemporary(named.database, named.table);
    return {
      text: `SELECT * FROM (${COLUMNS({ ...named, isTemporary })})${filter}`,
      database: named.database,
      isTemporary,
    };
  }
  const [, , full, body] = SHOW.exec(text) ?? [];
  if (body === undefined) return undefined;
  const [isLike, isWhere] = [positionOf("LIKE", body), positionOf("WHERE", body)];
  const like = isLike < 0 || isWhere >= 0 ? undefined : body.slice(isLike);
  const where = isWhere < 0 ? undefined : body.slice(isWhere + "WHERE".length);
  const head = body.slice(0, isWhere >= 0 ? isWhere : isLike >= 0 ? isLike : undefined).trim();
  for (const [pattern, select] of PATTERNS) {
    const match = pattern.exec(head);
    if (match === null) continue;
    const named = namedIn(match.groups ?? {}, current, full !== undefined);
    const isTemporary = [COLUMNS, INDEXES, CREATE_TABLE].includes(select) &&
      hasTemporary(named.database, named.table);
    const creation: Creation | undefined = select !== CREATE_TABLE || isTemporary ? undefined : {
      table: named.table,
      viewText: CREATE_VIEW(named),
      withTypes: (types) => filtered(select({ ...named, types }), like, where),
    };
    return {
      text: filtered(select({ ...named, isTemporary }), like, where),
      database: named.database,
      isTemporary,
      creation,
    };
  }
  throw unsupported(`SHOW ${head}`);
}

function namedIn(groups: Partial<Record<string, string>>, current: string, isFull: boolean): Named {
  const [database, table] = [
    plainName(groups.system ?? groups.database ?? current),
    plainName(groups.table ?? ""),
  ];
  const system = /^\w+$/.test(table) ? serverTable(database, table) : undefined;
  const name = system === undefined ? [database, table] as const : systemNameOf(system);
  return { database: name[0], table: name[1], isFull, system };
}

/** Applies a WHERE or LIKE filter. LIKE matches against the first column, except in SHOW TRIGGERS. */
function filtered(select: string, like: string | undefined, where: string | undefined): string {
  if (where !== undefined) return `SELECT * FROM (${select}) WHERE ${where}`;
  if (like === undefined) return select;
  const first = select.startsWith("SELECT TRIGGER_NAME") ? '"Table"' : / AS ("[^"]+"|\w+)/.exec(select)?.[1];
  return `SELECT * FROM (${select}) WHERE ${first} ${like}`;
}
