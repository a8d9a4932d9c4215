import { type ErrorDetails, NodeError } from "../../../../core/base/errors.ts";
import { callsOneOf, COUNTS_CHANGES, keywordOf } from "../../../../core/sql_text/statements.ts";
import { isOneRowInsert, needsUndo } from "../../../../core/sql_text/partial_writes.ts";
import { tableUsesOf } from "../../../../core/sql_text/table_uses.ts";
import { virtualTableOf } from "../../../../core/sql_text/virtual_table.ts";
import { NativeAdditions } from "../../native/native_additions.ts";
import { nativeArguments } from "../../native/native_parameters.ts";
import { opcodesOf, rowsOf, type Sqlite, type SqliteValue, textQueryOf } from "../../native/native_sqlite.ts";
import { shiftTotalChanges, unshiftedName } from "../../scripts/last_write.ts";
import { fromBase64, toBase64 } from "../../values/json_values.ts";
import { requireOneStatement } from "./local_checks.ts";
import { forDeletedFile, openLocalFile, openSqlite } from "./local_file.ts";
import { requireUnreferenced, runWithoutActions } from "./local_rebuilds.ts";
import { overrideSqlClock } from "./sql_clock.ts";
import { hasKeywords } from "../../../../core/sql_text/keywords.ts";

const isUpsert = hasKeywords("do", "update");
const callsCounter = callsOneOf("last_insert_rowid", "changes");
const callsChanges = callsOneOf("changes");

/** A statement whose parameters use the API's JSON encoding. */
export interface LocalStatement {
  readonly sql: string;
  readonly params?: unknown;
}

/** A statement's result, in the format that a node returns. */
export interface LocalResult {
  readonly columns: readonly string[];
  readonly types: readonly (string | null)[];
  readonly rows: readonly (readonly unknown[])[];
  readonly changes: number;
  readonly last_insert_rowid: unknown;
}

const VIEW = "SELECT sql FROM sqlite_schema WHERE type = 'view' AND name = ? COLLATE NOCASE";
const VIRTUAL_TABLE = "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND rootpage = 0 LIMIT 1";
const SCHEMA =
  "SELECT sql FROM sqlite_schema WHERE sql NOT NULL UNION ALL SELECT sql FROM sqlite_temp_schema WHERE sql NOT NULL";
const COUNTERS = "SELECT total_changes(), changes(), last_insert_rowid()";

/** Converts the rows to objects keyed by column name. */
export function rowObjects({ rows, columns }: LocalResult): { [column: string]: unknown }[] {
  return rows.map((row) => Object.fromEntries(row.map((value, i) => [columns[i], value])));
}

interface Connection {
  readonly db: Sqlite;
  /** Created on first use. */
  additions?: NativeAdditions;
}

/** An in-process SQLite database that uses the same value encoding and errors as a node. */
export class LocalSqlite {
  readonly #main: Connection;
  readonly #reader: Connection | undefined;
  readonly #isDeleted: boolean;
  /** The connection that runs statements. */
  #current: Connection;
  /** The connection that evaluates date and time functions once `follow` has been called. */
  #originals: Sqlite | undefined;
  /** The current time in SQL, which is constant during a statement. */
  #statementMs: number | undefined;
  #rowid = 0n;
  /** The value of `total_changes()` when the request began. */
  #totalBefore = 0;

  /** @param path a file path or `:memory:` */
  constructor(path: string) {
    const { main, reader, isDeleted = false } = openLocalFile(path);
    this.#isDeleted = isDeleted;
    this.#current = this.#main = { db: main, additions: new NativeAdditions(main) };
    this.#reader = reader && { db: reader };
  }

