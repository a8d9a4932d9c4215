import { copiedBy, CopiedTables, droppedTableOf, REBUILD_MARK } from "../../sql_text/copied_tables.ts";
import { copySourcesOf } from "../../sql_text/copy_sources.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import {
  columnsOf,
  findReferringTable,
  quotedName,
  type TextQuery,
} from "../../sql_text/table_references.ts";
import { schemaStatementOf } from "../../sql_text/temporary_names.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { bindParameters } from "../parameters.ts";
import type { SqlSession } from "../sql_session.ts";
import { RebuiltParents } from "./rebuilt_parents.ts";

const UTF8 = new TextDecoder();
const VIEW = "SELECT sql FROM sqlite_schema WHERE type = 'view' AND name = ?1 COLLATE NOCASE";
const ANY_VIEW = `${VIEW} UNION ALL ${VIEW.replace("sqlite_", "sqlite_temp_")}`;

/**
 * The table rebuilds of one transaction. Most migration tools change a table by copying it, dropping it and renaming
 * the copy. With foreign keys on, SQLite's DROP TABLE would first delete the rows that refer to it.
 */
export class Rebuilds {
  readonly #session: SqlSession;
  readonly #copies = new CopiedTables();
  readonly #query: TextQuery = (sql, parameters) =>
    this.#session.examine(
      sql,
      parameters,
      (row) => Array.from({ length: row.columnCount() }, (_, column) => UTF8.decode(row.columnText(column))),
    );
  readonly #parents = new RebuiltParents(this.#query);

  constructor(session: SqlSession) {
    this.#session = session;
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
  beforeStatement({ sql, facts }: CompiledStatement, isGuarded: boolean): boolean {
    const table = facts.changesSchema ? droppedTableOf(sql) : undefined;
    if (table === undefined || !facts.changedTables.some((name) => foldCase(name) === table)) return false;
    const isRebuild = this.#copies.has(table) || (sql.startsWith(REBUILD_MARK) && !isGuarded) ||
      this.#wasCopiedByRow(table);
    return isRebuild ? this.#parents.add(table) : isGuarded;
  }

  /**
   * Must be called after each statement that succeeded.
   * @param isEnforced whether the client expected foreign keys to be on
   */
  afterStatement(compiled: CompiledStatement, isEnforced: boolean): void {
    const { sql, facts } = compiled;
    if (!isEnforced && facts.writes.length > 0) this.#parents.forbidActions();
    if (!Rebuilds.concerns(compiled) || compiled.engine.isExplain) return;
    // A temporary table with this name may hide the permanent one.
    const isPermanent = facts.changedTables.some((name) => !name.startsWith("sqlite_"));
    const { verb, name = "", other } = schemaStatementOf(sql) ?? {};
    if ((verb === "drop" || verb === "alter") && !isPermanent) return;
    if (verb === "alter" && other !== undefined) this.#parents.noteRename(name, other.name);
    this.#copies.note(sql);
    if (compiled.copiesRows && facts.hasInner) this.#copies.noteCopies(this.#throughViews(copiedBy(sql)));
  }

  /** Must be called if an error has undone statements that succeeded. */
  noteFailure(): void {
    this.#copies.noteFailure();
  }

  /**
   * See `RebuiltParents.finish`. Foreign keys must be on.
   * @throws NodeError, SqliteError
   */
  finish(): void {
    const { connection } = this.#session;
    // The commit will fail. Deleting a violating row would hide that error from the client.
    if (connection.hasDeferredViolations()) return;
    this.#parents.finish((sql, parameters) =>
      this.#session.use(sql, ({ engine }) => {
        bindParameters(engine, parameters);
        engine.step();
      })
    );
  }

  #throughViews(names: readonly string[]): string[] {
    const found = new Set(names);
    for (const name of found) {
      for (const [sql = ""] of this.#query(this.#session.policy.usesTemporary ? ANY_VIEW : VIEW, [name])) {
        for (const source of copySourcesOf(sql).sources) found.add(source);
      }
    }
    return [...found];
  }

  /**
   * Whether the application has read the rows and inserted them itself: a table that this transaction created has
   * all of them, in the columns that both tables have. One column would match unrelated tables by their IDs.
   */
  #wasCopiedByRow(table: string): boolean {
    const { created } = this.#copies;
    if (created.length === 0 || created.includes(table)) return false;
    if (findReferringTable(this.#query, table) === undefined) return false;
    const names = columnsOf(this.#query, table).map(({ name }) => name);
    return [...new Set(created)].some((copy) => {
      const shared = columnsOf(this.#query, copy).map(({ name }) => name).filter((name) =>
        names.includes(name)
      );
      const rowsOf = (name: string): string =>
        `SELECT ${shared.map(quotedName)} FROM main.${quotedName(name)}`;
      const has = (rows: string): boolean => this.#query(`SELECT '' FROM (${rows}) LIMIT 1`, []).length > 0;
      return shared.length > 1 && has(rowsOf(copy)) && !has(`${rowsOf(table)} EXCEPT ${rowsOf(copy)}`);
    });
  }
}
