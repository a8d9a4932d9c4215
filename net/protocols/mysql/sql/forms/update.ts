import { syntaxFailure, unsupported } from "../../failure.ts";
import { type Clause, clausesOf } from "../grammar/clauses.ts";
import type { Token } from "../grammar/statement.ts";
import { type TableItem, tablesOf } from "../grammar/tables.ts";
import { asName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import {
  type Assignment,
  assignmentsOf,
  assignmentsText,
  inOrder,
  valueText,
  withDefaults,
} from "./assignments.ts";
import {
  aloneText,
  calledAs,
  FOUND_ROWS_TABLE,
  foundText,
  rejectReturning,
  returningText,
  targetOf,
  whereText,
} from "./joined_rows.ts";
import { fromText, joinedText } from "./from.ts";

type Tokens = readonly Token[];

const CLAUSES: ReadonlySet<string> = new Set("SET FROM WHERE ORDER LIMIT RETURNING".split(" "));

/** Translates `UPDATE t SET …` and `UPDATE t JOIN u … SET …`, which may write to any of the joined tables. */
export function update(writer: SqlWriter, tokens: Tokens): void {
  let start = 1;
  let verb = "UPDATE";
  if (tokens[start]?.word === "LOW_PRIORITY") start += 1;
  if (tokens[start]?.word === "IGNORE") {
    verb = "UPDATE OR IGNORE";
    start += 1;
  } else if (tokens[start]?.word === "OR") {
    verb = `UPDATE OR ${tokens[start + 1]?.word}`;
    start += 2;
  }
  const [first, set, ...clauses] = clausesOf(tokens.slice(start), CLAUSES);
  if (first?.name !== "" || set?.name !== "SET") throw syntaxFailure("UPDATE needs a table and SET");
  writer.failsOnWarnings = verb === "UPDATE";
  const items = tablesOf(first.body);
  const [table] = items;
  if (items.length > 1) return joined(writer, verb, items, assignmentsOf(set.body), clauses);
  const names = [table!.table, ...(table!.alias === undefined ? [] : [table!.alias])];
  const target = joinedText(writer, items, true);
  const from = clauses.find(({ name }) => name === "FROM");
  const others = from === undefined ? "" : ` FROM ${fromText(writer, from.body)}`;
  const text = `${verb} ${target} SET${
    assignmentsText(writer, withDefaults(writer, table!, assignmentsOf(set.body)), names)
  }`;
  if (clauses.some(({ name }) => name === "LIMIT")) {
    rejectReturning(clauses);
    const rows = `SELECT ${calledAs(table!)}._rowid_${foundText(writer, target, clauses)}`;
    return writer.add(`${text} WHERE _rowid_ IN (${rows})`);
  }
  writer.add(text + others + whereText(writer, clauses) + returningText(writer, clauses));
}

/** Computes all new values first, then writes them to each table in turn. */
function joined(
  writer: SqlWriter,
  verb: string,
  items: readonly TableItem[],
  assignments: readonly Assignment[],
  clauses: readonly Clause[],
): void {
  rejectReturning(clauses);
  if (clauses.some(({ name }) => name === "FROM")) throw unsupported("UPDATE with several tables and FROM");
  const tables = joinedText(writer, items);
  const targets = new Map<TableItem, Assignment[]>();
  for (const assignment of assignments) {
    const target = targetOf(items, assignment.table);
    targets.set(target, [...targets.get(target) ?? [], assignment]);
  }
  const found: string[] = [];
  const writes = [...targets].map(([target, own], place) => {
    found.push(`${calledAs(target)}._rowid_ AS r${place}`);
    const names = [target.alias ?? target.table];
    const set = inOrder(own, names).map(({ column, value }, at) => {
      found.push(`${valueText(writer, column, value)} AS v${place}_${at}`);
      return `${asName(column.text)} = f.v${place}_${at}`;
    });
    return { target, set: set.join(", "), place };
  });
  const rows = `SELECT ${found.join(", ")}${foundText(writer, tables, clauses)}`;
  const write = ({ target, set, place }: typeof writes[number], from: string): void =>
    writer.add(
      `${verb} ${aloneText(writer, target)} SET ${set} FROM ${from} AS f WHERE ${
        calledAs(target)
      }._rowid_ = f.r${place}`,
    );
  if (writes.length === 1) return write(writes[0]!, `(${rows})`);
  writer.add(`CREATE TABLE ${FOUND_ROWS_TABLE} AS ${rows}`);
  for (const each of writes) write(each, FOUND_ROWS_TABLE);
  writer.add(`DROP TABLE ${FOUND_ROWS_TABLE}`);
}
