/**
 * Replaces a table's definition. SQLite's ALTER TABLE can only add, drop and rename columns.
 *
 * First, an empty draft table is created with the new definition, under the normal statement policy. If the
 * draft has the same storage format as the old table, only the SQL in `sqlite_schema` is changed. If the
 * formats differ, the rows are copied to the draft, which then replaces the old table. In both cases, SQLite
 * has validated the SQL that ends up in `sqlite_schema`.
 */
import { NodeError } from "../../base/errors.ts";
import type { ColumnSource } from "../../sql_text/schema_statements.ts";
import { tokensOf } from "../../sql_text/sql_tokens.ts";
import { type EngineStatement, SqliteError } from "../engine.ts";
import { rejected } from "../sql_errors.ts";
import type { SqlSession } from "../sql_session.ts";
import type { SqlParameters } from "../values.ts";
import { requireIndexedDimensions } from "../vectors/vector_index.ts";
import { ForeignKeyCheck } from "./foreign_key_check.ts";
import { changeSchemaText } from "./schema_text.ts";
import { type StoredColumn, type StoredTable, storedTable } from "./stored_table.ts";
import { quoteName } from "../../sql_text/quote_name.ts";

interface TableChange {
  readonly table: string;
  /** The part of CREATE TABLE after the table name. */
  readonly definition: string;
  readonly sources: readonly ColumnSource[];
  /** Called with the empty draft table, before the old table changes. May throw to reject the change. */
  readonly checkDraft?: (draft: StoredTable) => void;
}

const NOT_NULL_FAILED = 1299;
const CHECK_FAILED = 275;
/**
 * Matches a constant default value. SQLite can supply such a value when it reads a row that was stored
 * without the column.
 */
const CONSTANT =
  /^(?:[-+]?(?:\d[\d.]*(?:e[-+]?\d+)?|\.\d+|0x[\da-f]+)|'(?:[^']|'')*'|x'[\da-f]*'|null|true|false)$/i;
