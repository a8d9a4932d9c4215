import { NodeError } from "../../../../core/base/errors.ts";
import { CopiedTables, droppedTableOf } from "../../../../core/sql/rebuilds/evidence/copied_tables.ts";
import {
  childOf,
  findReferringTable,
  hasKey,
  referencesTo,
  type TextQuery,
} from "../../../../core/sql_text/table_references.ts";
import { CopyFinder } from "../../../../core/sql/rebuilds/evidence/copy_finder.ts";
import {
  type DroppedParent,
  examineDrop,
  outcomeOf,
} from "../../../../core/sql/rebuilds/evidence/dropped_parent.ts";
import { evidenceOf } from "../../../../core/sql/rebuilds/evidence/filled_tables.ts";
import { type Lineage, NO_LINEAGE } from "../../../../core/sql/rebuilds/evidence/lineage.ts";
import {
  type Explain,
  keyOf,
  TableCatalog,
  type TableKey,
} from "../../../../core/sql/rebuilds/evidence/table_catalog.ts";
import { foldCase } from "../../../../core/sql_text/sql_tokens.ts";
import { allOptionsOf } from "../../../../core/sql_text/statement_options.ts";
import { tableUsesOf } from "../../../../core/sql_text/table_uses.ts";
import { schemaStatementOf } from "../../../../core/sql_text/temporary_names.ts";

const ARE_ENFORCED = "SELECT '' FROM pragma_foreign_keys WHERE foreign_keys";

/**
 * Rejects the statements for which a node would turn foreign keys off, if that matters for any row. `node:sqlite`
 * cannot switch them inside a transaction.
 */
export class LocalRebuilds {
  readonly #query: TextQuery;
  readonly #catalog: TableCatalog;
  #copies: CopiedTables;
  #lineage = NO_LINEAGE;
  readonly #written = new Set<TableKey>();
  /** The drops whose actions have run, although a node would have waited for their outcome. */
  #drops: { readonly drop: DroppedParent; readonly child: string }[] = [];

  constructor(query: TextQuery, explain: Explain) {
    this.#query = query;
    this.#catalog = new TableCatalog(query, explain);
    this.#copies = new CopiedTables(query);
  }

  /** Call this between transactions. */
  reset(): void {
    this.#copies = new CopiedTables(this.#query);
    this.#lineage = NO_LINEAGE;
    this.#written.clear();
    this.#drops = [];
  }

  noteFailure(): void {
    this.#copies.noteFailure();
  }

  /** @throws NodeError if the statement is part of a rebuild, and rows refer to the table. The caller must roll back. */
  run<Result extends { readonly changes: number }>(sql: string, run: () => Result): Result {
    const changesSchema = schemaStatementOf(sql) !== undefined;
    if (changesSchema) this.#beforeSchemaChange(sql);
    const changed = changesSchema ? this.#lineage.afterSchemaChange(this.#catalog, { sql }) : undefined;
    const result = run();
    this.#copies.note(sql);
    if (changed !== undefined) this.#lineage = changed;
    else if (result.changes > 0) this.#noteWrite(sql, result.changes);
    else return result;
    for (const { drop, child } of this.#drops) {
      const outcome = outcomeOf(drop, this.#catalog, this.#resolvedLineage());
      if (outcome === "rebuilt" || outcome === "unclear") {
        throw rejection(`rebuild the table ${drop.name}`, child);
      }
    }
    return result;
  }

  #beforeSchemaChange(sql: string): void {
    const lineage = this.#resolvedLineage();
    const name = droppedTableOf(sql);
    if (name === undefined || this.#query(ARE_ENFORCED, []).length === 0) return;
    const child = findReferringTable(this.#query, name);
    if (child === undefined) return;
    const looksRebuilt = this.#copies.has(name);
    const catalog = this.#catalog;
    const context = {
      catalog,
      finder: new CopyFinder(catalog),
      lineage,
      written: this.#written,
      earlierDrops: this.#drops.map(({ drop }) => drop),
      looksRebuilt,
      script: evidenceOf(allOptionsOf({ sql })),
    };
    const examined = looksRebuilt ? undefined : examineDrop(name, context);
    if (looksRebuilt || examined?.drop.wasCopied) throw rejection(`rebuild the table ${name}`, child);
    if (examined === undefined) return;
    this.#lineage = examined.lineage;
    this.#drops.push({ drop: examined.drop, child });
  }

  #noteWrite(sql: string, changes: number): void {
    const { action, name = "" } = [...tableUsesOf(sql)].find(({ action }) => action !== "read") ?? {};
    const table = keyOf("main", name);
    this.#written.add(table);
    this.#lineage = this.#lineage.afterWrite({ sql }, table, action === "insert" ? changes : 0);
  }

  #resolvedLineage(): Lineage {
    this.#catalog.forget();
    return this.#lineage = this.#lineage.resolved(this.#catalog);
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
