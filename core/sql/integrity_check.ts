/**
 * Runs `integrity_check` on a file whose schema may need an application's own functions, collations or modules. A
 * stand-in replaces each missing function and collation, and a problem is excused only if one could have caused it.
 * An application may also have replaced a built-in one, which the schema does not show.
 */
import { crc32 } from "node:zlib";
import { foldCase, nameOf, tokensOf } from "../sql_text/sql_tokens.ts";
import { quotedName, type TextQuery } from "../sql_text/table_references.ts";
import { SqliteError } from "./engine.ts";
import { textQueryIn } from "./text_query.ts";
import type { SqlSession } from "./sql_session.ts";
import { virtualTableOf } from "../sql_text/virtual_table.ts";

export interface Integrity {
  /** The first few signs of corruption. */
  readonly problems: readonly string[];
  /** Names each table and index that could not be checked completely. */
  readonly warnings: readonly string[];
}

interface Index {
  readonly name: string;
  /** Empty for a constraint's index. */
  readonly sql: string;
}

interface Table {
  readonly name: string;
  readonly sql: string;
  /** The index that stores a WITHOUT ROWID table. */
  readonly storage: string | undefined;
}

const PROBLEMS_MAX = 3;
/** Each row can cause an excused problem, so SQLite must not stop counting. */
const QUICK_CHECK = "PRAGMA quick_check(2147483647)";
const MISSING = /^(?:no such collation sequence: (.+)|unknown function: (.+)\(\))$/s;
const MISSING_EXTENSION = /no such (?:module|tokenizer): /;
const INDEX_PROBLEM =
  /^(?:row \d+ (?:missing|values differ) from|non-unique entry in|wrong # of entries in|rowid not at .*? of) index (.*)$/s;
const KEY_PROBLEM = /^row not in PRIMARY KEY order /;
const COLUMN_PROBLEM = /^\S+ value in (.*)$/s;
/** The operators that call a function or use a collation. */
const CALLING_OPERATOR = /^(?:LIKE|GLOB|REGEXP|MATCH|COLLATE)$/i;
/** Matches a token that is a function's name if a parenthesis follows it. */
const FUNCTION_NAME = /^(?!(?:IN|AND|OR|NOT|WHERE)$)[\w"`[\u0080-\uffff]/i;

const TABLES = "(SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND rootpage > 0) AS t";
const INDEXES = `${TABLES}, pragma_index_list(t.name) AS i`;
const OWN_COLLATIONS = `SELECT DISTINCT lower(coll) FROM ${INDEXES}, pragma_index_xinfo(i.name)
  WHERE lower(coll) NOT IN ('binary', 'nocase', 'rtrim')`;
const TABLE_INDEXES = `SELECT i.name, ifnull(s.sql, ''), s.name IS NULL FROM pragma_index_list(?) AS i
  LEFT JOIN sqlite_schema AS s ON s.name = i.name AND s.type = 'index'`;
const INDEX_COLUMNS = `SELECT iif(x.cid = -2, 'expression', iif(c.hidden = 2, 'virtual', 'stored')),
  ifnull(x.name, '_rowid_'), lower(x.coll), x.key
  FROM pragma_index_xinfo(?1) AS x LEFT JOIN pragma_table_xinfo(?2) AS c USING (cid)`;
const VIRTUAL_COLUMN = `SELECT t.sql FROM ${TABLES}, pragma_table_xinfo(t.name) AS c
  WHERE c.hidden = 2 AND t.name || '.' || c.name = ?`;
const DEFINITIONS = "SELECT type, name, sql FROM sqlite_schema WHERE rootpage > 0 AND sql IS NOT NULL";
const VIRTUAL_TABLES = "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND rootpage = 0";
const UTF8 = new TextDecoder();

export class IntegrityCheck {
  readonly #session: SqlSession;
  readonly #query: TextQuery;
  /** Describes each function and collation that has a stand-in, with its name in lowercase. */
  readonly #standIns = new Map<string, string>();
  /** Whether each problem is excused. */
  readonly #verdicts = new Map<string, boolean>();
  readonly #problems: string[] = [];
  readonly #warnings = new Set<string>();

  /** The session must not run users' statements afterward, because the stand-ins remain. */
  constructor(session: SqlSession) {
    this.#session = session;
    this.#query = textQueryIn(session);
  }

  /** @throws NodeError, SqliteError */
  run(): Integrity {
    // SQLite never scans an index again once it has failed to find its collation.
    for (const name of this.#query(OWN_COLLATIONS, []).flat()) this.#addStandIn("collation", name);
    // SQLite checks virtual tables last, and stops at the first one that lacks its tokenizer.
    const stop = errorOf(() => {
      if (this.#firstProblem("PRAGMA integrity_check(1)") === undefined) return;
      for (const [name = "", sql = ""] of this.#query(`SELECT * FROM ${TABLES}`, [])) {
        if (this.#problems.length < PROBLEMS_MAX) this.#checkTable(name, sql);
      }
      if (this.#problems.length === 0) this.#check(QUICK_CHECK);
    }, /^SQL logic error$|no such tokenizer/);
    const unusable = this.#query(VIRTUAL_TABLES, []).filter(([table = "", sql = ""]) =>
      !this.#checkVirtualTable(table, sql, stop !== undefined)
    );
    if (stop !== undefined && unusable.length === 0) throw stop;
    for (const [type, name, sql = ""] of this.#standIns.size > 0 ? this.#query(DEFINITIONS, []) : []) {
      const missing = this.#standInsOf(sql).join(" and ");
      if (missing === "") continue;
      this.#warnings.add(`the ${type} ${name} was only partly checked, because the node lacks ${missing}`);
    }
    return { problems: this.#problems, warnings: [...this.#warnings] };
  }

  /** @returns false if the node lacks the table's module or tokenizer */
  #checkVirtualTable(table: string, sql: string, checksContent: boolean): boolean {
    // FTS5 loads its tokenizer only for a search.
    const rest = checksContent && virtualTableOf(sql)?.module === "fts5" ? "('a') LIMIT 1" : "LIMIT 0";
    const missing = errorOf(
      () => this.#query(`SELECT 1 FROM ${quotedName(table)} ${rest}`, []),
      MISSING_EXTENSION,
    );
    if (missing !== undefined) {
      this.#warnings.add(
        `the virtual table ${table} was not checked, and the node cannot use it: ${missing.message}`,
      );
    } else if (checksContent) this.#check(`PRAGMA integrity_check(${quotedName(table)})`);
    return missing === undefined;
  }

  #check(sql: string): void {
    const problem = this.#firstProblem(sql, (text) => this.#isExcused(text));
    if (problem !== undefined) this.#problems.push(problem);
  }

  #firstProblem(sql: string, isExcused = (text: string): boolean => text === "ok"): string | undefined {
    for (;;) {
      try {
        return this.#session.use({ sql }, ({ engine }) => {
          while (engine.step()) {
            const text = UTF8.decode(engine.columnText(0));
            // One row lists all malformed pages, after a heading.
            if (!isExcused(text)) return text.split("\n", PROBLEMS_MAX + 1).join("\n");
          }
        });
      } catch (error) {
        const [, collation, name = collation] =
          (error instanceof SqliteError && MISSING.exec(error.message)) || [];
        if (name === undefined || !this.#addStandIn(collation ? "collation" : "function", name)) throw error;
      }
    }
  }

  /** @returns false if it already has one */
  #addStandIn(kind: "function" | "collation", name: string): boolean {
    const { connection } = this.#session;
    const description = `the ${kind} ${name}`;
    if (this.#standIns.has(description)) return false;
    this.#standIns.set(description, foldCase(name));
    if (kind === "collation") connection.addCollation(name, { compare: () => 1 });
    else {
      connection.addFunction(name, {
        isDeterministic: true,
        isAllowedInSchema: true,
        place: "executor",
        run: () => null,
      }, () => false);
    }
    return true;
  }

  #standInsOf(sql: string): string[] {
    const names = new Set(tokensOf(sql).map((token) => foldCase(nameOf(token))));
    return [...this.#standIns].filter(([, name]) => names.has(name)).map(([description]) => description);
  }

  #isExcused(problem: string): boolean {
    const verdict = this.#verdicts.get(problem) ?? this.#judge(problem);
    this.#verdicts.set(problem, verdict);
    return verdict;
  }

  #judge(problem: string): boolean {
    const [, column] = COLUMN_PROBLEM.exec(problem) ?? [];
    // `quick_check` also reports the order of keys, which `#checkTable` has judged.
    if (column === undefined) return problem === "ok" || KEY_PROBLEM.test(problem);
    return this.#query(VIRTUAL_COLUMN, [column]).some(([sql = ""]) => this.#standInsOf(sql).length > 0);
  }

  /** Stops SQLite's check at the first problem, because it scans an expression index for each row that it misses. */
  #checkTable(name: string, sql: string): void {
    const problem = this.#firstProblem(`PRAGMA integrity_check(${quotedName(name)})`);
    if (problem === undefined) return;
    const indexes = this.#query(TABLE_INDEXES, [name]);
    const storage = indexes.find(([, , isStorage]) => isStorage === "1")?.[0];
    const failed = KEY_PROBLEM.test(problem) ? storage : INDEX_PROBLEM.exec(problem)?.[1];
    if (failed === undefined && !this.#isExcused(problem)) return void this.#problems.push(problem);
    const table = { name, sql, storage };
    for (const [name = "", sql = ""] of indexes) {
      if (this.#checkIndex(table, { name, sql }, name === failed)) continue;
      return void this.#problems.push(name === failed ? problem : `index ${name} does not match its table`);
    }
  }

  /** @returns false if the index differs from its table, and no function or collation can explain that */
  #checkIndex(table: Table, index: Index, hasFailed: boolean): boolean {
    const columns = this.#query(INDEX_COLUMNS, [index.name, table.name]).map((
      [kind, name = "", collation = "", isKey],
    ) => ({ kind, name: quotedName(name), collation, isKey: isKey === "1" }));
    const key = columns.filter(({ isKey }) => isKey);
    const where = from(index.sql, "where");
    // A condition can also reach a function or a collation through a column.
    const hasKnownRows = where === "" || !(mayCall(where) || this.#standInsOf(table.sql).length > 0);
    if (hasKnownRows) {
      // SQLite would search a WITHOUT ROWID table for the other columns of a UNIQUE constraint's index.
      const readable = table.storage !== undefined && index.sql === "" ? key : columns;
      const stored = readable.filter(({ kind }) => kind === "stored").map(({ name }) => name);
      const checksum = (source?: string): number =>
        this.#checksum(stored, `${scanOf(table, source)} ${where}`);
      // Whatever the order of its entries, the index must have the table's stored values.
      if (checksum(index.name) !== checksum(table.storage)) return false;
    }
    if (!hasFailed && where === "" && key.every(({ kind }) => kind === "stored")) {
      const matches = key.map(({ name, collation }) =>
        `${name} IS walraft_row.${name} COLLATE ${quotedName(collation)}`
      );
      const missing = `SELECT '' FROM ${scanOf(table, table.storage, "AS walraft_row")} WHERE NOT EXISTS (
        SELECT 1 FROM ${scanOf(table, index.name)} WHERE ${matches.join(" AND ")}) LIMIT 1`;
      hasFailed = this.#query(missing, []).length > 0;
      if (!hasFailed) return true;
    }
    const isReplaceable = !hasKnownRows ||
      columns.some(({ kind, collation }) =>
        collation !== "binary" || kind === "virtual" ||
        (kind === "expression" && mayCall(from(index.sql, "(")))
      );
    if (hasFailed && !isReplaceable) return false;
    if (this.#standInsOf(`${table.sql}\n${index.sql}`).length > 0) return true;
    const reason = hasFailed
      ? "and queries that use it can miss rows, because it does not match the node's functions or collations; " +
        "unless your application replaces those, run REINDEX"
      : "because the check of its table stopped at another index";
    this.#warnings.add(`the index ${index.name} of ${table.name} was only partly checked, ${reason}`);
    return true;
  }

  /** Sums the checksums of the rows. */
  #checksum(columns: readonly string[], source: string): number {
    const sql = `SELECT ${[...columns, "1"]} FROM ${source}`;
    return this.#session.use({ sql }, ({ engine }) => {
      const add = (crc: number, _: string, at: number): number =>
        crc32(engine.columnText(at)) ^ Math.imul(crc, 31);
      let sum = 0;
      while (engine.step()) sum = (sum + columns.reduce(add, 0)) | 0;
      return sum;
    });
  }
}

/** Names a table in a FROM clause, so that SQLite reads only this index, or only the table itself. */
function scanOf({ name }: Table, index: string | undefined, alias = ""): string {
  return `${quotedName(name)} ${alias} ${
    index === undefined ? "NOT INDEXED" : `INDEXED BY ${quotedName(index)}`
  }`;
}

/** Returns the SQL from the first occurrence of a token, or "" if it has none. */
function from(sql: string, token: string): string {
  return sql.slice(tokensOf(sql).find(({ text }) => foldCase(text) === token)?.start ?? sql.length);
}

/** Whether the SQL may call a function or use a collation. */
function mayCall(sql: string): boolean {
  return [...tokensOf(sql)].some(({ text }, at, tokens) => {
    const previous = tokens[at - 1]?.text ?? "";
    return text === "("
      ? FUNCTION_NAME.test(previous)
      : CALLING_OPERATOR.test(text) || previous + text === "->";
  });
}

/** Runs the work, and returns SQLite's error if its message matches. */
function errorOf(work: () => void, message: RegExp): SqliteError | undefined {
  try {
    work();
    return undefined;
  } catch (error) {
    if (error instanceof SqliteError && message.test(error.message)) return error;
    throw error;
  }
}
