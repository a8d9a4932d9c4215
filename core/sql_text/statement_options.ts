/**
 * The options that change how a statement is compiled or run. They travel next to its SQL, from the protocol to
 * `SqlSession.use`. The rest of this module encodes them as SQL comments, for the formats that have no such field.
 */

/** The field names are part of the peer protocol. The last release would ignore a new one. */
export interface StatementOptions {
  /** Whether a write fires MySQL's triggers by MySQL's rules. */
  readonly hasMysqlRules?: boolean | undefined;
  /** The types to report for a query's columns, separated by `|`. An empty one leaves the declared type. */
  readonly columnTypes?: string | undefined;
  /** The statement fails to compile unless each of these tables has this `definitionDigest`. */
  readonly definitions?: readonly (readonly [table: string, digest: string])[] | undefined;
  /** Whether a query only reads definitions for a translation, so that the client never receives its result. */
  readonly readsDefinitions?: boolean | undefined;
  /** Like `ResultWriter.isForConnections`, for a connection's query in one of the HTTP API's formats. */
  readonly hasConnection?: boolean | undefined;
  readonly dqliteSettings?: readonly DqliteSetting[] | undefined;
}

const DQLITE_SETTINGS = ["quoted_strings", "ignore_check_constraints", "case_sensitive_like"] as const;
export type DqliteSetting = typeof DQLITE_SETTINGS[number];

/** Everything that is needed to compile a statement. */
export interface SqlWithOptions {
  readonly sql: string;
  readonly options?: StatementOptions | undefined;
}

/** A prepared statement reuses its options, and a new key would have to be built and hashed for each lookup. */
const KEYS = new WeakMap<StatementOptions, { readonly sql: string; readonly key: string }>();

/** Identifies a statement in a cache. No SQL has the key of a statement with other options. */
export function cacheKeyOf({ sql, options }: SqlWithOptions): string {
  if (options === undefined) return sql[0] === "{" ? `{}${sql}` : sql;
  const known = KEYS.get(options);
  if (known?.sql === sql) return known.key;
  const key = JSON.stringify(options) + sql;
  KEYS.set(options, { sql, key });
  return key;
}

export function hasDqliteSetting({ options }: SqlWithOptions, setting: DqliteSetting): boolean {
  return options?.dqliteSettings?.includes(setting) === true;
}

/** Labels the web console's own queries in statistics. It changes no result. */
export const CONSOLE_MARK = "/* console */ ";
/** Labels a mount's own queries in the same way. */
export const MOUNT_MARK = "/* mount */ ";

const MYSQL_RULES = "/*mysql*/";
const READS_DEFINITIONS = ";/*definitions*/";
const TABLES = "/*tables1 ";

/** Returns the SQL with its options as the comments that the relay carries. Never change this encoding. */
export function withComments({ sql, options }: SqlWithOptions): string {
  if (options === undefined) return sql;
  const { hasMysqlRules, columnTypes, definitions = [], readsDefinitions, dqliteSettings } = options;
  const digests = definitions.map(([table, digest]) =>
    `${encodeURIComponent(table.replace(/\p{Surrogate}/gu, "\ufffd"))}=${digest} `
  );
  const tables = digests.length === 0 ? "" : `${TABLES}${digests.join("")}*/`;
  let text = sql;
  if (hasMysqlRules) return MYSQL_RULES + tables + text;
  if (dqliteSettings) return `/*dqlite ${dqliteSettings.join(" ")}*/${text}`;
  if (readsDefinitions) return text + READS_DEFINITIONS;
  if (columnTypes) text = text.replace(/^(?:SELECT|WITH) /, `$&/*${columnTypes}*/ `);
  // Without the semicolon, the comment could become part of a column's name.
  return tables === "" ? text : `${text};${tables}`;
}

/** Reads the options that only a node may set. They are ordinary comments in a client's SQL. */
export function peerOptionsIn(sql: string): StatementOptions | undefined {
  if (sql.startsWith(MYSQL_RULES)) {
    return { hasMysqlRules: true, definitions: definitionsAt(sql, MYSQL_RULES.length) };
  }
  const settings = /^\/\*dqlite (.*?)\*\//s.exec(sql)?.[1];
  if (settings) return { dqliteSettings: DQLITE_SETTINGS.filter((each) => settings.includes(each)) };
  if (sql.endsWith(READS_DEFINITIONS)) return { readsDefinitions: true };
  const columnTypes = /^(?:SELECT|WITH) \/\*([\w(),|]+)\*\//.exec(sql)?.[1];
  const definitions = sql.endsWith(" */") ? definitionsAt(sql, sql.lastIndexOf(TABLES)) : undefined;
  return (columnTypes ?? definitions) === undefined ? undefined : { columnTypes, definitions };
}

function definitionsAt(sql: string, at: number): StatementOptions["definitions"] {
  const list = /^\/\*tables1 ((?:[^\s/]+=\w+ )+)\*\//.exec(sql.slice(at))?.[1];
  if (list === undefined) return undefined;
  const entries = [...list.matchAll(/(\S+)=(\w+) /g)];
  try {
    return entries.map(([, table = "", digest = ""]) => [decodeURIComponent(table), digest]);
  } catch {
    // No node wrote this comment.
    return undefined;
  }
}
