import { foldCase, tokensOf } from "../../sql_text/sql_tokens.ts";
import { quotedName, referencesTo, type TextQuery } from "../../sql_text/table_references.ts";
import { TokenReader } from "../../sql_text/token_reader.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { SqliteError } from "../engine.ts";
import { bindParameters } from "../parameters.ts";
import { finishing, isOrdinary, type SqlSession } from "../sql_session.ts";
import type { SqlParameters } from "../values.ts";

/** SQLite's codes for a duplicate primary key, unique value and rowid. */
const DUPLICATE_CODES: readonly number[] = [1555, 2067, 2579];
const SAVEPOINT = "walraft_repeated_rows";
const COLUMNS = "SELECT name FROM pragma_table_info(?, 'main')";

/**
 * An application that expects DROP TABLE to cascade may read the child rows first, and insert them again afterward.
 * If the drop skipped the cascade, such an INSERT replaces the kept rows. They must be identical, so no value is lost.
 */
export class RepeatedRows {
  readonly #session: SqlSession;
  readonly #query: TextQuery;
  readonly #runWithoutKeys: (sql: string, parameters: readonly string[]) => void;
  /** The tables that were dropped with foreign keys off, although the client had them on. */
  readonly #dropped = new Set<string>();

  constructor(
    session: SqlSession,
    query: TextQuery,
    runWithoutKeys: (sql: string, parameters: readonly string[]) => void,
  ) {
    this.#session = session;
    this.#query = query;
    this.#runWithoutKeys = runWithoutKeys;
  }

  noteDrop(table: string): void {
    this.#dropped.add(table);
  }

  /** Call this if the skipped actions have run after all. */
  forget(table: string): void {
    this.#dropped.delete(table);
  }

  /** Calls `step`, which runs the statement, and calls it again if kept rows were in its way. */
  step(compiled: CompiledStatement, parameters: SqlParameters, step: () => boolean): boolean {
    try {
      return step();
    } catch (error) {
      const isDuplicate = error instanceof SqliteError && DUPLICATE_CODES.includes(error.resultCode);
      if (!isDuplicate || this.#dropped.size === 0 || !this.#isUsable) throw error;
      compiled.engine.reset();
      const table = tableOfValues(compiled.sql);
      // A temporary table may hide the permanent one.
      const isPermanent = compiled.facts.changedTables.some((name) => foldCase(name) === table);
      if (table === undefined || !isPermanent || compiled.returnsRows || !this.#wasKept(table)) throw error;
      const rowids = this.#identicalRows(compiled, parameters, table);
      if (rowids.length === 0) throw error;
      return this.#inSavepoint("keep", () => {
        this.#runWithoutKeys(
          `DELETE FROM main.${quotedName(table)} WHERE _rowid_ IN (SELECT value FROM json_each(?))`,
          [`[${rowids.join()}]`],
        );
        return finishing(step, () => compiled.engine.reset());
      });
    }
  }

  get #isUsable(): boolean {
    const { connection } = this.#session;
    return connection.failure === undefined && !connection.isAutocommit();
  }

  /** Whether a skipped cascade would have reached the table. */
  #wasKept(table: string): boolean {
    const parents = new Set(this.#dropped);
    for (const parent of parents) {
      for (const { child, onDelete } of referencesTo(this.#query, parent)) {
        if (onDelete !== "CASCADE") continue;
        if (foldCase(child) === table) return true;
        parents.add(foldCase(child));
      }
    }
    return false;
  }

  /** Tries the INSERT as an upsert that touches only identical rows. The result also has the rowids of new rows. */
  #identicalRows(
    { sql, options }: CompiledStatement,
    parameters: SqlParameters,
    table: string,
  ): (number | bigint)[] {
    const columns = this.#query(COLUMNS, [table]).map(([name]) => quotedName(name!));
    const isIdentical = `(${columns.join()}) IS (${columns.map((name) => `excluded.${name}`).join()})`;
    if (columns.some((name) => foldCase(name) === '"_rowid_"')) return [];
    const upsert = `${sql.replace(/;\s*$/, "")}
      ON CONFLICT DO UPDATE SET ${columns[0]} = ${columns[0]} WHERE ${isIdentical} RETURNING _rowid_`;
    const session = this.#session;
    const read = ({ engine }: CompiledStatement): (number | bigint)[] => {
      const rowids = [];
      bindParameters(engine, parameters);
      while (engine.step()) rowids.push(engine.columnInteger(0));
      return rowids;
    };
    try {
      return this.#inSavepoint(
        "undo",
        () => session.withoutQuotedTexts(() => session.use({ sql: upsert, options }, read)),
      );
    } catch (error) {
      // For example, the table has no rowid. The statement then fails with its own error.
      if (isOrdinary(error) && !session.isStopped && this.#isUsable) return [];
      throw error;
    }
  }

  /** Undoes `work` if it fails, or if `changes` is "undo". */
  #inSavepoint<T>(changes: "keep" | "undo", work: () => T): T {
    const session = this.#session;
    let isKept = false;
    session.internal(`SAVEPOINT ${SAVEPOINT}`);
    return finishing(() => {
      const result = work();
      isKept = changes === "keep";
      return result;
    }, () => {
      if (!this.#isUsable) return;
      if (!isKept) session.internal(`ROLLBACK TO ${SAVEPOINT}`);
      session.internal(`RELEASE ${SAVEPOINT}`);
    });
  }
}

/** Returns the table of a plain INSERT … VALUES. */
function tableOfValues(sql: string): string | undefined {
  for (const { text } of tokensOf(sql)) if (/^select$/i.test(text)) return undefined;
  const reader = new TokenReader(sql);
  return reader.take("insert into") ? reader.takeQualifiedName()?.name : undefined;
}
