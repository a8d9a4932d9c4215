import { syntaxFailure } from "../../failure.ts";
import { type Clause, listOf } from "../grammar/clauses.ts";
import type { Token } from "../grammar/statement.ts";
import { type TableItem, tablesOf } from "../grammar/tables.ts";
import { plainName } from "../literals.ts";
import type { RowWrite } from "../row_write.ts";
import type { SqlWriter } from "../sql_writer.ts";
import {
  aloneText,
  calledAs,
  filtered,
  FOUND_ROWS_TABLE,
  foundText,
  isUnfiltered,
  rejectReturning,
  returningText,
  targetOf,
  unorderedWhereText,
  writeClauses,
} from "./joined_rows.ts";
import { joinedText } from "./from.ts";
import { cascadeTests } from "./self_references.ts";

type Tokens = readonly Token[];

const CLAUSES: ReadonlySet<string> = new Set("FROM WHERE ORDER LIMIT RETURNING".split(" "));
const OPTIONS = /^(?:LOW_PRIORITY|QUICK|IGNORE)$/;

/**
 * Translates `DELETE FROM t WHERE …` and the multi-table forms `DELETE a, b FROM t a JOIN u b …` and `DELETE
 * FROM a, b USING t a JOIN u b …`. Both multi-table examples delete rows from `a` and `b`.
 */
export function deleteRows(writer: SqlWriter, tokens: Tokens): void {
  const first = tokens.findIndex(({ word }, at) => at > 0 && !OPTIONS.test(word));
  writer.failsOnWarnings = !tokens.slice(0, first).some(({ word }) => word === "IGNORE");
  const clauses = writeClauses(writer, tokens.slice(first), CLAUSES);
  const byName = (name: string): Clause | undefined => clauses.find((clause) => clause.name === name);
  const from = byName("FROM");
  if (from === undefined) throw syntaxFailure("DELETE needs FROM and a table");
  const leading = clauses[0]!.name === "" ? clauses[0]!.body : undefined;
  // Any USING other than the one after the target tables is a join condition.
  const using = leading === undefined
    ? from.body.findIndex(({ word }, at) => word === "USING" && from.body[at - 1]?.word !== ".")
    : -1;
  const named = using < 0 ? leading : from.body.slice(0, using);
  const items = tablesOf(from.body.slice(using + 1));
  if (named !== undefined) return joined(writer, items, listOf(named).map(nameIn), clauses);
  const [table] = items;
  if (items.length !== 1) {
    throw syntaxFailure("A multi-table DELETE must list its target tables first: DELETE a FROM a JOIN b");
  }
  const write = { ...description(writer, table!), isUnfiltered: isUnfiltered(clauses) };
  if (byName("LIMIT") !== undefined) {
    const rows = `SELECT ${calledAs(table!)}._rowid_${foundText(writer, joinedText(writer, items), clauses)}`;
    return deleteFound(writer, table!, rows, write);
  }
  const target = joinedText(writer, items, true);
  const where = filtered(
    unorderedWhereText(writer, target, clauses),
    cascadeTests(writer, write.table, calledAs(table!)),
  );
  writer.add(`DELETE FROM ${target}${where}${returningText(writer, clauses)}`, write);
}

function description(writer: SqlWriter, item: TableItem): RowWrite {
  return { verb: "DELETE", table: writer.tableFacts(item) };
}

/** Returns the table name in `t`, `db.t` or `t.*`. */
function nameIn(tokens: Tokens): Token {
  const name = tokens.findLast(({ kind }) => kind === "name" || kind === "word");
  if (name === undefined) throw syntaxFailure("DELETE needs table names");
  return name;
}

function joined(
  writer: SqlWriter,
  items: readonly TableItem[],
  names: Tokens,
  clauses: readonly Clause[],
): void {
  rejectReturning(clauses);
  const targets = names.map((name) => targetOf(items, name));
  const tables = new Map<string, TableItem[]>();
  for (const target of targets) {
    const key = plainName(target.table.text).toLowerCase();
    tables.set(key, [...tables.get(key) ?? [], target]);
  }
  if (targets.length === 1) {
    const rows = `SELECT ${calledAs(targets[0]!)}._rowid_${
      foundText(writer, joinedText(writer, items), clauses)
    }`;
    return deleteFound(writer, targets[0]!, rows);
  }
  const ids = targets.map((target, at) => `${calledAs(target)}._rowid_ AS r${at}`);
  writer.add(
    `CREATE TABLE ${FOUND_ROWS_TABLE} AS SELECT ${ids.join(", ")}${
      foundText(writer, joinedText(writer, items), clauses)
    }`,
  );
  for (const same of tables.values()) {
    const rows = same.map((target) => `SELECT r${targets.indexOf(target)} FROM ${FOUND_ROWS_TABLE}`);
    deleteFound(writer, same[0]!, rows.join(" UNION ALL "));
  }
  writer.add(`DROP TABLE ${FOUND_ROWS_TABLE}`);
}

/** @param rows a query for the rowids to delete */
function deleteFound(
  writer: SqlWriter,
  item: TableItem,
  rows: string,
  write = description(writer, item),
): void {
  const table = { ...item, alias: undefined };
  const where = filtered(` WHERE _rowid_ IN (${rows})`, cascadeTests(writer, write.table, calledAs(table)));
  writer.add(`DELETE FROM ${aloneText(writer, table)}${where}`, write);
}
