/**
 * Checks that triggers reverse an entry's changes to virtual tables. They do not if the entry also wrote to one
 * directly, for example.
 */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { virtualTableOf } from "../../../core/sql_text/virtual_table.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { ChangedRows } from "./changed_rows.ts";
import { mismatchCount } from "./index_rows.ts";
import { type Remedy, ROLLBACK, UndoRefused } from "./refusal.ts";
import { RowSteps } from "./row_steps.ts";
import { type ReadAt, readShape, type Schema, type SchemaObject, unlessSqlError } from "./schema.ts";
import type { Phases } from "./steps.ts";

export interface IndexedEntry {
  readonly read: ReadAt;
  readonly index: number;
  readonly schema: Schema;
  /** The tables that the entry changed, and that the change feed omits. */
  readonly omitted: readonly string[];
  /** Reads the entry's changes to a shadow table. */
  readonly readGroups: (table: string) => Promise<readonly ChangedRows[]>;
}

/**
 * @param owners the lowercase names of the virtual tables that triggers must restore
 * @throws UndoRefused
 */
export async function virtualTableSteps(entry: IndexedEntry, owners: ReadonlySet<string>): Promise<Phases[]> {
  const phases: Phases[] = [];
  for (const table of entry.schema.objects) {
    if (table.type !== "virtual" || !owners.has(foldCase(table.name))) continue;
    phases.push(await stepsFor(entry, table, `temp.undo_count_${phases.length}`));
  }
  return phases;
}

async function stepsFor(entry: IndexedEntry, table: SchemaObject, temporary: string): Promise<Phases> {
  const { read, index, schema: { objects }, omitted } = entry;
  const { name } = table;
  const { module, options } = virtualTableOf(table.sql)!;
  const content = options.get("content");
  const [isChanged, remedies] = [omitted.includes(name), remediesFor(name)];
  /** Requires that the undo changes a query's result by a given amount. */
  const requireCount = (query: string, added: number, problem: string): Phases => ({
    before: [{ sql: `CREATE TABLE ${temporary} AS SELECT (${query}) + ${added} AS n` }],
    after: [{
      rows: `SELECT actual || ' instead of ' || n FROM (SELECT (${query}) AS actual LIMIT 1), ${temporary} ` +
        "WHERE n <> actual",
      problem,
      remedies,
    }],
  });
  if (module === "fts5") await requireSameOptions(read, index, name);
  if (module === "fts5" && content && isChanged) {
    // FTS5 compares its words with an external content table.
    const sql = `INSERT INTO main.${quoteName(name)} (${
      quoteName(name)
    }, rank) VALUES ('integrity-check', 1)`;
    const problem = `the words in ${name} would not match its content table`;
    return { before: [], after: [{ sql, refusal: { problem, remedies } }] };
  }
  const mismatches = content
    ? undefined
    : mismatchCount(objects, table, (await readShape(read, index, name)).stored);
  const countAt = async (at: number): Promise<number> =>
    Number((await unlessSqlError(read(at, mismatches!)))?.[0]![0]);
  const added = mismatches === undefined ? NaN : await countAt(index - 1) - await countAt(index);
  if (!Number.isNaN(added)) {
    return requireCount(
      mismatches!,
      added,
      `triggers would leave rows in ${name} that do not match their source`,
    );
  }
  // Otherwise, the table in which FTS5 stores the text or the length of each document must be as it was.
  const shadow = `${name}_${content === undefined ? "content" : "docsize"}`;
  if (module !== "fts5" || content === "" || !objects.some((each) => each.name === shadow)) {
    if (!isChanged) return { before: [], after: [] };
    const reason = `the rows of ${name} cannot be checked, so a direct write to it would not be undone`;
    throw new UndoRefused(reason, remedies);
  }
  const groups = await entry.readGroups(shadow);
  const { before, after } = requireCount(
    `SELECT count(*) FROM main.${quoteName(shadow)}`,
    groups.reduce((sum, { counts }) => sum + counts.deleted - counts.inserted, 0),
    `triggers would leave the wrong number of rows in ${name}`,
  );
  const problem = `triggers do not restore rows of ${name}`;
  return {
    before: [...groups.flatMap((group) => group.finish()), ...before],
    after: [
      ...groups.map((group) => ({ ...new RowSteps(group).requireRestored(), problem, remedies })),
      ...after,
    ],
  };
}

/** @throws UndoRefused if the entry set an option of a full-text index, such as `rank` */
async function requireSameOptions(read: ReadAt, index: number, name: string): Promise<void> {
  // FTS5 sets the version itself.
  const sql = `SELECT k, quote(v) FROM main.${quoteName(`${name}_config`)} WHERE k <> 'version' ORDER BY k`;
  if (JSON.stringify(await read(index - 1, sql)) === JSON.stringify(await read(index, sql))) return;
  throw new UndoRefused(`the entry changed the options of ${name}`, remediesFor(name));
}

function remediesFor(table: string): Remedy[] {
  return [{ option: "leave", table }, ...ROLLBACK];
}
