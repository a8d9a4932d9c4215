/** Compares a full-text or R-Tree index with the rows that its insert triggers would store. */
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { virtualTableOf } from "../../../core/sql_text/virtual_table.ts";
import { ROWID_NAMES, type SchemaObject } from "./schema.ts";
import { numbered } from "./sql_parts.ts";
import {
  isWord,
  nameAt,
  placeOf,
  splitAt,
  type Tokens,
  type Trigger,
  TriggerRows,
  triggersIn,
} from "./trigger_text.ts";

/** An R-Tree rounds each coordinate outward to a 32-bit float, whose last two places are within this share. */
const FLOAT_ERROR = 3e-7;

/**
 * Returns a query for the number of rows that only the index or only its source has. It is undefined unless each
 * insert trigger stores one row with VALUES.
 * @param declared the index's columns
 */
export function mismatchCount(
  objects: readonly SchemaObject[],
  { name, sql }: SchemaObject,
  declared: readonly string[],
): string | undefined {
  const { module, options } = virtualTableOf(sql)!;
  const sources = triggersIn(objects).filter(({ event }) => event === "INSERT").flatMap((trigger) =>
    trigger.statements
      .filter(({ uses }) => uses.some((use) => use.action === "insert" && use.name === foldCase(name)))
      .map(({ tokens }) => insertedValues(trigger, tokens, declared))
  );
  const columns = sources[0]?.columns;
  if (columns === undefined || sources.some((each) => each?.columns.join() !== columns.join())) {
    return undefined;
  }
  const [table, expected] = [
    `main.${quoteName(name)}`,
    sources.map((each) => each!.query).join(" UNION ALL "),
  ];
  const isRtree = module.startsWith("rtree");
  const key = columns.findIndex((column) =>
    isRtree ? column === foldCase(declared[0]!) : ROWID_NAMES.includes(column) || column === "docid"
  );
  // A contentless index returns only rowids.
  const hasValues = options.get("content") !== "";
  if (key < 0) {
    if (isRtree || !hasValues) return undefined;
    return "SELECT coalesce(sum(abs(n)), 0) FROM (SELECT sum(side) AS n FROM (" +
      `SELECT 1 AS side, * FROM (${expected}) UNION ALL SELECT -1, ${
        columns.map(quoteName).join(", ")
      } FROM ${table}) ` +
      `GROUP BY ${numbered("c", columns).map((column) => `${column} COLLATE BINARY`).join(", ")})`;
  }
  const matches = columns.map((column, at) => {
    const [stored, value] = [`i.${quoteName(column)}`, `e.c${at}`];
    if (at === key) return `${stored} = ${value}`;
    const isRounded = `abs(${stored} - ${value}) < ${
      module === "rtree" ? `abs(${value}) * ${FLOAT_ERROR}` : 1
    }`;
    return hasValues ? `(${stored} IS ${value}${isRtree ? ` OR ${isRounded}` : ""})` : "1";
  });
  return `SELECT (SELECT count(*) FROM ${table}) + coalesce(sum(` +
    `iif(EXISTS (SELECT 1 FROM ${table} i WHERE ${matches.join(" AND ")}), -1, 1)), 0) FROM (${expected}) e`;
}

function insertedValues(
  trigger: Trigger,
  tokens: Tokens,
  declared: readonly string[],
): { readonly columns: readonly string[]; readonly query: string } | undefined {
  const [into, values] = [placeOf(tokens, "into"), placeOf(tokens, "values")];
  const row = tokens.slice(values + 2, -1);
  if (values < 0 || row.some(({ depth }) => depth === 0)) return undefined;
  const columns = isWord(tokens[into + 2], "(")
    ? splitAt(tokens.slice(into + 3, values - 1), ",").map((part) => nameAt(part, 0))
    : declared.map(foldCase);
  const rows = new TriggerRows(`main.${quoteName(trigger.table)}`);
  const results = splitAt(row, ",").map((part, at) => `${rows.expression(part)} AS c${at}`);
  const when = rows.expression(trigger.when);
  return { columns, query: `SELECT ${results.join(", ")} FROM ${rows.source()} WHERE ${when}` };
}
