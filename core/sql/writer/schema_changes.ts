/** Implements the schema statements that SQLite lacks. See `core/sql_text/schema_statements.ts`. */
import { type ColumnSource, REDEFINE_TABLE, RENAME_INDEX } from "../../sql_text/schema_statements.ts";
import { QUOTED, WORD } from "../../sql_text/sql_tokens.ts";
import { type EngineStatement, SqliteError } from "../engine.ts";
import { isReservedName } from "../policy/statement_policy.ts";
import { rejected } from "../sql_errors.ts";
import type { SqlSession } from "../sql_session.ts";
import type { ResponseTarget } from "../results/result_encoder.ts";
import type { EncodedFields, SqlParameters } from "../values.ts";
import type { ForeignKeys } from "./foreign_keys.ts";
import { redefineTable } from "./redefine_table.ts";
import { changeSchemaText } from "./schema_text.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { requireNoTemporaryObject } from "./temporary_schema.ts";

type Change = (session: SqlSession, foreignKeys: ForeignKeys) => void;
/** A schema change, which must run inside a savepoint. */
export type SchemaChange = (
  session: SqlSession,
  foreignKeys: ForeignKeys,
  target: ResponseTarget,
) => EncodedFields;

/** @returns undefined if `sql` is not one of these statements */
export function schemaChangeOf(sql: string, parameters: SqlParameters): SchemaChange | undefined {
  if (sql !== REDEFINE_TABLE && sql !== RENAME_INDEX) return undefined;
  return (session, foreignKeys, { writer, format }) => {
    const lastInsertRowid = session.connection.lastInsertRowid();
    changeOf(sql, parameters)(session, foreignKeys);
    // Restore the client's last rowid, because copying a table inserts rows and overwrites that value.
    session.connection.setLastInsertRowid(lastInsertRowid);
    writer.outcome(0, lastInsertRowid);
    return { format, ...writer.take(), outcome: { rowCount: 0, changes: 0, lastInsertRowid } };
  };
}

function changeOf(sql: string, parameters: SqlParameters): Change {
  const values = Array.isArray(parameters) ? parameters : [];
  const [first, second, third] = values.filter((value) => typeof value === "string") as string[];
  if (sql === RENAME_INDEX) {
    if (first === undefined || second === undefined) throw rejected(`${sql} needs two names`);
    return (session) => renameIndex(session, first, second);
  }
  if (third === undefined) {
    throw rejected(`${sql} needs a table name, a definition and a list of column sources`);
  }
  const change = { table: first!, definition: second!, sources: sourcesOf(third) };
  return (session, foreignKeys) => {
    if (isReservedName(change.table)) throw rejected(`the name ${change.table} belongs to walraft`);
    requireNoTemporaryObject(session, change.table);
    foreignKeys.without((isChecked) => redefineTable(session, change, isChecked));
  };
}

function sourcesOf(json: string): readonly ColumnSource[] {
  try {
    const sources: unknown = JSON.parse(json);
    if (Array.isArray(sources) && sources.every(isSource)) return sources;
  } catch {
    // Invalid JSON is rejected below.
  }
  throw rejected(`${REDEFINE_TABLE} needs a list of columns as JSON`);
}

function isSource(source: unknown): source is ColumnSource {
  if (!Array.isArray(source)) return false;
  const [column, from, value] = source;
  if (typeof column !== "string") return false;
  return typeof from === "string" || (from === null && /^(?:string|number)$/.test(typeof value));
}

/** Matches the start of an index definition, through the index name. */
const INDEX = new RegExp(`^(CREATE (?:UNIQUE )?INDEX )(?:${QUOTED}|${WORD})`, "i");

function renameIndex(session: SqlSession, from: string, to: string): void {
  if (isReservedName(to) || /^sqlite_/i.test(to)) throw rejected(`the name ${to} is reserved`);
  const texts = session.examine(
    "SELECT sql FROM sqlite_schema WHERE type = 'index' AND name = ?1 COLLATE NOCASE AND sql IS NOT NULL",
    [from],
    (row: EngineStatement) => new TextDecoder().decode(row.columnText(0)),
  );
  const [sql] = texts;
  if (sql === undefined || !INDEX.test(sql)) throw new SqliteError(1, `no such index: ${from}`, undefined);
  const isTaken = "SELECT 1 FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE AND name <> ?2 COLLATE NOCASE";
  if (session.examine(isTaken, [to, from], () => true).length > 0) {
    throw new SqliteError(1, `index ${to} already exists`, undefined);
  }
  changeSchemaText(
    session,
    "UPDATE sqlite_schema SET name = ?1, sql = ?2 WHERE type = 'index' AND name = ?3 COLLATE NOCASE",
    [to, sql.replace(INDEX, (_, head: string) => head + quoteName(to)), from],
  );
}
