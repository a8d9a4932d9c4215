import { copiedBy } from "./evidence/copied_tables.ts";
import { copySourcesOf } from "./evidence/copy_sources.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import {
  childOf,
  hasKey,
  isOrphan,
  keyText,
  type Reference,
  referencesTo,
  type TextQuery,
} from "../../sql_text/table_references.ts";
import { schemaStatementOf } from "../../sql_text/temporary_names.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import type { RebuiltParents } from "./rebuilt_parents.ts";

const MISSING_COLUMNS = `SELECT name FROM pragma_table_info(?1, 'main')
  WHERE lower(name) NOT IN (SELECT lower(name) FROM pragma_table_info(?2))`;

/** A cascade that a rebuild's DROP TABLE skipped. */
interface Skipped {
  readonly reference: Reference;
  /** The tables into which the child's rows had been copied by then. */
  readonly copies: readonly string[];
}

/** Runs a write with foreign keys off. */
type Run = (sql: string, parameters: readonly string[]) => void;

/**
 * Some migrations expect DROP TABLE to cascade. They copy the child tables first, and insert the rows again afterward.
 * A copy alone may be just a backup, so a rebuild still skips the cascade. It runs when the rows are about to be
 * restored, which would otherwise fail or duplicate them.
 */
export class SavedChildren {
  readonly #query: TextQuery;
  readonly #parents: RebuiltParents;
  /** For each table, the tables into which its rows were copied. */
  readonly #copies = new Map<string, Set<string>>();
  #skipped: Skipped[] = [];

  constructor(query: TextQuery, parents: RebuiltParents) {
    this.#query = query;
    this.#parents = parents;
  }

  /** Call this just before a DROP TABLE that `RebuiltParents` has accepted. */
  noteDrop(parent: string): void {
    for (const reference of this.#savedCascades(parent)) {
      this.#skipped.push({ reference, copies: this.#copiesOf(reference) });
    }
  }

  /** Call this after each statement that succeeded. */
  note({ sql, facts, copiesRows }: CompiledStatement): void {
    if (facts.savepoint === "ROLLBACK") return this.clear();
    const { verb, type, name } = (facts.changesSchema ? schemaStatementOf(sql) : undefined) ?? {};
    // A late cascade must not delete rows that were written after the copy.
    for (const { event, table } of verb === "drop" ? [] : facts.writes) {
      if (event !== "DELETE") this.#forget(foldCase(table));
    }
    if (type === "table" && name !== undefined) this.#forget(name);
    const into = copiesRows ? name ?? copySourcesOf(sql).into : undefined;
    if (into === undefined) return;
    for (const source of copiedBy(sql)) {
      this.#copies.set(source, (this.#copies.get(source) ?? new Set<string>()).add(into));
    }
  }

  /** Call this if statements may have been undone. */
  clear(): void {
    this.#copies.clear();
    this.#skipped = [];
  }

  /** Runs the skipped cascades into a table if the statement restores its rows. */
  beforeStatement(compiled: CompiledStatement, run: Run): void {
    if (this.#skipped.length === 0 || !compiled.copiesRows) return;
    const { into = "", sources } = copySourcesOf(compiled.sql);
    const isRestore = this.#skipped.some(({ reference, copies }) =>
      foldCase(reference.child) === into && copies.some((copy) => sources.includes(copy))
    );
    if (!isRestore) return;
    for (const { reference } of this.#take(into)) this.#cascade(reference, hasKey(reference), run);
  }

  /** The cascade continues only into saved tables. The rows of others are kept if their parent is restored. */
  #cascade(reference: Reference, condition: string, run: Run, path: readonly string[] = []): void {
    const child = foldCase(reference.child);
    if (path.includes(child)) return;
    const hasChildren = this.#parents.add(child);
    run(
      `DELETE FROM ${childOf(reference)}
        WHERE ${condition} AND ${keyText(reference)} NOT IN (SELECT value FROM json_each(?))`,
      [this.#parents.oldKeysOf(reference.parent)],
    );
    if (!hasChildren) return;
    for (const next of this.#savedCascades(child)) this.#cascade(next, isOrphan(next), run, [...path, child]);
  }

  #savedCascades(parent: string): Reference[] {
    return referencesTo(this.#query, parent).filter((reference) =>
      reference.onDelete === "CASCADE" && foldCase(reference.child) !== parent &&
      this.#copiesOf(reference).length > 0
    );
  }

  /** Returns the copies that still exist and have all of the child's columns. */
  #copiesOf({ child }: Reference): string[] {
    const copies = [...this.#copies.get(foldCase(child)) ?? []];
    return copies.filter((copy) => this.#query(MISSING_COLUMNS, [child, copy]).length === 0);
  }

  #forget(table: string): void {
    this.#copies.delete(table);
    this.#take(table);
  }

  /** Removes and returns the skipped cascades into a table. */
  #take(table: string): Skipped[] {
    const taken = this.#skipped.filter(({ reference }) => foldCase(reference.child) === table);
    if (taken.length > 0) this.#skipped = this.#skipped.filter((each) => !taken.includes(each));
    return taken;
  }
}