/** Matches an identifier, which SQLite treats as a string when it is used as a default. */
const WORD = /^(?!(?:null|true|false|current_\w+)$)[a-z_\u0080-\uffff][\w$\u0080-\uffff]*$|^["`[]/i;
const SAVEPOINT_NAME = "walraft_redefinition";
const SCRATCH_TABLE = "main.walraft_schema_trial";
/** Matches a CHECK constraint, unless it is always true and so needs no scan. */
const CHECKS_ROWS = /\bCHECK\b(?! \(1\))/i;
const COUNTS = /\bAUTOINCREMENT\b/i;
const text = (row: EngineStatement): string => new TextDecoder().decode(row.columnText(0));

/**
 * Must be called inside a transaction with foreign keys off. The caller rolls back on failure.
 *
 * @param isChecked whether to reject new foreign key violations
 * @throws NodeError, SqliteError
 */
export function redefineTable(session: SqlSession, change: TableChange, isChecked: boolean): void {
  const run = (sql: string): void => void session.examine(sql, [], () => undefined);
  const old = storedTable(session, change.table);
  if (old === undefined) throw new SqliteError(1, `no such table: ${change.table}`, undefined);
  for (const [, from] of change.sources) {
    const isThere = from === null || old.columns.some(({ name }) => isSame(name, from));
    if (!isThere) throw new SqliteError(1, `no such column: ${from}`, undefined);
  }
  const isIntact = hasIntactSchema(session);
  const draft = makeDraft(session, old.name, change.definition);
  change.checkDraft?.(draft);
  if (keepsValues(old, change.sources) && differsOnlyInNames(old, draft)) {
    return replaceText(session, old, draft);
  }
  const keepsRows = isStoredAlike(old, draft, change.sources);
  const check = isChecked && (!keepsRows || old.references !== draft.references)
    ? new ForeignKeyCheck(session)
    : undefined;
  check?.beforeChange([old.name], false);
  run(`SAVEPOINT ${SAVEPOINT_NAME}`);
  if (keepsRows && takeText(session, old, draft)) run(`RELEASE ${SAVEPOINT_NAME}`);
  else {
    run(`ROLLBACK TO ${SAVEPOINT_NAME}`);
    run(`RELEASE ${SAVEPOINT_NAME}`);
    try {
      takeRows(session, old, draft, change.sources);
    } catch (error) {
      throw withoutDraft(error, draft.name, old.name);
    }
  }
  check?.finish(old.name);
  requireIndexedDimensions(session, old.name);
  const lost = old.columns.some(({ name }) => !draft.columns.some((column) => isSame(column.name, name)));
  if (lost && isIntact) hasIntactSchema(session, true);
}

const isSame = (one: string, other: string): boolean => one.toLowerCase() === other.toLowerCase();

/** Removes the draft table's name from an error, and the offset, which does not refer to the client's SQL. */
function withoutDraft(error: unknown, draft: string, table: string): unknown {
  if (!(error instanceof SqliteError)) return error;
  return new SqliteError(error.resultCode, error.message.replaceAll(draft, () => table), undefined);
}

/** Creates an empty table with the new definition. */
function makeDraft(session: SqlSession, table: string, definition: string): StoredTable {
  let name = `${table}~`;
  const isThere = "SELECT 1 FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE";
  while (session.examine(isThere, [name], () => true).length > 0) name += "~";
  try {
    session.use({ sql: `CREATE TABLE ${quoteName(name)} ${definition}` }, ({ engine }) => engine.step());
  } catch (error) {
    throw withoutDraft(error, name, table);
  }
  const draft = storedTable(session, name);
  if (draft === undefined) throw rejected("a table definition must list its columns in parentheses");
  return draft;
}

/**
 * Whether the stored rows are valid under the new definition. Appended columns are allowed, because SQLite
 * fills them in on read.
 */
function isStoredAlike(old: StoredTable, draft: StoredTable, sources: readonly ColumnSource[]): boolean {
  const isAlike = (column: StoredColumn, index: number): boolean => {
    const before = old.columns[index];
    const source = sources.find(([name]) => isSame(name, column.name))?.[1];
    if (column.isGenerated || before?.isGenerated) return false;
    if (before !== undefined) {
      return before.rules === column.rules && before.isKey === column.isKey && source !== undefined &&
        source !== null && isSame(source, before.name) && isSame(column.name, before.name);
    }
    const { defaultText } = column;
    const isEmpty = defaultText === null || /^null$/i.test(defaultText);
    return source === undefined && !column.isKey && (isEmpty ? !column.isFilled : CONSTANT.test(defaultText));
  };
  return old.hasRowid === draft.hasRowid && old.hasRowidAlias === draft.hasRowidAlias &&
    old.rules === draft.rules && old.columns.length <= draft.columns.length &&
    draft.columns.every(isAlike);
}

function keepsValues({ columns }: StoredTable, sources: readonly ColumnSource[]): boolean {
  return columns.every(({ name, isGenerated }) =>
    isGenerated || sources.some(([to, from]) => isSame(to, name) && isSame(from ?? "", name))
  );
}

/** Whether only the names of constraints change, which needs neither a copy nor a scan. */
function differsOnlyInNames(old: StoredTable, draft: StoredTable): boolean {
  const withoutNames = ({ sql }: StoredTable): string => {
    const texts = [...tokensOf(sql)].map(({ text }) => text);
    const kept = texts.filter((_, at) => texts[at - 1]?.toUpperCase() !== "CONSTRAINT");
    return JSON.stringify(kept.slice(kept.indexOf("(")));
  };
  return withoutNames(old) === withoutNames(draft);
}

function bodyOf(draft: StoredTable): string {
  return draft.sql.slice(`CREATE TABLE ${quoteName(draft.name)}`.length);
}

function replaceText(session: SqlSession, old: StoredTable, draft: StoredTable): void {
  session.examine(`DROP TABLE ${quoteName(draft.name)}`, [], () => undefined);
  changeSchemaText(
    session,
    "UPDATE sqlite_schema SET sql = ?1 WHERE type = 'table' AND name = ?2",
    [`CREATE TABLE ${quoteName(old.name)}${bodyOf(draft)}`, old.name],
  );
}

/**
 * Changes only the table's SQL in `sqlite_schema`. Even this can change existing values. If a row was written
 * before a column was added, the row stores no value for that column, and SQLite returns the column's current
 * default.
 * @returns false if the new SQL changes existing values
 */
function takeText(session: SqlSession, old: StoredTable, draft: StoredTable): boolean {
  const changed = old.columns.filter(({ defaultText }, index) =>
    defaultText !== draft.columns[index]!.defaultText
  );
  const counts = (): string => changed.map((column) => countDefaults(session, old.name, column)).join();
  const before = counts();
  replaceText(session, old, draft);
  if (counts() !== before) return false;
  const body = bodyOf(draft);
  if (!COUNTS.test(body) && lastSequence(session, old.name) !== undefined) setLastSequence(session, old.name);
  const fills = draft.columns.some(({ isFilled }, index) =>
    isFilled && old.columns[index]?.isFilled !== true
  );
  if (fills || CHECKS_ROWS.test(body)) checkRows(session, old.name);
  return true;
}

/** Returns row counts that change if any row reads a different default for the column. */
function countDefaults(session: SqlSession, table: string, { name, defaultText }: StoredColumn): string {
  const conditions = [
    // Without the plus sign, IS TRUE would match every nonzero number.
    `${quoteName(name)} COLLATE BINARY IS +${defaultValue(defaultText)}`,
    // In a TEXT column, such a row reads DEFAULT 0.00 as '0.00', although the expression converts to '0.0'.
    `${quoteName(name)} COLLATE BINARY IS ${literal((defaultText ?? "").replace(/^\+|[\s()]/g, ""))}`,
    // 1 and 1.0 compare as equal.
    `typeof(${quoteName(name)}) = 'integer'`,
  ];
  const counts = conditions.map((condition) => `count(*) FILTER (WHERE ${condition})`);
  // An index stores the old default, so it would hide the change.
  const sql = `SELECT json_array(${counts.join()}) FROM ${quoteName(table)} NOT INDEXED`;
  return session.examine(sql, [], text)[0]!;
}

/** Verifies that existing rows satisfy the new constraints. */
function checkRows(session: SqlSession, table: string): void {
  const [found = "ok"] = session.examine(`PRAGMA quick_check(${quoteName(table)})`, [], text);
  if (found === "ok") return;
  const isNull = found.startsWith("NULL value");
  throw new NodeError(
    "constraint_failed",
    `Cannot change the table ${table}: existing rows violate the new definition (${found})`,
    {
      sqlite_code: isNull ? NOT_NULL_FAILED : CHECK_FAILED,
    },
  );
}

/**
 * Copies the rows, with their rowids, to the draft table, and moves the old table's indexes and triggers to
 * it.
 */
function takeRows(
  session: SqlSession,
  old: StoredTable,
  draft: StoredTable,
  sources: readonly ColumnSource[],
): void {
  const run = (sql: string): void => void session.examine(sql, [], () => undefined);
  const given = sources.filter(([name]) =>
    draft.columns.some((column) => isSame(column.name, name) && !column.isGenerated)
  );
  const names = given.map(([name]) => quoteName(name));
  const values = given.map(([, from, value]) => from === null ? literal(value!) : quoteName(from));
  const number = ["rowid", "_rowid_", "oid"].find((alias) =>
    ![...old.columns, ...draft.columns].some(({ name }) => isSame(name, alias))
  );
  if (old.hasRowid && draft.hasRowid && !draft.hasRowidAlias && number !== undefined) {
    names.push(number);
    values.push(number);
  }
  if (names.length === 0) {
    // No columns are copied, so insert one row of default values for each old row.
    const column = draft.columns.find(({ isKey, isGenerated }) =>
      draft.hasRowidAlias ? isKey : !isGenerated
    )!;
    names.push(quoteName(column.name));
    values.push(draft.hasRowidAlias ? "NULL" : defaultValue(column.defaultText));
  }
  const [from, into] = [quoteName(old.name), quoteName(draft.name)];
  const counter = lastSequence(session, old.name);
  const belonging = session.examine(
    "SELECT sql FROM sqlite_schema WHERE tbl_name = ?1 COLLATE NOCASE AND type IN ('index', 'trigger') AND sql IS NOT NULL ORDER BY rowid",
    [old.name],
    text,
  );
  // OR ABORT overrides the table's ON CONFLICT clauses, which could drop or change rows without an error.
  run(`INSERT OR ABORT INTO ${into} (${names.join()}) SELECT ${values.join()} FROM ${from}`);
  run(`DROP TABLE ${from}`);
  // Use the legacy rename. A normal rename would fail, because the dropped table is still referenced by views
  // and by triggers on other tables.
  run("PRAGMA legacy_alter_table = ON");
  try {
    run(`ALTER TABLE ${into} RENAME TO ${from}`);
  } finally {
    run("PRAGMA legacy_alter_table = OFF");
  }
  for (const sql of belonging) run(sql);
  if (counter !== undefined && COUNTS.test(draft.sql)) {
    const present = lastSequence(session, old.name) ?? 0;
    setLastSequence(session, old.name, present > counter ? present : counter);
  }
}

/** Converts a default to an expression. The default may be a bare word, and may end with a comment. */
function defaultValue(text: string | null): string {
  if (text === null) return "NULL";
  if (!WORD.test(text)) return `(${text}\n)`;
  const quote = text[0] === "[" ? "]" : text[0]!;
  return literal(/^\W/.test(quote) ? text.slice(1, -1).replaceAll(quote + quote, quote) : text);
}

const literal = (value: string | number): string =>
  typeof value === "number" ? String(value) : `'${value.replaceAll("'", "''")}'`;

/** Returns the table's last AUTOINCREMENT value. */
function lastSequence(session: SqlSession, table: string): number | bigint | undefined {
  const counts = "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'";
  if (session.examine(counts, [], () => true).length === 0) return undefined;
  const sql = "SELECT seq FROM main.sqlite_sequence WHERE name = ?1";
  return session.examine(sql, [table], (row) => row.columnInteger(0))[0];
}

/** @param last the last AUTOINCREMENT value, or undefined for a table without AUTOINCREMENT */
function setLastSequence(session: SqlSession, table: string, last?: number | bigint): void {
  const run = (sql: string, values: SqlParameters): void =>
    void session.examine(sql, values, () => undefined);
  run("DELETE FROM main.sqlite_sequence WHERE name = ?1", [table]);
  if (last !== undefined) run("INSERT INTO main.sqlite_sequence VALUES (?1, ?2)", [table, last]);
}

/**
 * Returns whether all views and triggers are valid. To make SQLite check them, it renames a column of a scratch table.
 */
function hasIntactSchema(session: SqlSession, isNeeded = false): boolean {
  const run = (sql: string): void => void session.examine(sql, [], () => undefined);
  run(`SAVEPOINT ${SAVEPOINT_NAME}`);
  try {
    run(`CREATE TABLE ${SCRATCH_TABLE} (a)`);
    run(`ALTER TABLE ${SCRATCH_TABLE} RENAME COLUMN a TO b`);
    return true;
  } catch (error) {
    if (!(error instanceof SqliteError) || isNeeded) throw error;
    return false;
  } finally {
    run(`ROLLBACK TO ${SAVEPOINT_NAME}`);
    run(`RELEASE ${SAVEPOINT_NAME}`);
  }
}
