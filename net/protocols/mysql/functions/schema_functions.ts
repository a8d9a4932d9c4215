/** What only the text of a table says: SQLite's own functions leave it out. */
import {
  type DefinitionToken,
  definitionTokens,
  isSame,
  nameOf,
  textOf as textBetween,
} from "../sql/definition/definition_tokens.ts";
import { withNames } from "../sql/definition/names.ts";
import { type ColumnText, type Part, type TableText, tableText } from "../sql/definition/table_text.ts";
import { isOfType } from "../sql/definition/implied_values.ts";
import { inBackticks } from "../sql/literals.ts";
import { flag, type Functions, numberOf, strict, textOf } from "./arguments.ts";

/** The last table that was asked about: a query asks for each of its columns. */
let known: { readonly sql: string; readonly text: TableText } | undefined;

/** @param sql a CREATE TABLE of SQLite's */
function tableOf(sql: string): TableText {
  if (known?.sql !== sql) known = { sql, text: tableText(sql) };
  return known.text;
}

function columnOf(sql: string, name: string): ColumnText | undefined {
  return tableOf(sql).columns.find((column) => isSame(column.name, name));
}

/** SQLite numbers them from the last to the first. */
export function referenceName(sql: string, table: string, id: number): string | null {
  const { columns, constraints } = withNames(table, tableOf(sql));
  const parts: readonly Part[] = [...columns.flatMap(({ parts }) => parts), ...constraints];
  const references = parts.filter(({ kind }) => kind === "REFERENCES" || kind === "FOREIGN");
  return references[references.length - 1 - id]?.name ?? null;
}

/** Signs and words of SQLite's that mean something else to MySQL, or nothing. */
const NOT_MYSQL = /^(?:\||GLOB|MATCH|REGEXP|ISNULL|NOTNULL|COLLATE)$/i;

/** What `sql_writer.ts` writes for a number that a text is compared with. */
const NUMBER = /^\((-?[\d.]+) AS NUMERIC\)$/;

/** An expression with names and texts in MySQL's quotes; null where MySQL would not understand it. */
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

/** `a || b || c`, where each is a value or a call: what CONCAT has become. */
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

/** Of a CHECK, or of a generated column. */
function conditionOf({ text }: Part): string {
  const group = definitionTokens(text).find(({ inner }) => inner !== undefined);
  return group === undefined ? "" : textBetween(text, [group]).slice(1, -1).trim();
}

/** See `forms/columns.ts`. */
const TYPE_NAME = /^(?:\w*int(?: unsigned)?|(?:var)?binary(?:\(\d+\))?|set\([^]*\))$/;

export const SCHEMA_FUNCTIONS: Functions = {
  ignores_case: strict(2, ([sql, name]) => {
    const column = columnOf(textOf(sql), textOf(name));
    return flag(
      column?.parts.some(({ kind, text }) => kind === "COLLATE" && /NOCASE/i.test(text)) === true,
    );
  }),
  /** @returns what a client has called the type of a column that SQLite knows by another one; else NULL */
  type_name: strict(2, ([sql, name]) => {
    const column = columnOf(textOf(sql), textOf(name));
    const values = column?.parts.find((part) => isOfType(column, part));
    if (values === undefined) {
      return column?.parts.find((part) => TYPE_NAME.test(part.name ?? ""))?.name ?? null;
    }
    const list = definitionTokens(conditionOf(values)).at(-1)?.text ?? "";
    return `enum${list.replaceAll(/'\s*,\s*'/g, "','")}`;
  }),
  generated_from: strict(2, ([sql, name]) => {
    const part = columnOf(textOf(sql), textOf(name))?.parts.find(({ kind }) => kind === "GENERATED");
    return part === undefined ? null : inMysql(conditionOf(part)) ?? conditionOf(part);
  }),
  reference_name: strict(3, ([sql, table, id]) => referenceName(textOf(sql), textOf(table), numberOf(id))),
  /** @returns pairs of a name and a condition, as JSON */
  checks: strict(2, ([sql, table]) => {
    const { constraints } = withNames(textOf(table), tableOf(textOf(sql)));
    const checks = constraints.filter(({ kind }) => kind === "CHECK");
    return JSON.stringify(checks.map((check) => [check.name, inMysql(conditionOf(check))]));
  }),
};
