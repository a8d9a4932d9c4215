/**
 * Runs `integrity_check`, and separates corruption from findings about computed values. Those have other causes: this
 * SQLite may compute a value differently, or an application may have its own functions, collations and modules. A
 * stand-in replaces each missing function and collation, so that SQLite can check everything else.
 */
import { assertDefined } from "../base/assert.ts";
import { foldCase, nameOf, tokensOf } from "../sql_text/sql_tokens.ts";
import type { TextQuery } from "../sql_text/table_references.ts";
import { quoteName } from "../sql_text/quote_name.ts";
import { virtualTableOf } from "../sql_text/virtual_table.ts";
import { type EngineConnection, type EngineStatement, ResultCode, SqliteError } from "./engine.ts";
import { finishing, type SqlSession } from "./sql_session.ts";
import { textQueryIn } from "./text_query.ts";
import { affinityOf } from "./writer/stored_table.ts";

export interface Integrity {
  /** The first few signs of corruption. */
  readonly problems: readonly string[];
  /** Names each table, index and column that could not be checked completely, or cannot be read. */
  readonly warnings: readonly string[];
  /** The tables whose check stopped at a finding that need not be corruption. Their indexes are not checked yet. */
  readonly unfinished: readonly string[];
}

const PROBLEMS_MAX = 3;
export const MISSING = /^(?:no such collation sequence: (.+)|unknown function: (.+)\(\))$/s;
const MISSING_EXTENSION = /no such (?:module|tokenizer): /;
/** The heading of the row that lists malformed pages. It precedes every other finding. */
const MALFORMED_PAGES = "*** in database main ***";
/** The finding for text that this SQLite would have stored as a number. */
const NUMERIC_TEXT = "TEXT value in ";
/** The errors that evaluating an expression can raise. */
const EXPRESSION_ERRORS: readonly number[] = [ResultCode.error, ResultCode.constraint, ResultCode.tooBig];

const TABLES = "(SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND rootpage > 0) AS t";
export const OWN_COLLATIONS =
  `SELECT DISTINCT lower(coll) FROM ${TABLES}, pragma_index_list(t.name) AS i, pragma_index_xinfo(i.name)
  WHERE lower(coll) NOT IN ('binary', 'nocase', 'rtrim')`;
/** Returns a row if checking the table computes a value or uses a collation. */
const COMPUTES = `SELECT 1 FROM pragma_table_xinfo(?1) WHERE hidden = 2 UNION ALL
  SELECT 1 FROM pragma_index_list(?1) AS i, pragma_index_xinfo(i.name) AS x
  WHERE i.partial OR x.cid = -2 OR lower(x.coll) <> 'binary'`;
const STORED_COLUMNS = `SELECT c.name, c.type, c."notnull", t.strict
  FROM pragma_table_xinfo(?1) AS c, pragma_table_list(?1) AS t WHERE c.hidden <> 2`;
const COLUMN_NAMES = "SELECT name FROM pragma_table_info(?)";
const VIRTUAL_COLUMNS = `SELECT name, "notnull" FROM pragma_table_xinfo(?) WHERE hidden = 2`;
/** The index that stores a WITHOUT ROWID table has no row in the schema. */
const STORAGE = `SELECT name FROM pragma_index_list(?)
  WHERE origin = 'pk' AND name NOT IN (SELECT name FROM sqlite_schema WHERE type = 'index')`;
const DEFINITIONS = "SELECT type, name, sql FROM sqlite_schema WHERE rootpage > 0 AND sql IS NOT NULL";
const VIRTUAL_TABLES = "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND rootpage = 0";
const UTF8 = new TextDecoder();

export class IntegrityCheck {
  readonly #session: SqlSession;
  readonly #query: TextQuery;
  /** Describes each function and collation that has a stand-in, with its name in lowercase. */
  readonly #standIns = new Map<string, string>();
  readonly #problems: string[] = [];
  readonly #warnings: string[] = [];
  readonly #unfinished: string[] = [];

  /**
   * The session must be read-only, which makes SQLite skip CHECK constraints. It must not run users' statements
   * afterward, because the stand-ins remain.
   */
  constructor(session: SqlSession) {
    this.#session = session;
    this.#query = textQueryIn(session);
  }

