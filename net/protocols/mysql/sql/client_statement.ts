/** Translated client statements, and the internal statements that a connection runs. */
import { MYSQL_RULES } from "../../../../core/sql_text/mysql_triggers.ts";
import { statementsOf, type StatementText } from "../../../../core/sql_text/statements.ts";
import type { Translated } from "./translate.ts";

/**
 * A SQLite statement with the sources of its parameters. It also specifies a database if it does not run in
 * the client's current database.
 */
export type ClientStatement = StatementText & Omit<Translated, "text">;

export const BEGIN = only("BEGIN");
export const BEGIN_READ_ONLY = only("BEGIN TRANSACTION READONLY");
export const COMMIT = only("COMMIT");
export const ROLLBACK = only("ROLLBACK");
/** This savepoint makes several SQLite statements atomic inside the client's transaction. */
export const SAVEPOINT = only("SAVEPOINT several_statements");
export const UNDO = only("ROLLBACK TO several_statements");
export const RELEASE = only("RELEASE several_statements");
const NOTHING: StatementText = { ...COMMIT, text: "", kind: "write", keyword: "" };

/** Embeds the types of the result expressions in a SQL comment, which the result writer later reads. */
export function withTypes({ text, tables: { types } }: ClientStatement): string {
  if (types === "") return text;
  return text.startsWith("SELECT ")
    ? `SELECT /*${types}*/${text.slice("SELECT".length)}`
    : text.replace(/^WITH /, `WITH /*${types}*/ `);
}

/** Requests result columns whose types depend only on their values, and a REGEXP that ignores case. */
function withoutTypes(text: string): string {
  return /^(?:SELECT|VALUES|WITH|INSERT|REPLACE|UPDATE|DELETE|CREATE\b[^]*\bREGEXP)\b/i.test(text)
    ? `/*untyped*/${text}`
    : text;
}

/** Requests MySQL's trigger rules for the SQL of a write, and a check of its tables. */
export function withTriggerRules(statement: ClientStatement, text: string): string {
  const { write, command, isSqliteDialect, definitions } = statement;
  return isSqliteDialect || (write === undefined && command !== "TRUNCATE")
    ? text
    : MYSQL_RULES + definitions + text;
}

/** Requests a check of the tables for the SQL of a query. */
export function withTableCheck({ definitions }: ClientStatement, text: string): string {
  // Without the semicolon, the comment could become part of a column's name.
  return definitions === "" ? text : `${text};${definitions}`;
}

/** Returns the statement that a session runs for `sql`, which is a variant of the statement's text. */
export function toSqlite(statement: ClientStatement, sql: string): StatementText {
  const { kind, keyword, parameterCount, line, end } = statement;
  const text = statement.isSqliteDialect ? withoutTypes(sql) : withTriggerRules(statement, sql);
  return { text, kind, keyword, parameterCount, line, end };
}

export function toStatement({ text, ...facts }: Translated): ClientStatement {
  return { ...(text === "" ? NOTHING : only(text)), ...facts };
}

export function only(text: string): StatementText {
  return statementsOf(text).next().value!;
}
