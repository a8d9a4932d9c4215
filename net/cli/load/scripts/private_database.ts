import type { DatabaseSync, SQLInputValue, StatementSync } from "node:sqlite";
import { foreignKeysSwitch } from "../../../../core/sql_text/foreign_keys_switch.ts";
import { parseControl } from "../../../../core/sql_text/control.ts";
import { parsePragma } from "../../../../core/sql_text/pragma.ts";
import { countsChanges } from "../../../client/scripts/last_write.ts";
import type { ScriptResult } from "../../../client/scripts/script_requests.ts";
import { messageOf } from "../../../../core/base/thrown.ts";
import { parseColumnChange } from "../../../../core/sql/column_change.ts";
import type { SqlParameter, SqlRowArray, SqlStatement } from "../../../client/mod.ts";
import { concurrentSwitch } from "../../../../core/sql_text/concurrent_pragma.ts";
import { keywordOf } from "../../../../core/sql_text/statements.ts";
import { visible } from "../../../common/visible_text.ts";
import { NativeConnection } from "./native_connection.ts";
import { PrivateForeignKeys } from "./private_foreign_keys.ts";
import { CommittedEarly, PrivateTransactions } from "./private_transactions.ts";
import { PythonDump } from "./python_dump.ts";
import { createdTable, isInternalTable, isVacuum } from "./skipped_statements.ts";

/** The statements that can safely run inside an implicit transaction. */
const GROUPED: ReadonlySet<string> = new Set([
  "INSERT",
  "UPDATE",
  "DELETE",
  "REPLACE",
  "WITH",
  "CREATE",
  "ALTER",
  "DROP",
]);
/** Nodes accept only UTF-8, and `runAsNode` needs a rollback journal and no exclusive lock. */
const SKIPPED_PRAGMA = /^(?:encoding|journal_mode|locking_mode)$/;

/** `insert` binds about this many values per statement, because each call into the driver has a fixed cost. */
const INSERT_VALUES = 350;

/**
 * A temporary SQLite file for running a script before the result is uploaded. The file is discarded on
 * failure, so it needs neither an on-disk journal nor fsync.
 */
export class PrivateDatabase implements Disposable {
  readonly #path: string;
  readonly #connection: NativeConnection;
  readonly #db: DatabaseSync;
  readonly #transactions: PrivateTransactions;
  readonly #foreignKeys: PrivateForeignKeys;
  readonly #pythonDump = new PythonDump();
  /** The prepared statements of `insert`, by table and row count. */
  readonly #inserts = new Map<string, StatementSync>();
  #onRows: ((columns: string[], rows: SqlRowArray[]) => void) | undefined;
  #counters: StatementSync | undefined;

  constructor(path: string) {
    this.#path = path;
    this.#connection = new NativeConnection(path, "read_write");
    this.#db = this.#connection.db;
    this.#transactions = new PrivateTransactions(this.#db);
    this.#foreignKeys = new PrivateForeignKeys(this.#db, this.#transactions);
    this.#db.exec("PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA secure_delete = ON");
  }

  /** Like `run`, but also accepts CALL, libSQL's ALTER COLUMN and walraft's stored setting, which only a node's writer implements. */
  async runAny(statement: SqlStatement, keyword: string = keywordOf(statement.sql)): Promise<void> {
    if (
      keyword !== "CALL" &&
      (parseColumnChange(statement.sql) ?? concurrentSwitch(statement.sql)) === undefined
    ) {
      return this.run(statement, keyword);
    }
    const { runAsNode } = await import("./node_statement.ts");
    this.#foreignKeys.write(statement.sql, keyword, () => this.#createFirstPage());
    using _suspended = this.#transactions.suspend();
    await runAsNode(this.#path, statement.sql, this.#foreignKeys.areOn);
  }

  /** Like `runAny`, but returns the result. */
  async resultOf(statement: SqlStatement): Promise<ScriptResult> {
    const keyword = keywordOf(statement.sql);
    let result: Pick<ScriptResult, "columns" | "rows"> = { columns: [], rows: [] };
    // Preparing each INSERT of a dump would be slow.
    const hasNoRows = keyword === "INSERT" && !/\bRETURNING\b/i.test(statement.sql);
    this.#onRows = hasNoRows ? undefined : (columns, rows) => result = { columns, rows };
    await this.runAny(statement, keyword);
    this.#counters ??= this.#db.prepare(
      "SELECT changes() AS changes, CAST(last_insert_rowid() AS TEXT) AS id",
    );
    const { changes, id } = this.#counters.get() as { changes: number; id: string };
    return { changes: countsChanges(statement) ? changes : 0, lastInsertRowid: BigInt(id), ...result };
  }

