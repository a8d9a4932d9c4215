/**
 * Checks that triggers reverse an entry's changes to virtual tables. They do not if the entry also wrote to one
 * directly, for example. An FTS5 index has an ordinary table with a row for each document, which can be compared.
 * With external content, those rows have only lengths, so FTS5 also compares the words with the content table.
 */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { virtualTableOf } from "../../../core/sql_text/virtual_table.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { ChangedRows } from "./changed_rows.ts";
import { type Remedy, ROLLBACK, UndoRefused } from "./refusal.ts";
import { RowSteps } from "./row_steps.ts";
import type { ReadAt, Schema } from "./schema.ts";
import type { Step } from "./steps.ts";

/** The table in which a full-text index stores the text or the length of each document. */
export interface ShadowTable {
  readonly table: string;
  readonly owner: string;
  /** Whether the entry may have changed words in the index that `table` does not show. */
  readonly hidesWords: boolean;
}

/**
 * @param owners the lowercase names of the virtual tables that triggers must restore
 * @param changed the tables that the entry changed, and that the change feed omits
 * @throws UndoRefused
 */
export function shadowTables(
  { objects }: Schema,
  owners: ReadonlySet<string>,
  changed: readonly string[],
): ShadowTable[] {
  const virtual = objects.filter(({ type, name }) => type === "virtual" && owners.has(foldCase(name)));
  return virtual.flatMap(({ name: owner, sql }) => {
    const { module, options } = virtualTableOf(sql)!;
    const content = options.get("content");
    const table = `${owner}_${content === undefined ? "content" : "docsize"}`;
    // A contentless index has no text to compare, and no table that defines it.
    if (module === "fts5" && content !== "" && objects.some(({ name }) => name === table)) {
      return { table, owner, hidesWords: content !== undefined && changed.includes(owner) };
    }
    if (!changed.includes(owner)) return [];
    const reason = `the rows of ${owner} cannot be checked, so a direct write to it would not be undone`;
    throw new UndoRefused(reason, remediesFor(owner));
  });
}

/** @throws UndoRefused if the entry set an option of one of the indexes, such as `rank` */
export async function requireSameOptions(
  read: ReadAt,
  index: number,
  shadows: readonly ShadowTable[],
): Promise<void> {
  for (const { owner } of shadows) {
    // FTS5 sets the version itself.
    const sql = `SELECT k, quote(v) FROM main.${
      quoteName(`${owner}_config`)
    } WHERE k <> 'version' ORDER BY k`;
    if (JSON.stringify(await read(index - 1, sql)) === JSON.stringify(await read(index, sql))) continue;
    throw new UndoRefused(`the entry changed the options of ${owner}`, remediesFor(owner));
  }
}

/**
 * Returns the steps to run before and after the changes.
 * @param groups the entry's changes to the shadow tables
 */
export function shadowSteps(
  shadows: readonly ShadowTable[],
  groups: readonly ChangedRows[],
): { before: Step[]; after: Step[] } {
  const [before, after]: [Step[], Step[]] = [[], []];
  for (const [at, { table, owner, hidesWords }] of shadows.entries()) {
    const remedies = remediesFor(owner);
    const group = groups.find((each) => each.table === table);
    if (group !== undefined) {
      const problem = `triggers do not restore rows of ${owner}`;
      after.push({ ...new RowSteps(group).requireRestored(), problem, remedies });
    }
    const count = `(SELECT count(*) FROM main.${quoteName(table)})`;
    const added = group === undefined ? 0 : group.counts.deleted - group.counts.inserted;
    before.push({ sql: `CREATE TABLE temp.undo_count_${at} AS SELECT ${count} + ${added} AS n` });
    after.push({
      rows: `SELECT ${count} || ' instead of ' || n FROM temp.undo_count_${at} WHERE n <> ${count}`,
      problem: `triggers would leave the wrong number of rows in ${owner}`,
      remedies,
    });
    if (!hidesWords) continue;
    after.push({
      sql: `INSERT INTO main.${quoteName(owner)} (${quoteName(owner)}, rank) VALUES ('integrity-check', 1)`,
      refusal: { problem: `the words in ${owner} would not match its content table`, remedies },
    });
  }
  return { before, after };
}

function remediesFor(table: string): Remedy[] {
  return [{ option: "leave", table }, ...ROLLBACK];
}
