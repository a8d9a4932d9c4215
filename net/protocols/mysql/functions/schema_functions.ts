/** Functions that parse a CREATE TABLE statement to extract details that SQLite's pragmas do not report. */
import {
  type DefinitionToken,
  definitionTokens,
  isSame,
  nameOf,
  textOf as textBetween,
} from "../sql/definition/definition_tokens.ts";
import { isHidden } from "../sql/definition/marker.ts";
import { withNames } from "../sql/definition/names.ts";
import { type ColumnText, type Part, type TableText, tableText } from "../sql/definition/table_text.ts";
import { isOfType } from "../sql/definition/implied_values.ts";
import { inBackticks } from "../sql/literals.ts";
import { flag, type Functions, numberOf, strict, textOf } from "./arguments.ts";

/** The most recently parsed table, cached because a query calls these functions once per column. */
let known: { readonly sql: string; readonly text: TableText } | undefined;

/** @param sql a CREATE TABLE statement as stored by SQLite */
function tableOf(sql: string): TableText {
  if (known?.sql !== sql) known = { sql, text: tableText(sql) };
  return known.text;
}

function columnOf(sql: string, name: string): ColumnText | undefined {
  return tableOf(sql).columns.find((column) => isSame(column.name, name));
}

/** Returns the name of foreign key `id`. SQLite numbers foreign keys from last to first. */
export function referenceName(sql: string, table: string, id: number): string | null {
  const { columns, constraints } = withNames(table, tableOf(sql));
  const parts: readonly Part[] = [...columns.flatMap(({ parts }) => parts), ...constraints];
  const references = parts.filter(({ kind }) => kind === "REFERENCES" || kind === "FOREIGN");
  return references[references.length - 1 - id]?.name ?? null;
}

/** SQLite operators and keywords that MySQL lacks or interprets differently. */
const NOT_MYSQL = /^(?:\||GLOB|MATCH|REGEXP|ISNULL|NOTNULL|COLLATE)$/i;

/** Matches the cast that `sql_writer.ts` emits for a number that is compared with a string. */
const NUMBER = /^\((-?[\d.]+) AS NUMERIC\)$/;

/** Rewrites an expression with MySQL quoting. Returns null if the expression is not valid in MySQL. */
function inMysql(text: string): string | null {
  let [result, end] = ["", 0];
  const tokens = definitionTokens(text);
  if (tokens.some((token) => token.text === "|")) return joinedInMysql(text, tokens);
  for (const [at, { word, start, end: next }] of tokens.entries()) {
    const own = word === "CAST" && NUMBER.test(tokens[at + 1]?.text ?? "") ? "" : chunkInMysql(tokens, at);
    if (own === null) return null;
    result += text.slice(end, start) + own;
    end = next;
  }
  return result;
}

/** Converts `a || b || c` back to CONCAT if each operand is a single value or function call. */
function joinedInMysql(text: string, tokens: readonly DefinitionToken[]): string | null {
  const parts: DefinitionToken[][] = [[]];
  for (const [at, token] of tokens.entries()) {
    if (token.text !== "|") parts.at(-1)!.push(token);
    else if (tokens[at - 1]?.text === "|") parts.push([]);
  }
  const values = parts.map((part) => {
    const isOne = part.length === 1 ||
      (part.length === 2 && part[0]!.word !== "" && part[1]!.inner !== undefined);
    return isOne ? inMysql(textBetween(text, part)) : null;
  });
  return values.includes(null) ? null : `CONCAT(${values.join(", ")})`;
}

function chunkInMysql(tokens: readonly DefinitionToken[], at: number): string | null {
  const { text, inner } = tokens[at]!;
  const [, number] = tokens[at - 1]?.word === "CAST" ? NUMBER.exec(text) ?? [] : [];
  if (number !== undefined) return number;
  if (inner !== undefined) return nested(text);
  if (NOT_MYSQL.test(text)) return null;
  if (/^["[]/.test(text)) return inBackticks(nameOf(text));
  return text.startsWith("'") ? text.replaceAll("\\", "\\\\") : text;
}

function nested(group: string): string | null {
  const inner = inMysql(group.slice(1, -1));
  return inner === null ? null : `(${inner})`;
}

/** Returns the expression of a CHECK constraint or generated column. */
function conditionOf({ text }: Part): string {
  const group = definitionTokens(text).find(({ inner }) => inner !== undefined);
  return group === undefined ? "" : textBetween(text, [group]).slice(1, -1).trim();
}

/** See `forms/columns.ts`. */
const TYPE_NAME = /^(?:\w*int(?: unsigned)?|(?:var)?binary(?:\(\d+\))?|set\([^]*\))$/;

/** Returns the column's MySQL type if SQLite stores the column under a different type name. */
export function mysqlTypeOf(column: ColumnText): string | undefined {
  const values = column.parts.find((part) => isOfType(column, part));
  if (values === undefined) return column.parts.find((part) => TYPE_NAME.test(part.name ?? ""))?.name;
  const list = definitionTokens(conditionOf(values)).at(-1)?.text ?? "";
  return `enum${list.replaceAll(/'\s*,\s*'/g, "','")}`;
}

export const SCHEMA_FUNCTIONS: Functions = {
  ignores_case: strict(2, ([sql, name]) => {
    const column = columnOf(textOf(sql), textOf(name));
    return flag(
      column?.parts.some(({ kind, text }) => kind === "COLLATE" && /NOCASE/i.test(text)) === true,
    );
  }),
  /**
   * Returns the column's original MySQL type if SQLite stores it under a different type name, and NULL
   * otherwise.
   */
  type_name: strict(2, ([sql, name]) => {
    const column = columnOf(textOf(sql), textOf(name));
    return (column && mysqlTypeOf(column)) ?? null;
  }),
  generated_from: strict(2, ([sql, name]) => {
    const part = columnOf(textOf(sql), textOf(name))?.parts.find(({ kind }) => kind === "GENERATED");
    return part === undefined ? null : inMysql(conditionOf(part)) ?? conditionOf(part);
  }),
  reference_name: strict(3, ([sql, table, id]) => referenceName(textOf(sql), textOf(table), numberOf(id))),
  /** Returns the table's CHECK constraints as a JSON array of [name, condition] pairs. */
  checks: strict(2, ([sql, table]) => {
    const { constraints } = withNames(textOf(table), tableOf(textOf(sql)));
    const checks = constraints.filter(({ kind, name }) => kind === "CHECK" && !isHidden(name));
    return JSON.stringify(checks.map((check) => [check.name, inMysql(conditionOf(check))]));
  }),
};