  /** @throws NodeError, SqliteError */
  run(): Integrity {
    // SQLite never scans an index again once it has failed to find its collation.
    for (const name of this.#query(OWN_COLLATIONS, []).flat()) this.#addStandIn("collation", name);
    const finding = this.#firstFinding("PRAGMA integrity_check(1)");
    if (finding?.startsWith(MALFORMED_PAGES)) return { problems: [finding], warnings: [], unfinished: [] };
    for (const [name = "", sql = ""] of this.#query(`SELECT * FROM ${TABLES}`, [])) {
      if (finding !== undefined) this.#checkTable(name);
      if (this.#problems.length >= PROBLEMS_MAX) break;
      this.#checkVirtualColumns(name, sql);
    }
    for (const [name = "", sql = ""] of this.#query(VIRTUAL_TABLES, [])) {
      this.#checkVirtualTable(name, sql, finding !== undefined);
    }
    for (const [type, name, sql = ""] of this.#standIns.size > 0 ? this.#query(DEFINITIONS, []) : []) {
      const missing = this.#standInsOf(sql).join(" and ");
      if (missing === "") continue;
      this.#warnings.push(`the ${type} ${name} was only partly checked, because the node lacks ${missing}`);
    }
    return { problems: this.#problems, warnings: this.#warnings, unfinished: this.#unfinished };
  }

  /** Stops SQLite's check at its first finding, because it scans an expression index for each row that it misses. */
  #checkTable(table: string): void {
    const finding = this.#firstFinding(`PRAGMA integrity_check(${quoteName(table)})`);
    if (finding === undefined) return;
    const isStored = !finding.startsWith(NUMERIC_TEXT) && this.#query(COMPUTES, [table]).length === 0;
    const problem = isStored ? finding : this.#invalidValue(table);
    if (problem === undefined) this.#unfinished.push(table);
    else this.#problems.push(problem);
  }

  /** Repeats SQLite's check of the stored columns, which a virtual column's error would end early. */
  #invalidValue(table: string): string | undefined {
    const columns = this.#query(STORED_COLUMNS, [table]);
    const cases = columns.map(([name = "", type = "", isFilled, isStrict], at) => {
      const value = quoteName(name);
      const wrongType = isStrict === "1" ? wrongStrictType(value, type) : wrongAffinity(value, type);
      return `WHEN iif(typeof(${value}) = 'null', ${isFilled}, ${wrongType}) THEN ${at}`;
    });
    const sql = `SELECT max(CASE ${cases.join(" ")} END) FROM ${scanOf(this.#query, table)}`;
    const [at = ""] = this.#query(sql, []).flat();
    return at === "" ? undefined : `invalid value in ${table}.${columns[Number(at)]![0]}`;
  }

  /** `integrity_check` skips a virtual column that has no type and no constraint. */
  #checkVirtualColumns(table: string, sql: string): void {
    const columns = this.#query(VIRTUAL_COLUMNS, [table]);
    const failureOf = (selected: typeof columns): string | undefined => {
      // A stand-in always returns NULL.
      const hasStandIn = this.#standInsOf(sql).length > 0;
      const nulls = selected.map(([name = "", isFilled]) =>
        `total(typeof(${quoteName(name)}) = 'null') * ${hasStandIn ? 0 : isFilled}`
      );
      const finding = `iif(${nulls.join(" + ")}, 'it is NULL despite NOT NULL', 'ok')`;
      return this.#firstFinding(`SELECT ${finding} FROM ${scanOf(this.#query, table)}`);
    };
    if (columns.length === 0 || failureOf(columns) === undefined) return;
    for (const column of columns) {
      const failure = failureOf([column]);
      if (failure === undefined) continue;
      this.#warnings.push(
        `the virtual column ${table}.${
          column[0]
        } cannot be read in some rows (${failure}); the stored values are ` +
          "intact, so drop the column and add it again with an expression that is valid for every row",
      );
    }
  }

  #checkVirtualTable(table: string, sql: string, checksContent: boolean): void {
    const isFullText = virtualTableOf(sql)?.module === "fts5";
    // FTS5 loads its tokenizer only for a search.
    const rest = checksContent && isFullText ? "('a') LIMIT 1" : "LIMIT 0";
    try {
      this.#query(`SELECT 1 FROM ${quoteName(table)} ${rest}`, []);
    } catch (error) {
      if (!(error instanceof SqliteError && MISSING_EXTENSION.test(error.message))) throw error;
      const warning =
        `the virtual table ${table} was not checked, and the node cannot use it: ${error.message}`;
      return void this.#warnings.push(warning);
    }
    if (!checksContent) return;
    const problem = this.#firstFinding(`PRAGMA integrity_check(${quoteName(table)})`);
    if (problem === undefined) return;
    const mayBeComputed = isFullText && problem.includes("checksum mismatch") && this.#hasLongReal(table);
    if (!mayBeComputed) return void this.#problems.push(problem);
    this.#warnings.push(
      `the full-text index ${table} differs from its rows, which have real numbers that SQLite versions print ` +
        `differently; run INSERT INTO ${quoteName(table)} (${quoteName(table)}) VALUES ('rebuild')`,
    );
  }

  /** A full-text index stores the words of a number's text, and only its first 15 digits are the same everywhere. */
  #hasLongReal(table: string): boolean {
    const conditions = this.#query(COLUMN_NAMES, [table]).flat().map(quoteName).map((value) =>
      `typeof(${value}) = 'real' AND ${value} <> format('%.15g', ${value}) + 0`
    );
    return this.#query(`SELECT 1 FROM ${quoteName(table)} WHERE ${conditions.join(" OR ")} LIMIT 1`, [])
      .length > 0;
  }

  /** Returns the first row unless it is "ok", or the error of an expression that the statement evaluates. */
  #firstFinding(sql: string): string | undefined {
    try {
      const finding = withStatement(this.#session, sql, (row) => {
        try {
          return row.step() ? UTF8.decode(row.columnText(0)) : "ok";
        } catch (error) {
          if (isExpressionError(error)) return error.message;
          throw error;
        }
      });
      return finding === "ok" ? undefined : finding.split("\n", PROBLEMS_MAX + 1).join("\n");
    } catch (error) {
      const [, collation, name = collation] = (error instanceof SqliteError && MISSING.exec(error.message)) ||
        [];
      if (name === undefined || !this.#addStandIn(collation ? "collation" : "function", name)) throw error;
      return this.#firstFinding(sql);
    }
  }

  /** @returns false if it already has one */
  #addStandIn(kind: "function" | "collation", name: string): boolean {
    const description = `the ${kind} ${name}`;
    if (this.#standIns.has(description)) return false;
    this.#standIns.set(description, foldCase(name));
    addStandIn(this.#session.connection, kind, name);
    return true;
  }

  #standInsOf(sql: string): string[] {
    const names = new Set(tokensOf(sql).map((token) => foldCase(nameOf(token))));
    return [...this.#standIns].filter(([, name]) => names.has(name)).map(([description]) => description);
  }
}

