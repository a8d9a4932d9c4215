import { CopiedTables, droppedTableOf, hasRebuildMark } from "../../sql_text/copied_tables.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import { keywordOf } from "../../sql_text/statements.ts";
import type { TextQuery } from "../../sql_text/table_references.ts";
import { schemaStatementOf } from "../../sql_text/temporary_names.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { bindParameters } from "../parameters.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import { RebuiltParents } from "./rebuilt_parents.ts";
import { RepeatedRows } from "./repeated_rows.ts";
import { SavedChildren } from "./saved_children.ts";

const UTF8 = new TextDecoder();

/**
 * The table rebuilds of one transaction. Most migration tools change a table by copying it, dropping it and renaming
 * the copy. With foreign keys on, SQLite's DROP TABLE would first delete the rows that refer to it.
 */
export class Rebuilds {
  readonly #session: SqlSession;
  readonly #query: TextQuery = (sql, parameters) =>
    this.#session.examine(
      sql,
      parameters,
      (row) => Array.from({ length: row.columnCount() }, (_, column) => UTF8.decode(row.columnText(column))),
    );
  readonly #copies = new CopiedTables(this.#query);
  readonly #parents = new RebuiltParents(this.#query);
  readonly #children = new SavedChildren(this.#query, this.#parents);
  readonly repeatedRows: RepeatedRows;

  readonly #run = (sql: string, parameters: readonly string[]): void =>
    this.#session.use(sql, ({ engine }) => {
      bindParameters(engine, parameters);
      engine.step();
    });

  /** Runs a write while the client's next statement is already compiled, and restores the options that it needs. */
  readonly #runWithoutKeys = (sql: string, parameters: readonly string[]): void => {
    const session = this.#session;
    session.setForeignKeys(false);
    finishing(
      () => session.withoutQuotedTexts(() => this.#run(sql, parameters)),
      () => session.setForeignKeys(true),
    );
  };

  constructor(session: SqlSession) {
    this.#session = session;
    this.repeatedRows = new RepeatedRows(session, this.#query, this.#runWithoutKeys);
  }

  /** Whether `finish` has work to do. */
  get isPending(): boolean {
    return !this.#parents.isEmpty;
  }

  /** Whether a statement can affect a rebuild. All others need no `Rebuilds` object. */
  static concerns(compiled: CompiledStatement): boolean {
    const { changesSchema, savepoint } = compiled.facts;
    return changesSchema || savepoint !== undefined || compiled.copiesRows;
  }

  /**
   * Must be called before each statement that runs with foreign keys on.
   * @param isGuarded whether the client may believe that foreign keys are off
   * @returns whether the statement is a DROP TABLE that must run with foreign keys off
   * @throws NodeError
   */
  beforeStatement(compiled: CompiledStatement, isGuarded: boolean): boolean {
    const { sql, facts } = compiled;
    if (!isGuarded) this.#children.beforeStatement(compiled, this.#runWithoutKeys);
    const table = facts.changesSchema ? droppedTableOf(sql) : undefined;
    if (table === undefined || !facts.changedTables.some((name) => foldCase(name) === table)) return false;
    const isRebuild = this.#copies.has(table) || (hasRebuildMark(sql) && !isGuarded);
    if (!(isRebuild ? this.#parents.add(table) : isGuarded)) return false;
    if (!isGuarded) this.#children.noteDrop(table);
    this.repeatedRows.noteDrop(table);
    return true;
  }

  /**
   * Must be called after each statement that succeeded.
   * @param isEnforced whether the client expected foreign keys to be on
   */
  afterStatement(compiled: CompiledStatement, isEnforced: boolean): void {
    const { sql, facts } = compiled;
    if (!isEnforced && facts.writes.length > 0) this.#parents.forbidActions();
    if (!compiled.engine.isExplain) this.#children.note(compiled);
    if (!Rebuilds.concerns(compiled) || compiled.engine.isExplain) return;
    // A temporary table with this name may hide the permanent one.
    const isPermanent = facts.changedTables.some((name) => !name.startsWith("sqlite_"));
    const { verb, name = "", other } = schemaStatementOf(sql) ?? {};
    if ((verb === "drop" || verb === "alter") && !isPermanent) return;
    if (verb === "alter" && other !== undefined) this.#parents.noteRename(name, other.name);
    this.#copies.note(sql, keywordOf(sql), facts.hasInner);
  }

  /** Must be called if an error has undone statements that succeeded. */
  noteFailure(): void {
    this.#copies.noteFailure();
    this.#children.clear();
  }

  /**
   * See `RebuiltParents.finish`. Foreign keys must be on.
   * @throws NodeError, SqliteError
   */
  finish(): void {
    const { connection } = this.#session;
    // The commit will fail. Deleting a violating row would hide that error from the client.
    if (connection.hasDeferredViolations()) return;
    this.#parents.finish(this.#run);
  }
}
