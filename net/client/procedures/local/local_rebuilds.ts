import { NodeError } from "../../../../core/base/errors.ts";
import { CopiedTables, droppedTableOf } from "../../../../core/sql_text/copied_tables.ts";
import {
  childOf,
  findReferringTable,
  hasKey,
  referencesTo,
  type TextQuery,
} from "../../../../core/sql_text/table_references.ts";
import { foldCase } from "../../../../core/sql_text/sql_tokens.ts";
import { tableUsesOf } from "../../../../core/sql_text/table_uses.ts";

const ARE_ENFORCED = "SELECT '' FROM pragma_foreign_keys WHERE foreign_keys";

/**
 * Rejects the statements for which a node would turn foreign keys off, if that matters for any row. `node:sqlite`
 * cannot switch them inside a transaction.
 */
export class LocalRebuilds {
  readonly #query: TextQuery;
  #copies: CopiedTables;

  constructor(query: TextQuery) {
    this.#query = query;
    this.#copies = new CopiedTables(query);
  }

  /** Call this between transactions. */
  reset(): void {
    this.#copies = new CopiedTables(this.#query);
  }

  noteFailure(): void {
    this.#copies.noteFailure();
  }

  /** @throws NodeError if the statement is the DROP TABLE of a rebuild, and rows refer to the table */
  run<Result>(sql: string, run: () => Result): Result {
    const table = droppedTableOf(sql);
    const isRebuild = table !== undefined && this.#copies.has(table) &&
      this.#query(ARE_ENFORCED, []).length > 0;
    const child = isRebuild ? findReferringTable(this.#query, table) : undefined;
    if (child !== undefined) throw rejection(`rebuild the table ${table}`, child);
    const result = run();
    this.#copies.note(sql);
    return result;
  }

  /** @throws NodeError after the statement has run, if a foreign key action has removed references */
  runWithoutActions<Result>(sql: string, run: () => Result): Result {
    const table = droppedTableOf(sql) ?? [...tableUsesOf(sql)].find(({ action }) => action !== "read")?.name;
    const references = (table === undefined ? [] : referencesTo(this.#query, table))
      .filter(({ child }) => foldCase(child) !== table);
    const count = (): number[] =>
      references.map((each) =>
        Number(
          this.#query(`SELECT CAST(count(*) AS TEXT) FROM ${childOf(each)} WHERE ${hasKey(each)}`, [])[0]![0],
        )
      );
    const before = count();
    const result = run();
    const changed = references[count().findIndex((after, at) => after < before[at]!)];
    if (changed !== undefined) throw rejection(`change ${table} with foreign keys off`, changed.child);
    return result;
  }
}

function rejection(work: string, child: string): NodeError {
  return new NodeError(
    "sql_error",
    `Cannot ${work} in a local database: its foreign key would change or reject rows of ${child}; migrate before ` +
      "inserting rows, run the statements with db.migrate() after PRAGMA foreign_keys = OFF, or use a node",
  );
}
