/**
 * Implements libSQL's ALTER COLUMN, which replaces one column's definition. libSQL changes only the text in
 * `sqlite_schema`, so existing rows and indexes can contradict the result. Here, the rows are checked and
 * converted.
 */
import { NodeError } from "../../base/errors.ts";
import { foldCase, nameOf, type SqlToken, tokensOf } from "../../sql_text/sql_tokens.ts";
import type { ColumnChange } from "../column_change.ts";
import { SqliteError } from "../engine.ts";
import { rejected } from "../sql_errors.ts";
import type { SqlSession } from "../sql_session.ts";
import type { ForeignKeys } from "./foreign_keys.ts";
import { redefineTable } from "./redefine_table.ts";
import { changeSchemaText } from "./schema_text.ts";
import { type Affinity, type StoredTable, storedTable } from "./stored_table.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { requireNoTemporaryObject } from "./temporary_schema.ts";

/** The clauses that libSQL does not add or remove, by their keyword. */
const FIXED_CLAUSES = [["primary", "PRIMARY KEY"], ["unique", "UNIQUE"], ["as", "GENERATED"]] as const;
const ROWID_NAMES = ["rowid", "_rowid_", "oid"];
const DATATYPE_FAILED = 3091;
/** The number of characters of a value that an error shows. */
const SHOWN_LENGTH_MAX = 60;

/**
 * Must be called inside a transaction. The caller rolls back on failure.
 *
 * @throws NodeError, SqliteError
 */
export function alterColumn(session: SqlSession, foreignKeys: ForeignKeys, change: ColumnChange): void {
  requireNoTemporaryObject(session, change.table);
  const old = storedTable(session, change.table);
  if (old === undefined) throw new SqliteError(1, `no such table: ${change.table}`, undefined);
  const index = old.columns.findIndex(({ name }) => foldCase(name) === foldCase(change.column));
  if (index < 0) throw new SqliteError(1, `no such column: ${quoteName(change.column)}`, undefined);
  const sql = withColumn(old, index, change.definition);
  const changes = session.connection.clientChanges();
  foreignKeys.without((isChecked) =>
    redefineTable(session, {
      table: old.name,
      definition: draftDefinition(old, sql),
      sources: old.columns.map(({ name }) => [name, name]),
      checkDraft: (draft) => requireLossless(session, old, draft, index),
    }, isChecked)
  );
  // Keep the rest of the table's SQL exactly as it was, because migration tools compare it.
  changeSchemaText(session, "UPDATE sqlite_schema SET sql = ?1 WHERE type = 'table' AND name = ?2", [
    sql,
    old.name,
  ]);
  session.connection.setChanges(changes);
}

/** Returns the table's SQL with one column definition replaced. */
function withColumn({ name, sql, columns }: StoredTable, index: number, definition: string): string {
  const tokens: SqlToken[] = [];
  let item = 0;
  for (const token of tokensOf(sql)) {
    if (token.depth === 1 && token.text === ",") item += 1;
    else if (token.depth > 0 && item === index) tokens.push(token);
  }
  const [start, end] = [tokens[0]!.start, tokens.at(-1)!.end];
  for (const [keyword, clause] of FIXED_CLAUSES) {
    const [had, has] = [sql.slice(start, end), definition].map((column) =>
      tokensOf(column).some(({ text, depth }) => depth === 0 && foldCase(text) === keyword)
    );
    if (had === has) continue;
    const column = `${name}.${columns[index]!.name}`;
    const fix = had ? "repeat the clause in the new definition, or rebuild the table" : "rebuild the table";
    throw rejected(`ALTER COLUMN cannot ${had ? "remove" : "add"} the ${clause} clause of ${column}; ${fix}`);
  }
  return sql.slice(0, start) + definition + sql.slice(end);
}

/**
 * Returns the part of `sql` after the table name. The draft table has another name, so this function shortens
 * qualified column names, such as `t.a` in a CHECK constraint.
 */
function draftDefinition(table: StoredTable, sql: string): string {
  const tokens = [...tokensOf(sql)];
  const names = tokens.map((token) => foldCase(nameOf(token)));
  const columns = new Set([...table.columns.map(({ name }) => foldCase(name)), ...ROWID_NAMES]);
  const isDot = (at: number): boolean => tokens[at]?.text === ".";
  const tableName = foldCase(table.name);
  let from = tokens.find(({ text }) => text === "(")!.start;
  let definition = "";
  for (const [at, { text }] of tokens.entries()) {
    const isQualifier = names[at] === tableName && !/^\d/.test(text) && isDot(at + 1) && !isDot(at + 3);
    if (!isQualifier || !columns.has(names[at + 2] ?? "")) continue;
    const hasSchema = isDot(at - 1) && names[at - 2] === "main";
    definition += `${sql.slice(from, tokens[hasSchema ? at - 2 : at]!.start)} `;
    from = tokens[at + 2]!.start;
    // A name in single quotes would become a string without its qualifier.
    if (sql[from] !== "'") continue;
    definition += quoteName(nameOf(tokens[at + 2]!));
    from = tokens[at + 2]!.end;
  }
  return definition + sql.slice(from);
}

/** Rejects the change if the column's new type would lose information, as in '007' becoming 7. */
function requireLossless(session: SqlSession, old: StoredTable, draft: StoredTable, index: number): void {
  const { name, affinity, isGenerated } = draft.columns[index]!;
  const value = quoteName(name);
  const conditions = isGenerated || affinity === old.columns[index]!.affinity ? [] : losses(value, affinity);
  // A rowid alias would replace NULL with a new number.
  if (draft.hasRowidAlias && !old.hasRowidAlias) conditions.push(`${value} IS NULL`);
  if (conditions.length === 0) return;
  const [found] = session.examine(
    `SELECT substr(quote(${value}), 1, ${SHOWN_LENGTH_MAX}) FROM ${quoteName(old.name)}
      WHERE ${conditions.join(" OR ")} LIMIT 1`,
    [],
    (row) => new TextDecoder().decode(row.columnText(0)),
  );
  if (found === undefined) return;
  throw new NodeError(
    "constraint_failed",
    `Cannot change the column ${old.name}.${name}: its new type cannot store the value ${found} exactly; ` +
      "convert such values first, with UPDATE and CAST",
    { sqlite_code: DATATYPE_FAILED },
  );
}

/** Returns SQL conditions that match the values that cannot be recovered after `affinity` is applied. */
function losses(value: string, affinity: Affinity): string[] {
  const is = (type: string, condition: string): string => `(typeof(${value}) = '${type}' AND ${condition})`;
  if (affinity === "any") return [];
  if (affinity === "text") {
    // Only CAST turns the text 'Inf' back into a number, and only since SQLite 3.55.
    return [is("real", `(CAST(CAST(${value} AS TEXT) AS REAL) <> ${value} OR abs(${value}) = 9e999)`)];
  }
  const number = `CAST(${value} AS ${affinity === "real" ? "REAL" : "NUMERIC"})`;
  const integer = `CAST(${number} AS INTEGER)`;
  const spellings = `CAST(${number} AS REAL) || '', iif(${integer} = ${number}, ${integer}, ${number}) || ''`;
  // The first comparison is true only if the whole string is a number. Other strings are stored unchanged.
  const text = is("text", `${value} = ${number} AND ${value} COLLATE BINARY NOT IN (${spellings})`);
  const rounded = is("text", `${value} = CAST(${value} AS NUMERIC) AND ${value} <> ${number}`);
  return affinity === "real" ? [text, rounded, is("integer", `${value} <> ${number}`)] : [text];
}
