import { RecentMap } from "../../base/collections/recent_map.ts";
import {
  CACHED_LENGTH_MAX,
  cacheWeightOf,
  insertOf,
  type PlainInsert,
} from "../../sql_text/insert_statement.ts";
import { foldCase, nameOf, type SqlToken, tokenAt, tokensOf } from "../../sql_text/sql_tokens.ts";
import { cacheKeyOf } from "../../sql_text/statement_options.ts";
import type { SqlSession } from "../sql_session.ts";
import type { SqlParameter, SqlParameters, Statement } from "../values.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { hasKeywords } from "../../sql_text/keywords.ts";
import { TokenReader } from "../../sql_text/token_reader.ts";

/** Returns the rowid of the statement's row with the given number. */
export const ROWID_FUNCTION = "walraft_rowid";
export const ROWID_NAME: RegExp = /^(?:rowid|oid|_rowid_)$/;
/** Selects a table's INTEGER PRIMARY KEY. */
export const ROWID_ALIAS = `SELECT name FROM pragma_table_info(?1)
  WHERE pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk')`;
const usesAutoincrement = hasKeywords("autoincrement");
const UTF8 = new TextDecoder();

export interface RowidTable {
  /** As written in the schema. */
  readonly name: string;
  /** The columns that an INSERT without a column list fills, in lowercase. */
  readonly columns: readonly string[];
  /** The INTEGER PRIMARY KEY, if there is one. */
  readonly key: string | undefined;
  readonly isAutoincrement: boolean;
}

/** What a plain INSERT gives as one row's rowid: nothing, NULL, a parameter or another expression. */
type RowidValue = "none" | "null" | "expression" | { readonly index: number; readonly name: string };

interface Rewritten {
  /** Undefined if an expression gives a rowid, or if a trigger's row could take the rowid of the next row. */
  readonly sql: string | undefined;
  readonly values: readonly RowidValue[];
}

/** Rewrites a plain INSERT so that it takes its rowids from `ROWID_FUNCTION`. */
export class RowidRewriter {
  readonly #session: SqlSession;
  readonly #tables = new Map<string, RowidTable | undefined>();
  readonly #rewritten = new RecentMap<string, Rewritten>(CACHED_LENGTH_MAX);

  constructor(session: SqlSession) {
    this.#session = session;
  }

  forgetSchema(): void {
    this.#tables.clear();
    this.#rewritten.clear();
  }

  /** Returns undefined if the table has no rowids, or if its triggers could tell that they were reserved. */
  table(lowercase: string): RowidTable | undefined {
    if (this.#tables.has(lowercase)) return this.#tables.get(lowercase);
    const strings = (sql: string): string[] =>
      this.#session.examine(sql, [lowercase], (row) => UTF8.decode(row.columnText(0)));
    const [name] = strings(
      "SELECT name FROM pragma_table_list(?) WHERE schema = 'main' AND type = 'table' AND NOT wr",
    );
    // Names come from statements that may be invalid, so only those in the schema are cached.
    if (strings("SELECT name FROM pragma_table_list(?)").length === 0) return undefined;
    const table = name === undefined ? undefined : describe(name, strings);
    this.#tables.set(lowercase, table);
    return table;
  }

  /** Returns undefined unless the statement is a plain INSERT that leaves all rowids to SQLite. */
  rewrite(statement: Statement): string | undefined {
    const rewritten = this.#rewrittenOf(statement);
    return rewritten?.values.every((value) => isGenerated(value, statement.parameters))
      ? rewritten.sql
      : undefined;
  }

  /** Whether the statement is a plain INSERT that gives each row its rowid. */
  givesRowids(statement: Statement): boolean {
    return this.#rewrittenOf(statement)?.values.some((value) => isGenerated(value, statement.parameters)) ===
      false;
  }

  #rewrittenOf(statement: Statement): Rewritten | undefined {
    const { sql } = statement;
    const insert = insertOf(sql);
    const table = insert?.plain && this.table(insert.table);
    if (table === undefined) return undefined;
    const known = this.#rewritten.get(cacheKeyOf(statement));
    if (known !== undefined) return known;
    // Compile the client's own text first, so that errors refer to it.
    const insertsAgain = this.#session.use(statement, ({ facts }) => facts.writes)
      .some((each) => each.event === "INSERT" && each.trigger !== "" && each.table === table.name);
    const rewritten = withRowids(sql, insert!.plain!, table);
    const usable = insertsAgain ? { ...rewritten, sql: undefined } : rewritten;
    this.#rewritten.set(cacheKeyOf(statement), usable, cacheWeightOf(sql));
    return usable;
  }
}

