import { SystemClock } from "../../../core/host/system_clock.ts";
import { parseColumnChange } from "../../../core/sql/column_change.ts";
import type { CompiledStatement } from "../../../core/sql/compiled_statement.ts";
import { EngineOption } from "../../../core/sql/engine.ts";
import { needsScripts, Procedures } from "../../../core/sql/procedures/procedures.ts";
import { scriptsOf } from "../../../core/sql/procedures/script_file.ts";
import type { ResponseTarget } from "../../../core/sql/results/result_encoder.ts";
import { finishing, type SqlSession } from "../../../core/sql/sql_session.ts";
import type { SqlParameters, Statement } from "../../../core/sql/values.ts";
import { CompoundRunner } from "../../../core/sql/writer/compound_runner.ts";
import { StatementRunner } from "../../../core/sql/writer/statement_runner.ts";
import { concurrentPragma } from "../../../core/sql_text/concurrent_pragma.ts";
import { type Control, parseControl } from "../../../core/sql_text/control.ts";
import { foreignKeysSwitch } from "../../../core/sql_text/foreign_keys_switch.ts";
import { parsePragma } from "../../../core/sql_text/pragma.ts";
import { keywordOf } from "../../../core/sql_text/statements.ts";
import type { SqlStatement } from "../../client/mod.ts";
import type { ScriptResult } from "../../client/scripts/script_requests.ts";
import { visible } from "../../common/visible_text.ts";
import { PythonDump } from "../load/scripts/python_dump.ts";
import {
  createdTable,
  FILE_SETTINGS,
  isInternalTable,
  isVacuum,
} from "../load/scripts/skipped_statements.ts";
import { FILE_LIMITS, FileSession } from "./file_session.ts";
import { decodeText, RowCollector } from "./row_collector.ts";
import { ScriptForeignKeys } from "./script_foreign_keys.ts";

/** A new file can take these storage settings, and the uploaded database keeps them. */
const LAYOUT_SETTINGS: ReadonlySet<string> = new Set(["auto_vacuum", "page_size"]);
const NO_LIMITS = { rowsMax: Infinity, bytesMax: Infinity, bytesName: "result_bytes" } as const;
/** `insert` binds about this many values per statement, because each statement has a fixed cost. */
const INSERT_VALUES = 350;

/**
 * Builds a database file for an upload, with the statement runner of a node's writer. Unlike a node's client, a script
 * owns its connection: it can control transactions, change settings and edit the schema table.
 */
export class FileWriter implements Disposable {
  readonly file: FileSession;
  readonly #session: SqlSession;
  readonly #statements: StatementRunner;
  readonly #foreignKeys: ScriptForeignKeys;
  readonly #pythonDump = new PythonDump();
  readonly #result = new RowCollector(decodeText);
  readonly #target: ResponseTarget = { writer: this.#result, format: "json", limits: NO_LIMITS };
  /** The number of rows that the latest statement changed. */
  #changes: number | bigint = 0;
  /** Whether the open transaction only groups autocommit statements, which makes a script of inserts faster. */
  #isGrouping = false;

  /** Creates the file if it is missing. */
  constructor(path: string) {
    const { session, temporarySpace } = this.file = FileSession.create(path);
    const clock = new SystemClock();
    const procedures = new Procedures(session, { clock, scripts: scriptsOf() });
    const files = { wal: { onlyDeletes: false }, temporarySpace };
    this.#result.keepsRows = false;
    this.#session = session;
    this.#statements = new StatementRunner(session, files, FILE_LIMITS, clock, undefined, procedures);
    this.#foreignKeys = new ScriptForeignKeys(session, this.#statements.foreignKeys);
  }

  get checksForeignKeys(): boolean {
    return this.#foreignKeys.areStrict;
  }