function wrongStrictType(value: string, type: string): string {
  const expected = foldCase(type) === "int" ? "integer" : foldCase(type);
  return expected === "any" ? "0" : `typeof(${value}) <> '${expected}'`;
}

/** Every SQLite converts a finite number in its usual notation, but only some convert text such as `inf`. */
function wrongAffinity(value: string, type: string): string {
  const affinity = affinityOf(type);
  if (affinity === "any") return "0";
  if (affinity === "text") return `typeof(${value}) IN ('integer', 'real')`;
  return `typeof(${value}) = 'text' AND ${value} + 0 BETWEEN -1e308 AND 1e308
    AND +${value} = CAST(${value} + 0 AS TEXT) COLLATE BINARY`;
}

export function addStandIn(connection: EngineConnection, kind: "function" | "collation", name: string): void {
  if (kind === "collation") return connection.addCollation(name, { compare: () => 1 });
  const added = {
    isDeterministic: true,
    isAllowedInSchema: true,
    place: "executor",
    run: () => null,
  } as const;
  connection.addFunction(name, added, () => false);
}

export function isExpressionError(error: unknown): error is SqliteError {
  return error instanceof SqliteError && EXPRESSION_ERRORS.includes(error.primaryCode);
}

/** Names a table in a FROM clause, so that SQLite reads the table itself instead of one of its other indexes. */
export function scanOf(query: TextQuery, table: string): string {
  const [storage] = query(STORAGE, [table]).flat();
  return `${quoteName(table)} ${storage === undefined ? "NOT INDEXED" : `INDEXED BY ${quoteName(storage)}`}`;
}

/** Unlike `SqlSession.examine`, this keeps no rows, and adds none of walraft's functions. */
export function withStatement<T>(session: SqlSession, sql: string, work: (row: EngineStatement) => T): T {
  return session.policy.internally(() => {
    const statement = assertDefined(session.connection.prepare(sql, false).statement, "statement");
    return finishing(() => work(statement), () => statement.finalize());
  });
}