/** @param strings runs a query with the table's name as its parameter */
function describe(name: string, strings: (sql: string) => string[]): RowidTable | undefined {
  if (strings("SELECT name FROM pragma_table_xinfo(?)").some((each) => ROWID_NAME.test(foldCase(each)))) {
    return undefined;
  }
  const [key] = strings(ROWID_ALIAS).map(foldCase);
  const definitions = (type: string): string[] =>
    strings(`SELECT sql FROM sqlite_schema WHERE type = '${type}' AND tbl_name = ? COLLATE NOCASE`);
  // A generated column can be computed from the key.
  const generated = strings("SELECT name FROM pragma_table_xinfo(?) WHERE hidden > 1").map(foldCase);
  const keyColumns = key === undefined ? [] : [key, ...generated];
  if (definitions("trigger").some((sql) => seesRowidBeforeInsert(sql, keyColumns))) return undefined;
  return {
    name,
    key,
    columns: strings("SELECT name FROM pragma_table_info(?)").map(foldCase),
    isAutoincrement: definitions("table").some(usesAutoincrement),
  };
}

/**
 * A BEFORE INSERT trigger sees -1 for a rowid that SQLite chooses.
 * @param keyColumns the lowercase names of the columns that can reveal the rowid
 */
function seesRowidBeforeInsert(trigger: string, keyColumns: readonly string[]): boolean {
  const reader = new TokenReader(trigger);
  reader.take("create trigger");
  reader.takeQualifiedName();
  if (!reader.take("before insert", "insert")) return false;
  for (let token = reader.next(); token !== undefined; token = reader.next()) {
    const column = foldCase(nameOf(token)) === "new" && reader.take(".") && reader.takeName();
    if (typeof column === "string" && (keyColumns.includes(column) || ROWID_NAME.test(column))) return true;
  }
  return false;
}

function isGenerated(value: RowidValue, parameters: SqlParameters): boolean {
  if (typeof value === "string") return value !== "expression";
  if (Array.isArray(parameters)) return parameters[value.index] === null;
  const named = parameters as Readonly<Record<string, SqlParameter>>;
  return named[Object.hasOwn(named, value.name) ? value.name : value.name.slice(1)] === null;
}

/** Returns the SQL for a row's rowid. It has no side effect, because a BEFORE INSERT trigger evaluates it twice. */
function rowidOf(row: number): string {
  return `${ROWID_FUNCTION}(${row})`;
}

function withRowids(sql: string, { columns, values, rows }: PlainInsert, table: RowidTable): Rewritten {
  if (rows.length === 0) {
    const row = `(_rowid_) VALUES (${rowidOf(0)})`;
    return { sql: sql.slice(0, values.start) + row + sql.slice(values.end), values: ["none"] };
  }
  const names = columns?.items.map(([name]) => foldCase(nameOf(name!))) ?? table.columns;
  if (names.some((name) => ROWID_NAME.test(name))) return { sql: undefined, values: ["expression"] };
  const keyAt = table.key === undefined ? -1 : names.indexOf(table.key);
  const indexes = keyAt < 0 ? undefined : parameterIndexes(sql);
  const given = rows.map(({ items }) => valueOf(items[keyAt], indexes));
  if (given.includes("expression")) return { sql: undefined, values: given };
  let [text, copied] = ["", 0];
  const replace = (start: number, end: number, replacement: string): void => {
    text += sql.slice(copied, start) + replacement;
    copied = end;
  };
  if (keyAt < 0 && columns !== undefined) replace(columns.end, columns.end, ", _rowid_");
  else if (keyAt < 0) replace(values.start, values.start, `(${names.map(quoteName).join(", ")}, _rowid_) `);
  for (const [row, { items, end }] of rows.entries()) {
    const value = items[keyAt]?.[0];
    if (value === undefined) replace(end, end, `, ${rowidOf(row)}`);
    // A parameter must stay in the statement, or the others would be numbered differently.
    else replace(value.start, value.end, `coalesce(${value.text}, ${rowidOf(row)})`);
  }
  return { sql: text + sql.slice(copied), values: given };
}

function valueOf(
  item: readonly SqlToken[] | undefined,
  indexes: ReadonlyMap<number, number> | undefined,
): RowidValue {
  if (item === undefined) return "none";
  if (item.length !== 1) return "expression";
  const { text, start } = item[0]!;
  const index = indexes?.get(start);
  return index !== undefined ? { index, name: text } : foldCase(text) === "null" ? "null" : "expression";
}

/** Returns the zero-based index that SQLite gives each parameter, by the parameter's offset. */
function parameterIndexes(sql: string): ReadonlyMap<number, number> {
  const [indexes, named] = [new Map<number, number>(), new Map<string, number>()];
  let count = 0;
  for (const { text, start } of tokensOf(sql)) {
    if (tokenAt(sql, start)[0] !== "variable") continue;
    const number = /^\?\d/.test(text) ? Number(text.slice(1)) : named.get(text) ?? count + 1;
    if (text !== "?") named.set(text, number);
    count = Math.max(count, number);
    indexes.set(start, number - 1);
  }
  return indexes;
}
