import type { EngineStatement } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import { changeSchemaText } from "./schema_text.ts";

/** The idempotency key table, under one of its two names. */
export interface KeyTable {
  readonly name: string;
  readonly sql: string;
  /** The index on creation time, which lets expired keys be deleted without a full scan. */
  readonly index: { readonly name: string; readonly sql: string | null };
}

/**
 * The two names of the key table. Older databases have the `plain` name, but schema migration tools
 * would drop a table with that name. The tools ignore the `hidden` name, because it starts with `sqlite_`,
 * like sqlite_stat1.
 */
type KeyTableName = "plain" | "hidden";

const COLUMNS =
  "key TEXT PRIMARY KEY, request_hash BLOB NOT NULL, answer BLOB NOT NULL, created_at_ms INTEGER NOT NULL";

/** The table and its index are stored identically under both names, so a rename changes only the schema. */
export const KEY_TABLES: Readonly<Record<KeyTableName, KeyTable>> = {
  plain: {
    name: "walraft_idempotency",
    sql: `CREATE TABLE walraft_idempotency(${COLUMNS}) WITHOUT ROWID`,
    index: {
      name: "walraft_idempotency_created",
      sql: "CREATE INDEX walraft_idempotency_created ON walraft_idempotency(created_at_ms)",
    },
  },
  hidden: {
    name: "sqlite_walraft_idempotency",
    sql: `CREATE TABLE sqlite_walraft_idempotency(${COLUMNS}, UNIQUE(created_at_ms, key)) WITHOUT ROWID`,
    // The index is declared as a constraint, because SQLite rejects CREATE INDEX on a `sqlite_` table, even
    // during VACUUM.
    index: { name: "sqlite_autoindex_sqlite_walraft_idempotency_2", sql: null },
  },
};

const RENAME = `UPDATE sqlite_schema
  SET name = iif(type = 'table', ?1, ?2), tbl_name = ?1, sql = iif(type = 'table', ?3, ?4) WHERE tbl_name = ?5`;

/** Gives the plain table its hidden name, in constant time. Must be called inside a transaction. */
export function hideKeyTable(session: SqlSession): void {
  const { plain, hidden } = KEY_TABLES;
  changeSchemaText(session, RENAME, [
    hidden.name,
    hidden.index.name,
    hidden.sql,
    hidden.index.sql,
    plain.name,
  ]);
}

/** The SQL equivalent of `isReservedName` in the statement policy. */
const RESERVED =
  "(name = 'walraft' COLLATE NOCASE OR name LIKE 'walraft!_%' ESCAPE '!' OR name LIKE 'sqlite!_walraft%' ESCAPE '!')";
const firstText = (row: EngineStatement): string => new TextDecoder().decode(row.columnText(0));

/**
 * Returns the names of all objects with reserved names, as a JSON array. The list may include objects that a
 * newer version created in a restored file. Those objects must be left intact.
 */
export function reservedNames(session: SqlSession): string {
  const names = `SELECT json_group_array(name) FROM sqlite_schema WHERE ${RESERVED}`;
  return session.internal(names, [], firstText) ?? "[]";
}

/** Returns a reserved name that is in the schema but not in `before`, if there is one. */
export function newReservedName(session: SqlSession, before: string): string | undefined {
  const added =
    `SELECT name FROM sqlite_schema WHERE ${RESERVED} AND name NOT IN (SELECT value FROM json_each(?))`;
  return session.internal(added, [before], firstText);
}

const { plain, hidden } = KEY_TABLES;
const namesKeyTable = (column: string): string =>
  `${column} COLLATE NOCASE IN ('${plain.name}', '${plain.index.name}', '${hidden.name}')`;

/**
 * Finds schema objects that tamper with a key table. Such an object has a key table's name or is attached to
 * a key table, but walraft did not create it. For example, an uploaded file could contain a trigger that lets
 * a write run twice with the same key.
 */
export const INVALID_KEY_TABLES = {
  sql: `SELECT name FROM sqlite_schema WHERE (${namesKeyTable("name")} OR ${
    namesKeyTable("tbl_name")
  }) AND sql NOT IN (?, ?, ?)`,
  parameters: [plain.sql, plain.index.sql, hidden.sql],
};