  /** Whether the script has opened a transaction of its own. */
  get #isExplicit(): boolean {
    return !this.#isGrouping && !this.#session.connection.isAutocommit();
  }

  /** Call this before each CALL. It loads the JavaScript engine if the procedure needs it. */
  async prepareCall(sql: string): Promise<void> {
    if (needsScripts(sql)) await this.#statements.procedures.prepare();
  }

  async resultOf(statement: SqlStatement): Promise<ScriptResult> {
    await this.prepareCall(statement.sql);
    this.#result.keepsRows = true;
    this.run(statement);
    const { columns, rows } = this.#result;
    const lastInsertRowid = BigInt(this.#session.connection.lastInsertRowid());
    return { columns, rows, changes: Number(this.#changes), lastInsertRowid };
  }

  run({ sql, params = [] }: SqlStatement, keyword: string = keywordOf(sql)): void {
    this.#result.clear();
    this.#changes = 0;
    this.file.guard(() => {
      const instead = this.#pythonDump.rewrite(sql);
      if (instead === undefined) this.#run({ sql, parameters: params as SqlParameters }, keyword);
      else for (const sql of instead) this.#run({ sql, parameters: [] }, keywordOf(sql));
    });
  }

  #run(statement: Statement, keyword: string): void {
    const { sql } = statement;
    // A new file has nothing to reclaim.
    if (keyword === "VACUUM" && isVacuum(sql)) return;
    if (keyword === "PRAGMA") return this.#pragma(sql);
    const control = keyword === "INSERT" ? undefined : parseControl(sql);
    if (control !== undefined) return this.#control(control, sql);
    this.#beginGroup();
    const table = keyword === "CREATE" ? createdTable(sql) : undefined;
    // SQLite creates sqlite_sequence only together with an AUTOINCREMENT table.
    if (table === "sqlite_sequence") {
      this.#execute("CREATE TABLE walraft_counted (id INTEGER PRIMARY KEY AUTOINCREMENT)");
      this.#execute("DROP TABLE walraft_counted");
    }
    if (isInternalTable(table)) return;
    if (keyword === "CALL") this.#foreignKeys.strictly(() => this.#call(statement));
    else if (keyword === "ALTER" && parseColumnChange(sql) !== undefined) {
      this.#foreignKeys.strictly(() => this.#statement(statement));
    } else if (keyword === "INSERT" && statement.parameters.length === 0) {
      this.#foreignKeys.leniently(sql, keyword, () => this.#insertOnce(sql));
    } else this.#foreignKeys.leniently(sql, keyword, () => this.#statement(statement));
  }

  /** A dump has an INSERT for each row, so caching them would only cost time. */
  #insertOnce(sql: string): void {
    this.#session.policy.unrestricted(() => {
      const compiled = this.#session.compile({ sql });
      finishing(() => {
        // The writer would reload the whole schema after each row of a dump's statistics.
        if (compiled.changesStatistics) compiled.engine.step();
        else this.#changes = this.#statements.writeResult(compiled, [], this.#target).changes;
      }, () => compiled.engine.finalize());
    });
  }

  #statement({ sql, parameters }: Statement): void {
    const run = (compiled: CompiledStatement): void => {
      this.#statements.note(compiled);
      this.#changes = this.#statements.writeResult(compiled, parameters, this.#target).changes;
    };
    this.#session.policy.unrestricted(() => this.#session.use({ sql }, run));
    this.#afterStatement();
  }

  #call(statement: Statement): void {
    new CompoundRunner(this.#session, this.#statements).call(statement, this.#target);
    // A call's restrictions on its transaction must not reach the rest of the script.
    this.#statements.procedures.beginTransaction();
    this.#afterStatement();
  }

  #afterStatement(): void {
    if (!this.#statements.changedSchema) return;
    this.#statements.forgetOutdated();
    // The writer turns this option on after it has edited the schema table.
    this.#session.connection.setOption(EngineOption.defensive, false);
  }

  #pragma(text: string): void {
    const { name = "", value } = parsePragma(text) ?? {};
    if (value !== undefined && FILE_SETTINGS.has(name) && !LAYOUT_SETTINGS.has(name)) return;
    this.#endGroup();
    const foreignKeys = foreignKeysSwitch(text);
    if (foreignKeys !== undefined) return this.#foreignKeys.set(foreignKeys, this.#isExplicit);
    const sql = this.#statements.legacyAlter.obey(text);
    // A node treats a setting's default value as a no-op, but a script may have changed that setting before.
    const isSetting = sql === text && value !== undefined && concurrentPragma(sql) === undefined;
    this.#foreignKeys.apply();
    if (isSetting) this.#execute(sql);
    else this.#statement({ sql, parameters: [] });
  }

  #control(control: Control, text: string): void {
    this.#endGroup();
    // SQLite lacks forms such as COMMIT WORK. It rejects a read-only transaction, which is not enforced here.
    const isPlain = control.kind === "savepoint" || control.kind === "begin_read_only";
    const sql = isPlain ? text : control.kind.replace("_", " ");
    this.#execute(sql);
    this.#statements.foreignKeys.drops.noteControl(sql);
    // A rollback may have undone a schema change.
    this.#statements.changedSchema = true;
    this.#statements.forgetOutdated();
    this.#foreignKeys.forgetSchema();
  }

  /** Runs a statement exactly as it is written. */
  #execute(sql: string): void {
    const result = this.#result;
    this.#session.examine(sql, [], (row) => {
      result.columns = Array.from({ length: row.columnCount() }, (_, column) => row.columnName(column));
      result.startRow();
      result.columns.forEach((_, column) => row.writeColumn(column, result));
    });
  }

  #beginGroup(): void {
    if (!this.#session.connection.isAutocommit()) return;
    this.#execute("BEGIN");
    this.#isGrouping = true;
  }

  #endGroup(): void {
    if (this.#isGrouping) this.#execute("COMMIT");
    this.#isGrouping = false;
  }

  /**
   * @param table the table's quoted name
   * @param values the values of all rows, `width` per row
   */
  insert(table: string, width: number, values: readonly (string | number | null)[]): void {
    // OR FAIL avoids a statement journal. The caller discards the file after a failure.
    const insertOf = (count: number): string =>
      `INSERT OR FAIL INTO ${table} VALUES ${Array(count / width).fill(`(${Array(width).fill("?")})`)}`;
    const step = Math.ceil(INSERT_VALUES / width) * width;
    const full = insertOf(step);
    for (let at = 0; at < values.length; at += step) {
      const params = values.slice(at, at + step);
      this.run({ sql: params.length === step ? full : insertOf(params.length), params }, "INSERT");
    }
  }

  /** Completes the file and returns warnings about its data. Throws if the script left a transaction open. */
  finish(): string[] {
    if (this.#isExplicit) throw new Error("its last transaction has no COMMIT");
    return this.file.guard(() => {
      this.#beginGroup();
      // The whole script counts as one transaction for these checks.
      this.#statements.foreignKeys.beforeCommit();
      this.#statements.quotedReferences.finish();
      // A file without tables is empty. Rewriting user_version creates its first page.
      const [version] = this.#session.examine("PRAGMA user_version", [], (row) => row.columnInteger(0));
      this.#execute(`PRAGMA user_version = ${version}`);
      this.#endGroup();
      return this.#foreignKeys.warnings().map((warning) => visible(warning));
    });
  }

  [Symbol.dispose](): void {
    this.#statements.procedures.close();
    this.file[Symbol.dispose]();
  }
}
