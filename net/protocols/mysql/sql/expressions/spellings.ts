/**
 * Finds strings in a NOCASE index regardless of the case of their non-ASCII letters. The query changes one letter
 * at a time and drops each spelling whose prefix is not in the index, so it never scans the table.
 */
import { PREFIX } from "../../functions/mysql_functions.ts";
import { inBackticks, toBinary } from "../literals.ts";
import type { Column } from "../table_facts.ts";

export function hasUnicode(sql: string): string {
  return `length(${sql}) < octet_length(${sql})`;
}

/**
 * Returns a query for some spellings of the given strings, including all those that are stored.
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

/** Like `spellings`, for the first column of an index. */
export function spellingsIn({ table, name }: Column, strings: string): string {
  const rows = `FROM ${inBackticks(toBinary(table))} WHERE true`;
  return spellings(strings, rows, inBackticks(toBinary(name)));
}
