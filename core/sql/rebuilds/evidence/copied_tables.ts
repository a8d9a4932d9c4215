/**
 * Recognizes SQL that reads like a table rebuild: a DROP TABLE after a statement that copies the table. In the writer,
 * this can make a transaction fail, but `dropped_parent.ts` decides which rows survive.
 */
import { type Control, parseControl } from "../../../sql_text/control.ts";
import { copySourcesOf } from "./copy_sources.ts";
import { namesakesReadBy, throughViews, wasCopiedByRow } from "./hidden_copies.ts";
import { SavepointStack } from "../../../sql_text/savepoint_stack.ts";
import { keywordOf } from "../../../sql_text/statements.ts";
import type { SqlWithOptions } from "../../../sql_text/statement_options.ts";
import type { TextQuery } from "../../../sql_text/table_references.ts";
import { schemaStatementOf } from "../../../sql_text/temporary_names.ts";

/** All names are in lowercase. */
type Step =
  | { readonly kind: "copy" | "create" | "drop"; readonly table: string }
  | { readonly kind: "rename"; readonly table: string; readonly to: string }
  /** A statement failed, and may have undone any of the earlier steps. */
  | { readonly kind: "failure" };

const MAY_COPY = /^(?:INSERT|REPLACE|WITH|CREATE)$/;
const MAY_FILL = /^(?:INSERT|REPLACE|WITH|UPDATE)$/;
const CONTROL = /^(?:BEGIN|COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE)$/;

/** Returns the name of the permanent table that a DROP TABLE statement may drop. */
export function droppedTableOf(sql: string): string | undefined {
  const { verb, type, schema, name } = schemaStatementOf(sql) ?? {};
  return verb === "drop" && type === "table" && schema !== "temp" ? name : undefined;
}

/** Returns the tables whose rows the statement copies into another table. */
export function copiedBy(sql: string, keyword: string = keywordOf(sql)): readonly string[] {
  if (!MAY_COPY.test(keyword) || !/\bSELECT\b/i.test(sql)) return [];
  const created = schemaStatementOf(sql);
  if (created !== undefined && created.type !== "table") return [];
  const { into, sources } = copySourcesOf(sql);
  return (into ?? created) === undefined ? [] : sources.filter((source) => source !== into);
}

/** Follows the statements of a transaction or script. Its size grows with their schema changes, not with their rows. */
export class CopiedTables {
  readonly #steps: Step[] = [];
  /** The number of steps at each open transaction and savepoint. */
  readonly #savepoints = new SavepointStack<number>();
  readonly #query: TextQuery | undefined;
  /** The tables in the copy steps since the last step of another kind. They need no second step. */
  readonly #justCopied = new Set<string>();

  /** @param query if the database is at hand, copies through views or through the application are recognized too */
  constructor(query?: TextQuery) {
    this.#query = query;
  }

  get stepCount(): number {
    return this.#steps.length;
  }

  /**
   * Records a statement that succeeded.
   * @returns whether it changed the schema or copied a table
   */
  note(sql: string, keyword: string = keywordOf(sql), mayUseViews = true): boolean {
    if (CONTROL.test(keyword)) this.#noteControl(parseControl(sql));
    const mayFill = this.#steps.length > 0 && MAY_FILL.test(keyword);
    const sources = [...copiedBy(sql, keyword), ...mayFill ? namesakesReadBy(sql) : []];
    for (const table of this.#query && mayUseViews ? throughViews(this.#query, sources) : sources) {
      if (!this.#justCopied.has(table)) this.#steps.push({ kind: "copy", table });
      this.#justCopied.add(table);
    }
    if (keyword !== "CREATE" && keyword !== "DROP" && keyword !== "ALTER") return sources.length > 0;
    const { type, schema, name: table, other } = schemaStatementOf(sql) ?? {};
    if (type !== "table" || table === undefined) return true;
    if (keyword !== "CREATE") this.#justCopied.clear();
    if (keyword === "CREATE") this.#steps.push({ kind: "create", table });
    else if (schema === "temp") return true;
    else if (keyword === "DROP") this.#steps.push({ kind: "drop", table });
    else if (other !== undefined) this.#steps.push({ kind: "rename", table, to: other.name });
    return true;
  }

  /** Call this after an error that may have undone statements that were already noted. */
  noteFailure(): void {
    if (this.#steps.length > 0 && this.#steps.at(-1)!.kind !== "failure") {
      this.#steps.push({ kind: "failure" });
    }
  }

  /** Whether the rows of the table that now has this name were copied. */
  has(table: string): boolean {
    if (this.#hasCopy(table)) return true;
    if (this.#query === undefined) return false;
    const created = this.#steps.flatMap((step) => step.kind === "create" ? [step.table] : []);
    return wasCopiedByRow(this.#query, table, new Set(created));
  }

  /** Whether the script has created, copied, dropped or renamed a table with this name. */
  involves(table: string): boolean {
    return this.#steps.some((step) => step.kind !== "failure" && step.table === table);
  }

  /** If a failure has left the answer unknown, it is true. */
  #hasCopy(table: string): boolean {
    const names = new Set([table]);
    let isCertain = true;
    for (let at = this.#steps.length - 1; at >= 0 && names.size > 0; at--) {
      const step = this.#steps[at]!;
      if (step.kind === "failure") isCertain = false;
      else if (step.kind === "copy" && names.has(step.table)) return true;
      else if (step.kind === "rename" && names.has(step.to)) {
        names.add(step.table);
        if (isCertain) names.delete(step.to);
      } else if (isCertain && (step.kind === "drop" || step.kind === "rename")) names.delete(step.table);
    }
    return false;
  }

  /** Adds the option `looksRebuilt` if the statement drops a copied table. */
  mark({ sql, options }: SqlWithOptions): SqlWithOptions {
    const table = this.#steps.length === 0 ? undefined : droppedTableOf(sql);
    const looksRebuilt = table !== undefined && this.has(table);
    return { sql, options: looksRebuilt ? { ...options, looksRebuilt } : options };
  }

  #noteControl(control: Control | undefined): void {
    if (control === undefined) return;
    const count = this.#savepoints.note(control, this.#steps.length);
    const isRollback = control.kind === "savepoint"
      ? control.action === "rollback"
      : control.kind === "rollback";
    // An unknown transaction or savepoint began before the first step.
    if (!isRollback) return;
    this.#steps.splice(count ?? 0);
    this.#justCopied.clear();
  }
}
