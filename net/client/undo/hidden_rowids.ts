/** Gives a restored row a new hidden rowid if a later row has taken its own. */
import { wordsOf } from "../../../core/sql_text/full_text_indexes.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { tableUsesOf } from "../../../core/sql_text/table_uses.ts";
import { virtualTableOf } from "../../../core/sql_text/virtual_table.ts";
import { current, type RowSteps } from "./row_steps.ts";
import { type ReadAt, ROWID_NAMES, type SchemaObject } from "./schema.ts";
import { numbered } from "./sql_parts.ts";
import type { Step } from "./steps.ts";
import { placeOf, type Trigger } from "./trigger_text.ts";

export interface RowidSearch {
  readonly read: ReadAt;
  readonly index: number;
  readonly objects: readonly SchemaObject[];
  readonly triggers: readonly Trigger[];
}

/** Returns the steps that run just before the deleted rows are inserted. */
export async function renumberingSteps(search: RowidSearch, steps: RowSteps): Promise<Step[]> {
  const { table, temporary, facts: { hiddenRowid, stored }, counts, isKeyless } = steps.rows;
  if (hiddenRowid === undefined || counts.deleted === 0) return [];
  const [rowid, own] = [quoteName(hiddenRowid), isKeyless ? "k0" : "hidden"];
  const isTaken = `u.op = 'delete' AND EXISTS (SELECT 1 FROM ${steps.table} t WHERE t.${rowid} = u.${own})`;
  const user = otherUserOf(search, foldCase(table), stored.map(foldCase));
  if (user !== undefined) {
    return [
      steps.check(isTaken, `other rows of ${table} now have the rowids of deleted rows, which ${user} uses`),
    ];
  }
  const [highest] =
    (await search.read(search.index, `SELECT coalesce(max(${rowid}), 0) FROM ${steps.table}`))[0]!;
  const last =
    `max(${highest}, (SELECT max(${rowid}) FROM ${steps.table}), (SELECT max(${own}) FROM ${temporary}))`;
  const renumber: Step[] = [
    { rows: steps.check(isTaken, "").rows, report: "renumbered" },
    {
      sql: `UPDATE ${temporary} SET ${own} = taken.fresh FROM (SELECT u.rowid AS id, ${last} + ` +
        `row_number() OVER (ORDER BY u.${own}) AS fresh FROM ${temporary} u WHERE ${isTaken}) taken ` +
        `WHERE ${temporary.slice("temp.".length)}.rowid = taken.id`,
    },
  ];
  if (!isKeyless) return renumber;
  // No key prevents a second undo from duplicating the rows, so their values are compared with the later rows.
  const isLater =
    `t.${rowid} > ${highest} OR t.${rowid} IN (SELECT k0 FROM ${temporary} WHERE op = 'delete')`;
  const values = stored.map((name, at) => `${steps.old(name)} AS c${at}`);
  const missing =
    `SELECT 1 FROM (SELECT 1 AS side, ${values.join(", ")} FROM ${temporary} u WHERE op = 'delete' ` +
    `UNION ALL SELECT -1, ${
      stored.map((name) => `+${current(name)}`).join(", ")
    } FROM ${steps.table} t WHERE ${isLater}) ` +
    `GROUP BY ${
      numbered("c", stored).map((name) => `${name} COLLATE BINARY`).join(", ")
    } HAVING sum(side) > 0`;
  return [{
    rows:
      `SELECT '' WHERE EXISTS (SELECT 1 FROM ${temporary} WHERE op = 'delete') AND NOT EXISTS (${missing})`,
    problem:
      `the change seems to be already undone, because all deleted rows of ${table} were inserted again`,
  }, ...renumber];
}

/** Returns the name of an object that uses a table's rowids, other than for an index that triggers maintain. */
function otherUserOf(
  { objects, triggers }: RowidSearch,
  table: string,
  columns: readonly string[],
): string | undefined {
  const isRowid = (word: string): boolean => ROWID_NAMES.includes(word) && !columns.includes(word);
  const written = triggers.filter((each) => each.table === table && each.event === "INSERT")
    .flatMap(({ statements }) => statements).flatMap(({ targets }) => targets);
  const virtual = objects.filter(({ type }) => type === "virtual");
  const indexes = virtual.filter(({ name }) => written.includes(foldCase(name)));
  const isIndex = (name: string): boolean => indexes.some((each) => foldCase(each.name) === name);
  const option = ({ sql }: SchemaObject, name: string): string =>
    foldCase(virtualTableOf(sql)?.options.get(name) ?? "");
  const unmaintained = virtual.find((each) =>
    !indexes.includes(each) && option(each, "content") === table &&
    isRowid(option(each, "content_rowid") || "rowid")
  );
  const view = objects.find(({ type, name, sql }) => {
    if (type !== "view" || indexes.some((each) => option(each, "content") === foldCase(name))) return false;
    const tables = Array.from(tableUsesOf(sql), (use) => use.name);
    return tables.includes(table) && !tables.some(isIndex) && wordsOf(sql).some(isRowid);
  });
  const trigger = triggers.find((each) =>
    each.statements.some(({ sql, tokens, uses, targets }) => {
      if (targets.every(isIndex) || (each.table !== table && !uses.some(({ name }) => name === table))) {
        return false;
      }
      // A rowid in the condition of an update or a deletion only finds a row, and is not stored.
      const where = uses.some(({ action }) => action === "insert") ? -1 : placeOf(tokens, "where");
      const findsOwnRow = where >= 0 && targets[0] === table;
      return wordsOf(sql).slice(0, findsOwnRow ? where : undefined).some(isRowid);
    })
  );
  return (unmaintained ?? view ?? trigger?.object)?.name;
}