  /** Runs a statement and discards any rows that it returns. */
  run(statement: SqlStatement, keyword?: string): void {
    try {
      const instead = this.#pythonDump.rewrite(statement.sql);
      if (instead === undefined) this.#run(statement, keyword ?? keywordOf(statement.sql));
      else for (const sql of instead) this.#run({ sql }, keywordOf(sql));
    } catch (cause) {
      if (cause instanceof CommittedEarly) throw cause;
      // Deno's message quotes the whole statement, which may be megabytes long.
      throw new Error(messageOf(cause).replace(` in ${statement.sql} at offset `, " at offset "), { cause });
    }
  }

  #run({ sql, params }: SqlStatement, keyword: string): void {
    // Skip VACUUM: it would not shrink a new file, and Deno forbids the ATTACH that it uses.
    if (keyword === "VACUUM" && isVacuum(sql)) return;
    if (keyword === "PRAGMA" && SKIPPED_PRAGMA.test(parsePragma(sql)?.name ?? "")) return;
    const table = keyword === "CREATE" ? createdTable(sql) : undefined;
    // sqlite_sequence cannot be created directly. Creating and dropping an AUTOINCREMENT table makes SQLite
    // create it.
    if (table === "sqlite_sequence") {
      this.#db.exec(
        "CREATE TABLE walraft_counted (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE walraft_counted",
      );
    }
    if (isInternalTable(table)) return;
    const run = (): void =>
      this.#connection.additions.run(sql, (text) => {
        if (params === undefined && this.#onRows === undefined) return this.#db.exec(text);
        const prepared = this.#db.prepare(text);
        prepared.setReadBigInts(true);
        // Deno's type definitions lack this method.
        (prepared as unknown as { setReturnArrays(isOn: boolean): void }).setReturnArrays(true);
        const rows = prepared.all(...((params ?? []) as readonly SqlParameter[]).map(toNative));
        this.#onRows?.(prepared.columns().map(({ name }) => name), rows as unknown as SqlRowArray[]);
      });
    if (GROUPED.has(keyword)) return this.#foreignKeys.write(sql, keyword, run);
    const control = parseControl(sql);
    if (control !== undefined) return this.#foreignKeys.control(control, sql);
    this.#transactions.endGroup();
    const foreignKeys = foreignKeysSwitch(sql);
    if (foreignKeys !== undefined) return this.#foreignKeys.set(foreignKeys);
    // A statement such as PRAGMA user_version also writes.
    if (this.#transactions.isExplicit) this.#transactions.beginWrite();
    run();
  }

  /**
   * @param table the table's quoted name
   * @param values the values of all rows, `width` per row
   */
  insert(table: string, width: number, values: readonly (string | number | null)[]): void {
    this.#transactions.beginWrite();
    const step = Math.ceil(INSERT_VALUES / width) * width;
    for (let at = 0; at < values.length; at += step) {
      const part = values.slice(at, at + step);
      const key = `${table} ${part.length}`;
      let statement = this.#inserts.get(key);
      if (statement === undefined) {
        const rows = Array(part.length / width).fill(`(${Array(width).fill("?")})`);
        // OR FAIL avoids a statement journal. The file is discarded after any failure.
        this.#inserts.set(key, statement = this.#db.prepare(`INSERT OR FAIL INTO ${table} VALUES ${rows}`));
      }
      statement.run(...part);
    }
  }

  /** Completes the file and returns warnings about its data. Throws if the script left a transaction open. */
  finish(): string[] {
    if (this.#transactions.isExplicit) throw new Error("its last transaction has no COMMIT");
    this.#foreignKeys.finish();
    this.#transactions.endGroup();
    this.#createFirstPage();
    return this.#foreignKeys.warnings().map((warning) => visible(warning));
  }

  /** A file without tables is empty. Rewriting user_version creates its first page. */
  #createFirstPage(): void {
    const { user_version: version } = this.#db.prepare("PRAGMA user_version").get() as {
      user_version: number;
    };
    this.#db.exec(`PRAGMA user_version = ${version}`);
  }

  [Symbol.dispose](): void {
    this.#connection[Symbol.dispose]();
  }
}

function toNative(value: SqlParameter): SQLInputValue {
  if (typeof value === "boolean") return value ? 1 : 0;
  return typeof value === "object" && value !== null && "real" in value ? value.real : value;
}
