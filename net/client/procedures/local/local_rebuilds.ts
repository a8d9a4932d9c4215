/**
 * Rejects the statements for which a node would turn foreign keys off, if that matters for any row. `node:sqlite`
 * cannot switch them inside a transaction.
 */
import { NodeError } from "../../../../core/base/errors.ts";
import { foldCase } from "../../../../core/sql_text/sql_tokens.ts";
import {
  childOf,
  findReferringTable,
  hasKey,
  referencesTo,
  type TextQuery,
} from "../../../../core/sql_text/table_references.ts";
import { tableUsesOf } from "../../../../core/sql_text/table_uses.ts";
import { droppedTableOf } from "../../../../core/sql_text/temporary_names.ts";

const IS_ENFORCED = `SELECT '' FROM pragma_foreign_keys, main.sqlite_schema
  WHERE foreign_keys AND type = 'table' AND name = ? COLLATE NOCASE`;

/** @throws NodeError if the statement drops a table that rows refer to, and foreign keys are on */
export function requireUnreferenced(query: TextQuery, sql: string): void {
  const name = droppedTableOf(sql);
  if (name === undefined || query(IS_ENFORCED, [name]).length === 0) return;
  const child = findReferringTable(query, name);
  if (child !== undefined) throw rejection(`drop or rebuild the table ${name}`, child);
}

/** @throws NodeError after the statement has run, if a foreign key action has removed references */
export function runWithoutActions<Result>(query: TextQuery, sql: string, run: () => Result): Result {
  const table = droppedTableOf(sql) ?? [...tableUsesOf(sql)].find(({ action }) => action !== "read")?.name;
  const references = (table === undefined ? [] : referencesTo(query, table))
    .filter(({ child }) => foldCase(child) !== table);
  const count = (): number[] =>
    references.map((each) =>
      Number(
        query(`SELECT CAST(count(*) AS TEXT) FROM ${childOf(each)} WHERE ${hasKey(each)}`, [])[0]![0],
      )
    );
  const before = count();
  const result = run();
  const changed = references[count().findIndex((after, at) => after < before[at]!)];
  if (changed !== undefined) throw rejection(`change ${table} with foreign keys off`, changed.child);
  return result;
}

function rejection(work: string, child: string): NodeError {
  return new NodeError(
    "sql_error",
    `Cannot ${work} in a local database: its foreign key would change or reject rows of ${child}; migrate before ` +
      "inserting rows, run the statements with db.migrate() after PRAGMA foreign_keys = OFF, or use a node",
  );
}