  get #db(): Sqlite {
    return this.#current.db;
  }

  get #additions(): NativeAdditions {
    return this.#current.additions ??= new NativeAdditions(this.#db);
  }

  /** Whether `readCommitted` is available. */
  get hasReader(): boolean {
    return this.#reader !== undefined;
  }

  /** Runs `read` on a connection that cannot see the open transaction. No other request may run meanwhile. */
  async readCommitted<Result>(read: () => Promise<Result>): Promise<Result> {
    const reader = this.#current = this.#reader!;
    reader.db.exec("BEGIN");
    try {
      return await this.asQuery(read);
    } finally {
      this.#current = this.#main;
      if (reader.db.isTransaction) reader.db.exec("ROLLBACK");
    }
  }

  /** Runs `read` as a request of its own, whose `total_changes()` is 0. An open transaction keeps its count. */
  async asQuery<Result>(read: () => Promise<Result>): Promise<Result> {
    const totalBefore = this.#totalBefore;
    this.#totalBefore = this.totalChanges;
    try {
      return await read();
    } finally {
      this.#totalBefore = totalBefore;
    }
  }

  /** Makes SQL's date and time functions use `clock` from now on. */
  follow(clock: { readonly nowMs: number }): void {
    if (this.#originals !== undefined) return;
    this.#originals = openSqlite(":memory:");
    for (const { db } of [this.#main, this.#reader ?? []].flat()) {
      overrideSqlClock(db, this.#originals, () => this.#statementMs ??= clock.nowMs);
    }
  }

  get isInTransaction(): boolean {
    return this.#db.isTransaction;
  }

  /** The number of rows that have changed since the database was opened. */
  get totalChanges(): number {
    return Number(this.#counters().total);
  }

  /** Returns the tables that a query reads, directly or through views. */
  tablesOf(sql: string): string[] {
    const query = textQueryOf(this.#db);
    const names = new Set(Array.from(tableUsesOf(sql), ({ name }) => name));
    for (const name of names) {
      for (const [view = ""] of query(VIEW, [name])) for (const use of tableUsesOf(view)) names.add(use.name);
    }
    return [...names];
  }

  close(): void {
    this.#reader?.db.close();
    this.#main.db.close();
    this.#originals?.close();
  }

  /** Runs SQL that has no parameters and returns no rows. */
  exec(sql: string): void {
    this.#db.exec(sql);
  }

  /** @throws NodeError */
  run({ sql, params = [] }: LocalStatement): LocalResult {
    requireOneStatement(sql);
    this.#statementMs = undefined;
    try {
      requireUnreferenced(textQueryOf(this.#main.db), sql);
      return this.#additions.run(sql, (text) => this.#run(text, params));
    } catch (error) {
      throw error instanceof NodeError ? error : toNodeError(error);
    }
  }

  /** Like `run`, for a statement that expects foreign keys to be off. After an error, the caller must roll back. */
  runWithoutActions(statement: LocalStatement): LocalResult {
    return runWithoutActions(textQueryOf(this.#main.db), statement.sql, () => this.run(statement));
  }

  #run(sql: string, params: unknown): LocalResult {
    const text = this.#isDeleted ? forDeletedFile(sql) : sql;
    const statement = this.#db.prepare(shiftTotalChanges(text, -this.#totalBefore));
    statement.setReadBigInts(true);
    statement.setReturnArrays(true);
    const columns = statement.columns();
    const values = nativeArguments(
      sql,
      Array.isArray(params) ? params.map(toSqlite) : Object.fromEntries(
        Object.entries(params as object).map(([name, value]) => [name, toSqlite(value)]),
      ),
    );
    const before = this.#counters();
    const step = (): SqliteValue[][] => {
      if (columns.length > 0) return statement.all(...values) as SqliteValue[][];
      statement.run(...values);
      return [];
    };
    const keyword = keywordOf(sql);
    const rows = this.isInTransaction && COUNTS_CHANGES.test(keyword) && this.#allowsSavepoint(text)
      ? this.#undoingFailure(step)
      : step();
    const after = this.#counters();
    const changes = COUNTS_CHANGES.test(keyword) && after.total > before.total ? Number(after.changes) : 0;
    // An insert can repeat the previous rowid in another table.
    const hasInserted = changes > 0 && /^(?:INSERT|REPLACE)$/.test(keyword) && !isUpsert(sql);
    if (hasInserted || (changes > 0 && after.rowid !== before.rowid)) this.#rowid = after.rowid;
    return {
      columns: columns.map(({ name }) => unshiftedName(name)),
      types: columns.map(({ type }) => type),
      rows: rows.map((row) => row.map(toJson)),
      changes,
      last_insert_rowid: toJson(this.#rowid),
    };
  }

  /**
   * A full-text index writes its pending rows at a savepoint's start and end, which overwrites SQLite's counters. SQLite
   * itself undoes a failed write to a virtual table.
   */
  #allowsSavepoint(sql: string): boolean {
    if (rowsOf(this.#db, VIRTUAL_TABLE).length === 0) return true;
    const schema = rowsOf(this.#db, SCHEMA).map(([text]) => String(text));
    if (isOneRowInsert(sql) && !schema.some((text) => /trigger|replace/i.test(text))) return false;
    // EXPLAIN resets `changes()`, which a trigger may call. At a savepoint, FTS3 and FTS4 reset `last_insert_rowid()`.
    if (schema.some((text) => callsChanges(text) || /^fts[34]$/.test(virtualTableOf(text)?.module ?? ""))) {
      return false;
    }
    return !callsCounter(sql) && !opcodesOf(this.#db, sql).includes("VUpdate");
  }

  /** Runs a write in a savepoint, because SQLite does not undo it after every error. */
  #undoingFailure<Result>(step: () => Result): Result {
    this.#db.exec("SAVEPOINT _walraft_statement");
    try {
      return step();
    } catch (error) {
      const { errcode = 0 } = error as { errcode?: number };
      if (this.isInTransaction && needsUndo(errcode)) this.#db.exec("ROLLBACK TO _walraft_statement");
      throw error;
    } finally {
      if (this.isInTransaction) this.#db.exec("RELEASE _walraft_statement");
    }
  }

  /** Starts a request or an interactive transaction. As on a node, it reports only its own rowids and changes. */
  beginRequest(): void {
    this.#rowid = 0n;
    this.#totalBefore = this.totalChanges;
  }

  /** Runs `work` atomically, using a savepoint if a transaction is already open. */
  atomically<Result>(work: () => Result): Result {
    const [commit, undo] = this.#begin();
    try {
      const result = work();
      this.#db.exec(commit);
      return result;
    } catch (error) {
      throw this.#undo(undo, error);
    }
  }

  /**
   * Like `atomically`, for asynchronous work. The caller must not let other requests use the connection until
   * the returned promise settles.
   */
  async atomicallyAsync<Result>(work: () => Promise<Result>): Promise<Result> {
    const [commit, undo] = this.#begin();
    try {
      const result = await work();
      this.#db.exec(commit);
      return result;
    } catch (error) {
      throw this.#undo(undo, error);
    }
  }

  #begin(): readonly [commit: string, undo: string] {
    const isNested = this.isInTransaction;
    this.#db.exec(isNested ? "SAVEPOINT _walraft_local" : "BEGIN IMMEDIATE");
    return isNested
      ? ["RELEASE _walraft_local", "ROLLBACK TO _walraft_local; RELEASE _walraft_local"]
      : ["COMMIT", "ROLLBACK"];
  }

  #undo(undo: string, error: unknown): NodeError {
    // Some errors roll back the transaction automatically.
    if (this.isInTransaction) this.#db.exec(undo);
    return error instanceof NodeError ? error : toNodeError(error);
  }

  #counters(): { readonly total: bigint; readonly changes: bigint; readonly rowid: bigint } {
    const [total, changes, rowid] = rowsOf(this.#db, COUNTERS)[0] as [bigint, bigint, bigint];
    return { total, changes, rowid };
  }
}

/** Decodes a JSON parameter. Whole numbers are bound as integers. */
function toSqlite(value: unknown): SqliteValue {
  if (typeof value === "boolean") return value ? 1n : 0n;
  if (Number.isSafeInteger(value)) return BigInt(value as number);
  if (typeof value !== "object" || value === null) return value as SqliteValue;
  const { int64, base64, real } = value as { int64?: string; base64?: string; real?: string | number };
  if (int64 !== undefined) return BigInt(int64);
  return base64 === undefined ? Number(real) : fromBase64(base64);
}

function toJson(value: SqliteValue): unknown {
  if (typeof value === "bigint") {
    return Number.isSafeInteger(Number(value)) ? Number(value) : { int64: String(value) };
  }
  if (value instanceof Uint8Array) return { base64: toBase64(value) };
  if (typeof value !== "number" || (Number.isFinite(value) && !Number.isInteger(value))) return value;
  return {
    real: Number.isFinite(value) && !Object.is(value, -0)
      ? value
      : Object.is(value, -0)
      ? "-0.0"
      : String(value),
  };
}

function toNodeError(error: unknown): NodeError {
  const { message, errcode } = error as { message: string; errcode?: number };
  const code = /constraint failed/.test(message)
    ? "constraint_failed"
    : /readonly database/.test(message)
    ? "read_only"
    : "sql_error";
  const details: ErrorDetails = errcode === undefined ? {} : { sqlite_code: errcode };
  return new NodeError(code, `Cannot run the statement: ${message}`, details, { cause: error });
}
