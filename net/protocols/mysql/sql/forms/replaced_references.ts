/**
 * Checks the foreign keys of a REPLACE. MySQL checks each row, but SQLite checks only after the statement, when a
 * later row may have hidden the violation.
 */
import { eventOf } from "../../../../../core/sql_text/mysql_triggers.ts";
import { nameOf, tokensOf } from "../../../../../core/sql_text/sql_tokens.ts";
import type { SqlWriter } from "../sql_writer.ts";
import type { TableFacts } from "../table_facts.ts";
import {
  checksEachRow,
  hasParent,
  rejection,
  repeatsKey,
  type RowValues,
  rowWithKey,
  sqlName,
} from "./key_lookups.ts";
import { cascadeTests } from "./self_references.ts";

/** Longer lists of rows are not repeated in the SQL, which could exceed the size limit of a statement. */
const ROWS_LENGTH_MAX = 16 * 1024;

/**
 * Returns conditions that fail if a new row would delete a referenced row, or if it has no parent and a later row
 * may replace it.
 * @param from the FROM clause for the new rows, if the statement lists several
 */
export function referenceTests(
  writer: SqlWriter,
  facts: TableFacts,
  valueOf: RowValues,
  from: string | undefined,
): readonly string[] {
  const keys = facts.keys.filter(({ isPartial }) => !isPartial);
  const table = sqlName(facts.columns[0]!.table);
  const cascades = cascadeTests(writer, facts, table)
    .flatMap((test) => keys.map((key) => `(${rowWithKey(key, test, valueOf)}) IS NOT false`));
  if (!checksEachRow(writer) || keys.length === 0) return [];
  const children = (facts.restrictions ?? []).flatMap(({ child, from, to }) => {
    if (mayChange(facts, child) || to.includes(null)) return [];
    const same = from.map((name, at) => `${table}.${sqlName(to[at]!)} = ${sqlName(child)}.${sqlName(name)}`);
    const found = `(SELECT 1 FROM ${sqlName(child)} WHERE ${same.join(" AND ")})`;
    return keys.map((key) => rejection("reject_parent", child, rowWithKey(key, found, valueOf)));
  }).concat(cascades);
  if (from === undefined || from.length > ROWS_LENGTH_MAX) return children;
  const repeats = keys.map((key) => repeatsKey(key, valueOf, "NULL")).join(" OR ");
  const repeated = `SELECT 1 FROM (SELECT ${repeats} AS repeats${from}) WHERE repeats`;
  return children.concat(
    facts.references.filter(({ parent }) => !mayChange(facts, parent))
      .map((each) => `(${hasParent(each, valueOf)} OR ${rejection("reject_orphan", each.parent, repeated)})`),
  );
}

/** Whether the statement or its triggers may write to the other table of a foreign key. */
function mayChange({ schema }: TableFacts, table: string): boolean {
  const isNamed = (name: string): boolean => name.toLowerCase() === table.toLowerCase();
  return isNamed(schema[0]!.name) ||
    schema.some(({ type, sql }) =>
      type === "trigger" && eventOf(sql) !== "UPDATE" && tokensOf(sql).map(nameOf).some(isNamed)
    );
}
