/** Finds strings in a NOCASE index regardless of the case of their non-ASCII letters. */
import { PREFIX } from "../../functions/mysql_functions.ts";
import { inBackticks, quoted, toBinary } from "../literals.ts";
import type { Column } from "../table_facts.ts";

export function hasUnicode(sql: string): string {
  return `length(${sql}) < octet_length(${sql})`;
}

/**
 * Returns a query for some spellings of the given strings, including all those that are stored. It changes one
 * letter at a time and drops each spelling whose prefix is not in the index, so it never scans the table.
 * @param strings a query with one column
 * @param rows the FROM and WHERE clauses for the stored rows
 * @param stored the indexed expression in those rows
 */
export function spellings(strings: string, rows: string, stored: string): string {
  const prefix = "substr(walraft_step.key, 1, walraft_step.value)";
  return `WITH RECURSIVE walraft_spellings (walraft_text, walraft_done) AS (SELECT *, 0 FROM (${strings}) ` +
    "UNION ALL SELECT walraft_step.key, walraft_step.value FROM walraft_spellings, " +
    `json_each(${PREFIX}next_spellings(walraft_text, walraft_done)) AS walraft_step ` +
    `WHERE ${hasUnicode("walraft_text")} AND (SELECT 1 ${rows} AND ` +
    `${stored} BETWEEN ${prefix} AND ${prefix} || char(0x10ffff))) SELECT walraft_text FROM walraft_spellings`;
}

/**
 * Like `spellings`, for an indexed column. A later column of an index cannot be searched on its own, so the first
 * non-ASCII string makes SQLite scan the column and build an automatic index for the rest of the statement.
 */
export function spellingsIn({ table, name, leadsIndex }: Column, strings: string): string {
  const [rows, stored] = [`FROM ${inBackticks(toBinary(table))} WHERE true`, inBackticks(toBinary(name))];
  if (leadsIndex) return spellings(strings, rows, stored);
  const all = `SELECT DISTINCT ${stored} AS spelling, ${PREFIX}fold_case(${stored}) AS folded ${rows} AND ${
    hasUnicode(stored)
  }`;
  // SQLite builds an automatic index only for the inner table of a join.
  const found =
    `SELECT json_group_array(spelling) FROM json_each(json_array(${PREFIX}fold_case(walraft_text))) ` +
    `CROSS JOIN (${all}) ON folded = value`;
  return `WITH walraft_strings (walraft_text) AS (${strings}) SELECT coalesce(value, walraft_text) AS walraft_text ` +
    `FROM walraft_strings LEFT JOIN json_each(iif(${hasUnicode("walraft_text")}, (${found}), NULL))`;
}

/** Returns a string as a later column of an index spells it. The expression fails if there are several spellings. */
export function onlySpelling(column: Column, sql: string): string {
  const reject = `${PREFIX}reject_duplicate(walraft_text, ${
    quoted(toBinary(`${column.table}.${column.name}`))
  }, 0)`;
  return `(SELECT iif(count(*) > 1, ${reject}, walraft_text) FROM (${spellingsIn(column, `SELECT ${sql}`)}))`;
}

/**
 * Repeats each row of a query for the spellings of its strings.
 * @param columns for each result, the column to search, or undefined to keep the value
 */
export function rowSpellings(columns: readonly (Column | undefined)[], query: string): string {
  if (columns.every((column) => column === undefined)) return query;
  if (columns.length === 1) return spellingsIn(columns[0]!, query);
  const names = columns.map((_, at) => `walraft_item${at}`);
  const joins = columns.map((column, at) =>
    column === undefined ? "" : `, json_each((SELECT json_group_array(walraft_text) ` +
      `FROM (${spellingsIn(column, `SELECT ${names[at]}`)}))) AS ${names[at]}`
  );
  const results = names.map((name, at) => columns[at] === undefined ? name : `${name}.value`);
  return `WITH walraft_items (${names}) AS (${query}) SELECT ${results} FROM walraft_items${joins.join("")}`;
}
