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

export function leadsIndex({ indexPrefixes = [] }: Column): boolean {
  return indexPrefixes.some(({ length }) => length === 0);
}

/**
 * Like `spellings`, for an indexed column.
 * @param part the result of `indexPart`. A later column of an index cannot be searched without it, so the first
 * non-ASCII string then makes SQLite scan the column and build an automatic index for the rest of the statement.
 * @param isExact whether to omit the intermediate spellings that a search of `part` tries
 */
export function spellingsIn(
  column: Column,
  strings: string,
  part: string | undefined,
  isExact = false,
): string {
  const [rows, stored] = [
    `FROM ${inBackticks(toBinary(column.table))} WHERE true`,
    inBackticks(toBinary(column.name)),
  ];
  if (leadsIndex(column)) return spellings(strings, rows, stored);
  if (part !== undefined) {
    const isStored = ` WHERE EXISTS (SELECT 1 ${part} AND walraft_0 = walraft_text) GROUP BY 1`;
    return spellings(strings, part, "walraft_0") + (isExact ? isStored : "");
  }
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

/** Returns the only row of a query from `spellingsIn`. The expression fails if there are several spellings. */
export function onlySpelling(column: Column, query: string): string {
  const reject = `${PREFIX}reject_duplicate(walraft_text, ${
    quoted(toBinary(`${column.table}.${column.name}`))
  }, 0)`;
  return `(SELECT iif(count(*) > 1, ${reject}, walraft_text) FROM (${query}))`;
}

/**
 * Repeats each row of a query for the spellings of its strings.
 * @param searches for each result, a function that returns the spellings of some strings, or undefined to keep the
 * value. The function also receives the names of the row's values.
 */
export function rowSpellings(
  searches: readonly (((strings: string, names: readonly string[]) => string) | undefined)[],
  query: string,
): string {
  if (searches.every((search) => search === undefined)) return query;
  if (searches.length === 1) return searches[0]!(query, []);
  const names = searches.map((_, at) => `walraft_item${at}`);
  const joins = searches.map((search, at) =>
    search === undefined ? "" : `, json_each((SELECT json_group_array(walraft_text) ` +
      `FROM (${search(`SELECT ${names[at]}`, names)}))) AS ${names[at]}`
  );
  const results = names.map((name, at) => searches[at] === undefined ? name : `${name}.value`);
  return `WITH walraft_items (${names}) AS (${query}) SELECT ${results} FROM walraft_items${joins.join("")}`;
}
